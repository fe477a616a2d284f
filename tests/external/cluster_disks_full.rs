//! Fills all disks of a cluster completely, and then frees them. The only intervention is restarting exited processes,
//! as systemd or Kubernetes would.

use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig, get};
use serde_json::json;
use tests::events::identify;
use tests::waiting::eventually;
use tokio::time::Instant;

use crate::Skipped;
use crate::small_disk::{SmallDisk, baton_on};

const NODES: usize = 3;

/// Room for two segments of the log, the reserve and the records.
const DISK_MIB: usize = 400;

/// How long the disks are full: longer than nodes take between two checkpoints, and to end and come back.
const FULL_FOR: Duration = Duration::from_secs(12);

/// The client's timeout while no node can accept events.
const GIVE_UP_AFTER: Duration = Duration::from_millis(500);

pub(crate) async fn cluster_recovers_from_full_disks() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let nodes = directory.path().join("nodes");
    let mut disks = Vec::new();
    for node in 1..=NODES {
        disks.push(SmallDisk::mount(&nodes.join(format!("node-{node}/data")), DISK_MIB).await?);
    }
    let homes = disks.iter().enumerate().map(|(at, disk)| (at + 1, disk, nodes.join(format!("node-{}", at + 1))));
    let mut config = LocalClusterConfig::temporary(baton_on(directory.path(), &homes.collect::<Vec<_>>()), NODES);
    config.directory = Some(nodes);
    config.shard_count = 4;
    config.elections = Some(ElectionTimeouts::RELAXED);
    config.every_node.settings = "storage.free_min_mib = 64\nstorage.checkpoint_seconds = 2".parse().unwrap();
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let mut sent = SentEvents::default();
    let default_client = ClientConfig::to(cluster.endpoints());
    sent.send_more(default_client.clone()).await;
    assert_eq!(sent.acknowledged.len(), sent.count, "there is room");

    let mut fillers: Vec<_> = disks.iter().map(SmallDisk::filler).collect();
    let full_until = Instant::now() + FULL_FOR;
    while Instant::now() < full_until {
        // Also fill any space that a node frees.
        assert!(fillers.iter_mut().all(|filler| filler.grow(DISK_MIB)), "the disks are full");
        sent.send_more(ClientConfig { give_up_after: GIVE_UP_AFTER, ..default_client.clone() }).await;
        start_again(&mut cluster);
    }
    eventually("every node runs and reports why it is not ready", async || {
        start_again(&mut cluster);
        for node in cluster.nodes() {
            let readiness = get(node.http(), "/readyz").await.ok()?;
            (readiness.status == 503 && readiness.body.contains("disk_full")).then_some(())?;
        }
        Some(())
    })
    .await;

    drop(fillers);
    eventually("every node is ready", async || {
        start_again(&mut cluster);
        for node in cluster.nodes() {
            node.is_ready().await.then_some(())?;
        }
        Some(())
    })
    .await;
    let refused = sent.count - sent.acknowledged.len();
    let client = Client::connect(default_client).unwrap();
    let retried = client.ingest(sent.acknowledged.iter().map(|number| event(*number)).collect()).await;
    assert!(
        retried.iter().all(|answer| matches!(answer, Answer::Duplicate)),
        "what was acknowledged is there: {retried:?}"
    );
    cluster.stop().await.unwrap();
    Ok(format!("{} events were acknowledged, {refused} were not while the disks were full", sent.acknowledged.len()))
}

/// Restarts the nodes that have exited.
fn start_again(cluster: &mut LocalCluster) {
    for node in cluster.nodes_mut() {
        node.start().unwrap();
    }
}

/// Events that were sent, and which of them were acknowledged.
#[derive(Default)]
struct SentEvents {
    count: usize,
    acknowledged: Vec<usize>,
}

impl SentEvents {
    async fn send_more(&mut self, config: ClientConfig) {
        let numbers: Vec<usize> = (self.count..self.count + 50).collect();
        self.count += numbers.len();
        let answers =
            Client::connect(config).unwrap().ingest(numbers.iter().map(|number| event(*number)).collect()).await;
        let taken = numbers
            .iter()
            .zip(&answers)
            .filter(|(_, answer)| matches!(answer, Answer::Accepted(_) | Answer::Duplicate));
        self.acknowledged.extend(taken.map(|(number, _)| *number));
    }
}

fn event(number: usize) -> baton_wire::pb::v1::Event {
    identify(&format!("customer-{}", number % 20), &format!("event-{number}"), &json!({"text": "x".repeat(2_000)}))
}
