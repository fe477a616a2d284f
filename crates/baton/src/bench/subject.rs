//! What is loaded: nodes that were started for it, or a cluster of the user's own.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, ensure};
use baton_client::{Client, ClientConfig};
use baton_config::{ChannelConfig, Config, DeliveryConfig, ProviderKind, ProviderSection, TelemetryConfig};
use baton_local_cluster::Answer;
use baton_providers::Secret;
use futures::future::join_all;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::time::timeout;

use super::options::Workload;
use super::{machine, tell};
use crate::nodes::{Nodes, throwaway_folder};

/// The channel of the bench, and the provider that carries it.
pub(super) const CHANNEL: &str = "baton_bench";

/// What the nodes sign with. The sink does not look at it.
const WEBHOOK_SECRET: &str = "whsec_YmF0b24gYmVuY2gsIG5vdCBhIHNlY3JldCBhdCBhbGw=";

/// Far above what one machine sends: the account at the provider is not what is measured.
const SENDS_PER_SECOND: f64 = 1_000_000.0;

/// A node that was just killed may not answer for longer. Seconds are measured meanwhile.
const METRICS_WAIT_MAX: Duration = Duration::from_millis(200);

/// A cluster.
pub(super) enum Subject {
    /// Processes of this machine, and the folder with their data.
    Own(Box<Nodes>, Folder),
    /// Somebody else's.
    Theirs {
        client: ClientConfig,
        /// Those of its processes that are measured.
        processes: Vec<u32>,
        /// Kills a node and starts it again.
        crash_with: Option<String>,
    },
}

impl Subject {
    /// Starts a cluster whose messages go to that sink.
    pub(super) async fn start(workload: &Workload, sink: SocketAddr) -> anyhow::Result<Self> {
        let target = workload.target();
        let mut config = config(sink);
        if let Workload::Aged(_) = workload {
            config.actors.idle_seconds = super::aged::IDLE_SECONDS;
        }
        let folder = Folder::within(target.dir.as_ref())?;
        let secrets: [(&[&str], &str); 1] = [(&["delivery", "providers", CHANNEL, "secret"], WEBHOOK_SECRET)];
        let count = usize::try_from(target.nodes.unwrap_or(1))?;
        let nodes = Nodes::spawn(&config, count, folder.0.path(), &secrets, target.tls).await?;
        Ok(Self::Own(Box::new(nodes), folder))
    }

    /// Whether nobody else uses it.
    pub(super) fn is_own(&self) -> bool {
        matches!(self, Self::Own(..))
    }

    /// How it is called.
    pub(super) async fn client_config(&self) -> ClientConfig {
        match self {
            Self::Own(nodes, _) => nodes.client_config().await,
            Self::Theirs { client, .. } => client.clone(),
        }
    }

    /// The processes that are measured.
    pub(super) async fn processes(&self) -> Vec<u32> {
        match self {
            Self::Own(nodes, _) => nodes.process_ids().await,
            Self::Theirs { processes, .. } => processes.clone(),
        }
    }

    /// What each of them holds in memory, in MiB.
    pub(super) async fn memory_mib(&self) -> Vec<u64> {
        self.processes().await.into_iter().map(machine::memory_mib).collect()
    }

    /// What the customers of each take of that, as the nodes say.
    pub(super) async fn customers_mib(&self) -> Vec<Option<u64>> {
        let Self::Own(nodes, _) = self else { return Vec::new() };
        let addresses = nodes.http().await;
        // One that ended by itself is not among the processes, and nobody could say whose is whose.
        if nodes.process_ids().await.len() < addresses.len() {
            return Vec::new();
        }
        let asked = addresses
            .into_iter()
            .map(|address| timeout(METRICS_WAIT_MAX, baton_local_cluster::get(address, "/metrics")));
        let bytes = |answer: Result<io::Result<Answer>, _>| {
            Some(customers_bytes(&answer.ok()?.ok().filter(|answer| answer.status == 200)?.body))
        };
        join_all(asked).await.into_iter().map(|answer| Some(bytes(answer)? >> 20)).collect()
    }

    /// Ends a node as a crash would, and starts it again at once. Returns what was done.
    pub(super) async fn crash(&self, client: &Client) -> anyhow::Result<String> {
        let crash_with = match self {
            Self::Own(nodes, _) => return Ok(format!("kill -9 of node {}", nodes.kill_leader(client).await?)),
            Self::Theirs { crash_with, .. } => crash_with,
        };
        let command = crash_with.as_ref().context("set `--crash-with` to a command that kills and restarts a node")?;
        let status = Command::new("sh").args(["-c", command]).stdin(Stdio::null()).status().await?;
        ensure!(status.success(), "`{command}` failed with {status}");
        Ok("a node was killed".to_owned())
    }

    /// Ends what was started, and throws its data away. Its logs stay if somebody needs them.
    pub(super) async fn end(self, logs_stay: bool) -> anyhow::Result<()> {
        let Self::Own(nodes, folder) = self else { return Ok(()) };
        nodes.stop().await?;
        if logs_stay { Ok(()) } else { folder.remove().context("cannot delete the nodes' data") }
    }
}

/// Where the nodes have their data and their logs.
pub(super) struct Folder(TempDir);

impl Folder {
    fn within(dir: Option<&PathBuf>) -> anyhow::Result<Self> {
        let mut folder = match dir {
            None => throwaway_folder("bench")?,
            Some(dir) => {
                std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
                tempfile::tempdir_in(dir).with_context(|| format!("cannot create a directory in {}", dir.display()))?
            }
        };
        folder.disable_cleanup(true);
        Ok(Self(folder))
    }

    fn remove(self) -> io::Result<()> {
        std::fs::remove_dir_all(self.0.path())
    }
}

/// Unless it was removed the logs stay, but not the data, which can be many gigabytes.
impl Drop for Folder {
    fn drop(&mut self) {
        let nodes = self.0.path().join(Nodes::FOLDER);
        let Ok(entries) = std::fs::read_dir(&nodes) else { return };
        for data in entries.flatten().map(|entry| entry.path()).filter(|path| path.is_dir()) {
            // What cannot be removed stays as well.
            let _ = std::fs::remove_dir_all(data);
        }
        tell(&format!("the nodes' logs are in {}", nodes.display()));
    }
}

/// What a node says of all its shards.
fn customers_bytes(metrics: &str) -> u64 {
    let is_of_customers = |line: &&str| {
        ["baton_active_customers_memory_bytes{", "baton_standby_customers_memory_bytes{"]
            .iter()
            .any(|name| line.starts_with(name))
    };
    let values =
        metrics.lines().filter(is_of_customers).filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok());
    values.sum()
}

fn config(sink: SocketAddr) -> Config {
    let kind = ProviderKind::Webhook { url: format!("http://{sink}/"), secret: Secret::new(WEBHOOK_SECRET) };
    let provider = ProviderSection { in_flight_max: 64, per_second: Some(SENDS_PER_SECOND), timeout_seconds: 10, kind };
    let channel = ChannelConfig { providers: vec![CHANNEL.to_owned()] };
    Config {
        delivery: DeliveryConfig {
            providers: [(CHANNEL.to_owned(), provider)].into(),
            channels: [(CHANNEL.to_owned(), channel)].into(),
            ..DeliveryConfig::default()
        },
        telemetry: TelemetryConfig { filter: "warn,openraft=error".to_owned(), ..TelemetryConfig::default() },
        ..Config::default()
    }
}

#[cfg(test)]
mod tests {
    use baton_model::ids::ShardId;
    use baton_telemetry::Metrics;

    use super::*;

    #[test]
    fn the_customers_of_all_shards_are_found_among_the_metrics() {
        let metrics = Metrics::new();
        metrics.set_active_customers(ShardId(1), 3, 3_000);
        metrics.set_active_customers(ShardId(12), 4, 40_000);
        metrics.set_standby_customers(ShardId(2), 5, 500_000);
        assert_eq!(customers_bytes(&metrics.encode()), 543_000);
    }
}
