//! Tests that a node's loss and return appear in its peers' logs, the metrics and `baton cluster status`.

use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig, get};
use serde_json::Value;
use tests::binary::baton;
use tests::waiting::eventually;

use crate::fixture::{READY_MAX, SHARDS, lock_cluster_tests};
use crate::operator_session::run_cli;

const LOST_NODE: usize = 3;

#[tokio::test(flavor = "multi_thread")]
async fn node_loss_and_return_are_reported() {
    let _turn = lock_cluster_tests().await;
    let mut config = LocalClusterConfig::temporary(baton(), 3);
    config.shard_count = SHARDS;
    config.elections = Some(ElectionTimeouts::RELAXED);
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let node = node(&cluster).await;
    let id = node["id"].as_u64().unwrap();
    assert!(
        node["version"].is_string() && node["disk_size_bytes"].as_u64() > node["disk_free_bytes"].as_u64(),
        "{node}"
    );
    assert!(node["away_since_time"].is_null(), "{node}");
    eventually("every shard has one leader and all have quorums", async || {
        let metrics = metrics(&cluster, &[1, 2, 3]).await;
        (sum(&metrics, "baton_shard_leader") == SHARDS && sum(&metrics, "baton_shard_quorum") == 3 * SHARDS)
            .then_some(())
    })
    .await;
    let reachable = format!("baton_peer_reachable{{peer=\"{id}\"}}");
    eventually("both others reach it", async || {
        (sum(&metrics(&cluster, &[1, 2]).await, &reachable) == 2).then_some(())
    })
    .await;

    cluster.node_mut(LOST_NODE).kill().await.unwrap();
    let logged = |what: &str| cluster_log(&cluster, what, id);
    eventually("both others tell of it", async || logged("a node is unreachable").then_some(())).await;
    assert_eq!(sum(&metrics(&cluster, &[1, 2]).await, &reachable), 0);
    eventually("two of three are a majority", async || {
        (sum(&metrics(&cluster, &[1, 2]).await, "baton_shard_quorum") == 2 * SHARDS).then_some(())
    })
    .await;
    let node = self::node(&cluster).await;
    let since: jiff::Timestamp = node["away_since_time"].as_str().unwrap().parse().unwrap();
    let table = run_cli("baton cluster status", &cluster.endpoints()[0]).await;
    assert!(table.contains(&format!("down since {since}")), "{table}");

    cluster.node_mut(LOST_NODE).start().unwrap();
    cluster.wait_until_ready(READY_MAX).await.unwrap();
    let logged = |what: &str| cluster_log(&cluster, what, id);
    eventually("both others tell that it is back", async || logged("a node is reachable again").then_some(())).await;
    assert!(self::node(&cluster).await["away_since_time"].is_null());

    for number in [2, LOST_NODE] {
        cluster.node_mut(number).kill().await.unwrap();
    }
    eventually("no node has a quorum", async || {
        let metrics = metrics(&cluster, &[1]).await;
        let counts = ["baton_shard_quorum", "baton_system_quorum"].map(|name| sum(&metrics, name));
        (counts == [0; 2]).then_some(())
    })
    .await;
}

/// Returns the lost node's status as the first node reports it.
async fn node(cluster: &LocalCluster) -> Value {
    let status = run_cli("baton cluster status --output json", &cluster.endpoints()[0]).await;
    let status: Value = serde_json::from_str(&status).unwrap_or_else(|error| panic!("{error}: {status}"));
    let address = cluster.node(LOST_NODE).grpc().to_string();
    let nodes = status["nodes"].as_array().unwrap();
    nodes.iter().find(|node| node["address"] == address.as_str()).unwrap().clone()
}

/// Whether both other nodes have logged that about it.
fn cluster_log(cluster: &LocalCluster, what: &str, id: u64) -> bool {
    let says = |log: String| log.lines().any(|line| line.contains(what) && line.contains(&format!("node={id}")));
    [1, 2].into_iter().all(|number| says(std::fs::read_to_string(cluster.node(number).log()).unwrap()))
}

async fn metrics(cluster: &LocalCluster, numbers: &[usize]) -> String {
    let mut all = String::new();
    for number in numbers {
        all += &get(cluster.node(*number).http(), "/metrics").await.unwrap().body;
        all.push('\n');
    }
    all
}

/// Sums the series whose names start with `name`.
fn sum(metrics: &str, name: &str) -> u32 {
    let values = metrics.lines().filter(|line| line.starts_with(name)).map(|line| line.rsplit(' ').next().unwrap());
    values.map(|value| value.parse::<u32>().unwrap()).sum()
}
