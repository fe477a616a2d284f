//! Tests that a node whose disk is almost full transfers its leadership, and regains it once there is space.

use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_wire::pb::admin::v1 as admin;
use serde_json::json;
use tests::events::identify;
use tests::waiting::eventually;

use crate::Skipped;
use crate::small_disk::{SmallDisk, baton_on};

/// The node with the small disk.
const NODE: usize = 1;

/// Room for two segments of the log, the reserve and the records.
const DISK_MIB: usize = 512;

/// What must stay free.
const WATERMARK_MIB: usize = 96;

/// Few, and two for each node.
const SHARDS: u32 = 6;

pub(crate) async fn leader_low_on_space_transfers_leadership() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let nodes = directory.path().join("nodes");
    let home = nodes.join(format!("node-{NODE}"));
    let disk = SmallDisk::mount(&home.join("data"), DISK_MIB).await?;
    let mut config = LocalClusterConfig::temporary(baton_on(directory.path(), &[(NODE, &disk, home)]), 3);
    config.directory = Some(nodes);
    config.shard_count = SHARDS;
    config.elections = Some(ElectionTimeouts::RELAXED);
    config.every_node.settings = format!("storage.free_min_mib = {WATERMARK_MIB}").parse().unwrap();
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let client = Client::connect(ClientConfig::to(cluster.endpoints())).unwrap();
    eventually("the node leads", async || (leads(&cluster, &client).await > 0).then_some(())).await;
    let process = cluster.node_mut(NODE).process_id();

    let mut filler = disk.filler();
    filler.grow(disk.free_mib().await - WATERMARK_MIB / 2);
    eventually("it leads nothing", async || (leads(&cluster, &client).await == 0).then_some(())).await;
    assert!(!cluster.node(NODE).is_ready().await, "it is ready with a full disk");
    let events = (0..50).map(|number| identify(&format!("customer-{number}"), "one", &json!({"seen": true}))).collect();
    let answers = client.ingest(events).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "{answers:?}");

    drop(filler);
    eventually("it leads again", async || (leads(&cluster, &client).await > 0).then_some(())).await;
    assert_eq!(cluster.node_mut(NODE).process_id(), process, "it was never restarted");
    cluster.stop().await.unwrap();
    Ok(format!("node {NODE} led nothing with less than {WATERMARK_MIB} MiB free, and the others took every event"))
}

/// How many shards the node leads.
async fn leads(cluster: &LocalCluster, client: &Client) -> usize {
    let call = client.ask(admin::GetClusterRequest {}, async |node, request| node.cluster().get_cluster(request).await);
    let view = call.await.unwrap();
    let address = cluster.node(NODE).grpc().to_string();
    let id = view.nodes.iter().find(|node| node.address == address).unwrap().id;
    view.shards.iter().filter(|shard| shard.leader == id).count()
}
