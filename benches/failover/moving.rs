//! Measures event latency, with one writer per shard, while all replicas move off one of four nodes and back.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use baton_client::{Client, ClientConfig, Node};
use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use tokio::time::{Instant, sleep};

use super::writers::ShardWriters;

/// One more than a shard has replicas.
const NODES: usize = 4;
/// How long the cluster is watched at rest.
const REST: Duration = Duration::from_secs(20);
/// Customers who are created beforehand, so that the replicas have data to copy.
const CUSTOMERS: usize = 20_000;
const EVENTS_EACH: usize = 10;
/// Events of one call.
const BATCH: usize = 500;

/// Event latencies at rest and during the moves.
pub struct MoveMeasurements {
    pub rest: Vec<Duration>,
    pub moving: Vec<Duration>,
    /// The number of replicas that moved.
    pub moves: usize,
    pub took: Duration,
    /// Events that were never accepted.
    pub failed: u64,
}

/// Starts a cluster, fills it, and moves all replicas of a node away and back.
pub async fn measure(binary: PathBuf, shards: u32) -> anyhow::Result<MoveMeasurements> {
    let mut config = LocalClusterConfig::temporary(binary, NODES);
    config.shard_count = shards;
    let mut cluster = LocalCluster::start(config).await?;
    let client = Client::connect(ClientConfig::to(cluster.endpoints()))?;
    fill(&client).await;
    sleep(super::PAUSE).await;
    let writers = ShardWriters::start(&client, shards);
    sleep(super::PAUSE).await;
    let rest = Instant::now();
    sleep(REST).await;
    let began = Instant::now();
    let node = u64::try_from(NODES)?;
    let by = || "a bench".to_owned();
    // Decommissioning would also remove the node, so its replicas are moved one by one.
    let status = async |node: Node, request| node.cluster().get_cluster(request).await;
    let mut leaving = client.ask(admin::GetClusterRequest {}, status).await?.shards;
    leaving.retain(|shard| shard.replicas.contains(&node));
    for shard in &leaving {
        let to = (1..node).find(|other| !shard.replicas.contains(other)).context("a shard is on every node")?;
        let leave = admin::MoveReplicaRequest { shard: shard.id, from: node, to, by: by(), force: false };
        client.ask(leave, async |node: Node, request| node.cluster().move_replica(request).await).await?;
    }
    settled(&client).await?;
    let planned = async |node: Node, request| node.cluster().plan_rebalance(request).await;
    let version = client.ask(admin::PlanRebalanceRequest::default(), planned).await?.version;
    let apply = admin::ApplyPlanRequest { version, by: by() };
    let coming = client.ask(apply, async |node: Node, request| node.cluster().apply_plan(request).await).await?;
    settled(&client).await?;
    let ended = Instant::now();
    let rest = writers.waits(rest, began);
    let moving = writers.waits(began, ended);
    let moves = leaving.len() + coming.operations.len();
    let failed = writers.end().await;
    cluster.stop().await?;
    Ok(MoveMeasurements { rest, moving, moves, took: ended - began, failed })
}

/// Waits until no replica is moving.
async fn settled(client: &Client) -> anyhow::Result<()> {
    let until = Instant::now() + 5 * super::SETTLE_MAX;
    let is_over = |operation: &admin::Operation| ["done", "failed", "cancelled"].contains(&operation.state.as_str());
    loop {
        let listed = async |node: Node, request| node.cluster().list_operations(request).await;
        let operations = client.ask(admin::ListOperationsRequest {}, listed).await?.operations;
        if operations.iter().all(is_over) {
            return Ok(());
        }
        anyhow::ensure!(Instant::now() < until, "replicas are still on their way: {operations:?}");
        sleep(Duration::from_millis(100)).await;
    }
}

async fn fill(client: &Client) {
    let events: Vec<pb::Event> = (0..CUSTOMERS * EVENTS_EACH)
        .map(|number| pb::Event {
            customer_id: format!("filler-{}", number % CUSTOMERS),
            message_id: format!("filler-{number}"),
            r#type: pb::EventType::Track.into(),
            name: "Filled".to_owned(),
            ..pb::Event::default()
        })
        .collect();
    for batch in events.chunks(BATCH) {
        client.ingest(batch.to_vec()).await;
    }
}
