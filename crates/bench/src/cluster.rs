//! The cluster under test: nodes that the benchmark starts, or a cluster that the user runs.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, ensure};
use baton_client::{Client, ClientConfig};
use baton_config::{ChannelConfig, Config, DeliveryConfig, ProviderKind, ProviderSection, TelemetryConfig};
use baton_local_cluster::ProbeResponse;
use baton_providers::Secret;
use futures::future::join_all;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::time::timeout;

use crate::options::BenchWorkload;
use crate::{machine, print_progress};
use baton_temporary_cluster::{TemporaryCluster, temporary_directory};

/// The channel of the bench, and the provider that carries it.
pub(crate) const CHANNEL: &str = "baton_bench";

/// The secret with which nodes sign webhooks. The sink does not verify them.
const WEBHOOK_SECRET: &str = "whsec_YmF0b24gYmVuY2gsIG5vdCBhIHNlY3JldCBhdCBhbGw=";

/// Far above what one machine can send, so that the provider's rate limit does not affect the results.
const SENDS_PER_SECOND: f64 = 1_000_000.0;

/// A short timeout, so that a node that was just killed does not hold up the per-second samples.
const METRICS_WAIT_MAX: Duration = Duration::from_millis(200);

/// The cluster under test.
pub(crate) enum BenchCluster {
    /// Local processes that the benchmark started, and the directory with their data.
    Temporary(Box<TemporaryCluster>, NodesDirectory),
    /// A cluster that the user runs.
    External {
        client: ClientConfig,
        /// The ids of the processes to measure.
        processes: Vec<u32>,
        /// A shell command that kills and restarts a node.
        crash_with: Option<String>,
    },
}

impl BenchCluster {
    /// Starts a cluster whose messages go to that sink.
    pub(crate) async fn start(workload: &BenchWorkload, sink: SocketAddr) -> anyhow::Result<Self> {
        let target = workload.target();
        let mut config = config(sink);
        if let BenchWorkload::Aged(_) = workload {
            config.actors.idle_seconds = super::aged::IDLE_SECONDS;
        }
        let directory = NodesDirectory::create_in(target.dir.as_ref())?;
        let secrets: [(&[&str], &str); 1] = [(&["delivery", "providers", CHANNEL, "secret"], WEBHOOK_SECRET)];
        let count = usize::try_from(target.nodes.unwrap_or(1))?;
        let nodes = TemporaryCluster::spawn(&config, count, directory.0.path(), &secrets, target.tls).await?;
        Ok(Self::Temporary(Box::new(nodes), directory))
    }

    /// Whether the benchmark started the cluster, and so is its only user.
    pub(crate) fn is_temporary(&self) -> bool {
        matches!(self, Self::Temporary(..))
    }

    /// Returns the configuration for connecting to the cluster.
    pub(crate) async fn client_config(&self) -> ClientConfig {
        match self {
            Self::Temporary(nodes, _) => nodes.client_config().await,
            Self::External { client, .. } => client.clone(),
        }
    }

    /// The processes that are measured.
    pub(crate) async fn processes(&self) -> Vec<u32> {
        match self {
            Self::Temporary(nodes, _) => nodes.process_ids().await,
            Self::External { processes, .. } => processes.clone(),
        }
    }

    /// Returns the memory of each measured process.
    pub(crate) async fn memory_mib(&self) -> Vec<u64> {
        self.processes().await.into_iter().map(machine::memory_mib).collect()
    }

    /// Returns the memory that each node's customers use, from the node's metrics.
    pub(crate) async fn customers_mib(&self) -> Vec<Option<u64>> {
        let Self::Temporary(nodes, _) = self else { return Vec::new() };
        let addresses = nodes.http().await;
        // A node that has exited has no process, so the values could not be matched to the processes.
        if nodes.process_ids().await.len() < addresses.len() {
            return Vec::new();
        }
        let calls = addresses
            .into_iter()
            .map(|address| timeout(METRICS_WAIT_MAX, baton_local_cluster::get(address, "/metrics")));
        let bytes = |response: Result<io::Result<ProbeResponse>, _>| {
            Some(customers_bytes(&response.ok()?.ok().filter(|response| response.status == 200)?.body))
        };
        join_all(calls).await.into_iter().map(|response| Some(bytes(response)? >> 20)).collect()
    }

    /// Kills a node and restarts it at once. Returns a description for the user.
    pub(crate) async fn crash(&self, client: &Client) -> anyhow::Result<String> {
        let crash_with = match self {
            Self::Temporary(nodes, _) => return Ok(format!("kill -9 of node {}", nodes.kill_leader(client).await?)),
            Self::External { crash_with, .. } => crash_with,
        };
        let command = crash_with.as_ref().context("set `--crash-with` to a command that kills and restarts a node")?;
        let status = Command::new("sh").args(["-c", command]).stdin(Stdio::null()).status().await?;
        ensure!(status.success(), "`{command}` failed with {status}");
        Ok("a node was killed".to_owned())
    }

    /// Stops a temporary cluster and deletes its data, and its logs unless `keep_logs`.
    pub(crate) async fn stop(self, keep_logs: bool) -> anyhow::Result<()> {
        let Self::Temporary(nodes, directory) = self else { return Ok(()) };
        nodes.stop().await?;
        if keep_logs { Ok(()) } else { directory.remove().context("cannot delete the nodes' data") }
    }
}

/// Where the nodes have their data and their logs.
pub(crate) struct NodesDirectory(TempDir);

impl NodesDirectory {
    fn create_in(dir: Option<&PathBuf>) -> anyhow::Result<Self> {
        let mut directory = match dir {
            None => temporary_directory("bench")?,
            Some(dir) => {
                std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
                tempfile::tempdir_in(dir).with_context(|| format!("cannot create a directory in {}", dir.display()))?
            }
        };
        directory.disable_cleanup(true);
        Ok(Self(directory))
    }

    fn remove(self) -> io::Result<()> {
        std::fs::remove_dir_all(self.0.path())
    }
}

/// If the directory was not removed, keeps the logs but deletes the data, which can be many gigabytes.
impl Drop for NodesDirectory {
    fn drop(&mut self) {
        let nodes = self.0.path().join(TemporaryCluster::PROCESSES_DIR);
        let Ok(entries) = std::fs::read_dir(&nodes) else { return };
        for data in entries.flatten().map(|entry| entry.path()).filter(|path| path.is_dir()) {
            // Deletion is best effort.
            let _ = std::fs::remove_dir_all(data);
        }
        print_progress(&format!("the nodes' logs are in {}", nodes.display()));
    }
}

/// Sums the customers' memory over all shards in a node's metrics.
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
    let provider = ProviderSection {
        in_flight_max: 64,
        only_to: None,
        per_second: Some(SENDS_PER_SECOND),
        timeout_seconds: 10,
        kind,
    };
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
