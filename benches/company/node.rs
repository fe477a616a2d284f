//! One node that writes its messages to a file, and what Linux reports of its process.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use baton_client::Answer;
use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_wire::pb::v1 as pb;
use benches::process::{processor_seconds, read_proc_value};
use tests::caller::TestCaller;
use tokio::time::{Instant, sleep};

use crate::workload;

/// The longest wait for anything.
pub const WAIT_MAX: Duration = Duration::from_mins(20);

/// A node that uses less CPU than this in a second is idle.
const IDLE_SECONDS: f64 = 0.15;

/// Events that are generated and sent at a time.
const CHUNK: usize = 10_000;

/// The node under measurement.
pub struct MeasuredNode {
    cluster: LocalCluster,
    pub caller: TestCaller,
    sent: PathBuf,
    _directory: tempfile::TempDir,
}

impl MeasuredNode {
    /// Starts a node with these documents and so many customers.
    pub async fn start(binary: &Path, documents: &str, customers: u64) -> anyhow::Result<Self> {
        let node = Self::start_with(binary, documents, "").await?;
        node.ingest((0..customers).flat_map(workload::introduction)).await?;
        Ok(node)
    }

    /// Starts a node with these documents, further `settings` in TOML, and no customers.
    pub async fn start_with(binary: &Path, documents: &str, settings: &str) -> anyhow::Result<Self> {
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        let sent = directory.path().join("sent");
        let mut config = LocalClusterConfig {
            directory: Some(directory.path().join("cluster")),
            ..LocalClusterConfig::new(binary, 1)
        };
        let provider = format!("{{type = 'file', path = '{}', per_second = 1000000}}", sent.display());
        config.every_node.settings =
            format!("delivery.providers.out = {provider}\ndelivery.channels.email.providers = ['out']\n{settings}")
                .parse()?;
        let cluster = LocalCluster::start(config).await?;
        let node = Self { caller: TestCaller::new(cluster.node(1).endpoint()), cluster, sent, _directory: directory };
        node.apply(documents).await?;
        Ok(node)
    }

    /// Publishes documents in addition to those that the node has.
    pub async fn apply(&self, documents: &str) -> anyhow::Result<()> {
        // Each document is a file of its own, because a file may have at most 1 MiB.
        let file =
            |(number, text): (usize, &str)| pb::DocumentFile { name: format!("{number}.yaml"), text: text.to_owned() };
        let files = documents.split("\n---\n").enumerate().map(file).collect();
        let request = pb::ApplyRequest { files, ..Default::default() };
        self.caller.client().tell(request, async |node, request| node.definitions().apply(request).await).await?;
        Ok(())
    }

    /// Sends each customer one event per round.
    pub async fn send_rounds(&self, customers: u64, rounds: Range<u64>) -> anyhow::Result<()> {
        let round = |round| (0..customers).map(move |customer| workload::action(customer, round));
        self.ingest(rounds.flat_map(round)).await
    }

    /// Restarts the node, so that no customer is in memory, and waits until it is idle.
    pub async fn restart(&mut self) -> anyhow::Result<()> {
        let node = self.cluster.node_mut(1);
        node.stop().await?;
        node.start()?;
        node.wait_until_ready(WAIT_MAX).await?;
        self.wait_until_idle().await
    }

    /// Kills the node, and starts it again.
    pub async fn crash(&mut self) -> anyhow::Result<()> {
        let node = self.cluster.node_mut(1);
        node.kill().await?;
        node.start()?;
        node.wait_until_ready(WAIT_MAX).await?;
        Ok(())
    }

    /// Waits for a second in which the node does almost nothing.
    pub async fn wait_until_idle(&mut self) -> anyhow::Result<()> {
        let began = Instant::now();
        loop {
            let before = self.cpu_seconds()?;
            sleep(Duration::from_secs(1)).await;
            if self.cpu_seconds()? - before < IDLE_SECONDS {
                return Ok(());
            }
            ensure!(began.elapsed() < WAIT_MAX, "the node does not become idle");
        }
    }

    /// The number of messages that it has sent.
    pub fn sent(&self) -> u64 {
        std::fs::read_to_string(&self.sent).map_or(0, |sent| sent.lines().count() as u64)
    }

    /// The CPU time of its current process.
    pub fn cpu_seconds(&mut self) -> anyhow::Result<f64> {
        Ok(processor_seconds(self.process()?)?)
    }

    /// The bytes that its current process has passed to `write` and similar calls.
    pub fn bytes_written(&mut self) -> anyhow::Result<f64> {
        Ok(read_proc_value(self.process()?, "io", "wchar")?)
    }

    /// Its resident memory.
    pub fn memory_mib(&mut self) -> anyhow::Result<f64> {
        Ok(read_proc_value(self.process()?, "status", "VmRSS")? / 1024.0)
    }

    /// The value of one of its metrics that has no labels.
    pub async fn metric(&self, name: &str) -> anyhow::Result<f64> {
        let (_, metrics) = self.caller.get(self.cluster.node(1).http(), "/metrics").await;
        let value = metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok());
        value.with_context(|| format!("the node does not report `{name}`"))
    }

    /// Sends events, and fails unless all are accepted.
    pub async fn ingest(&self, mut events: impl Iterator<Item = pb::Event>) -> anyhow::Result<()> {
        let client = self.caller.client();
        loop {
            let chunk: Vec<_> = events.by_ref().take(CHUNK).collect();
            if chunk.is_empty() {
                return Ok(());
            }
            let answers = client.ingest(chunk).await;
            let refused = answers.iter().find(|answer| !matches!(answer, Answer::Accepted(_)));
            ensure!(refused.is_none(), "an event was not accepted: {refused:?}");
        }
    }

    /// The id of its current process.
    pub fn process(&mut self) -> anyhow::Result<u32> {
        self.cluster.node_mut(1).process_id().context("the node has exited")
    }
}
