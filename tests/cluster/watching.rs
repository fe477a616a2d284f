//! What operators see of a node that goes and comes back: a line in the log of the others, metrics, and `baton cluster status`.

use baton_local_cluster::{Config, Elections, LocalCluster, get};
use serde_json::Value;
use tests::binary::baton;
use tests::waiting::eventually;

use crate::arena::{READY_MAX, SHARDS, turn};
use crate::operators_day::say;

/// Who goes.
const GONE: usize = 3;

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_goes_and_returns_is_told_of() {
    let _turn = turn().await;
    let mut config = Config::new(baton(), 3);
    config.shard_count = SHARDS;
    config.elections = Some(Elections::CALM);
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

    cluster.node_mut(GONE).kill().await.unwrap();
    let told = |what: &str| cluster_log(&cluster, what, id);
    eventually("both others tell of it", async || told("a node is unreachable").then_some(())).await;
    assert_eq!(sum(&metrics(&cluster, &[1, 2]).await, &reachable), 0);
    eventually("two of three are a majority", async || {
        (sum(&metrics(&cluster, &[1, 2]).await, "baton_shard_quorum") == 2 * SHARDS).then_some(())
    })
    .await;
    let node = self::node(&cluster).await;
    let since: jiff::Timestamp = node["away_since_time"].as_str().unwrap().parse().unwrap();
    let table = say("baton cluster status", &cluster.endpoints()[0]).await;
    assert!(table.contains(&format!("down since {since}")), "{table}");

    cluster.node_mut(GONE).start().unwrap();
    cluster.wait_until_ready(READY_MAX).await.unwrap();
    let told = |what: &str| cluster_log(&cluster, what, id);
    eventually("both others tell that it is back", async || told("a node is reachable again").then_some(())).await;
    assert!(self::node(&cluster).await["away_since_time"].is_null());

    for number in [2, GONE] {
        cluster.node_mut(number).kill().await.unwrap();
    }
    eventually("nobody has a quorum", async || {
        let metrics = metrics(&cluster, &[1]).await;
        let counts = ["baton_shard_quorum", "baton_system_quorum"].map(|name| sum(&metrics, name));
        (counts == [0; 2]).then_some(())
    })
    .await;
}

/// The node that goes, as the first one shows it.
async fn node(cluster: &LocalCluster) -> Value {
    let status = say("baton cluster status --output json", &cluster.endpoints()[0]).await;
    let status: Value = serde_json::from_str(&status).unwrap_or_else(|error| panic!("{error}: {status}"));
    let address = cluster.node(GONE).grpc().to_string();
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

/// The sum of the series that begin so.
fn sum(metrics: &str, name: &str) -> u32 {
    let values = metrics.lines().filter(|line| line.starts_with(name)).map(|line| line.rsplit(' ').next().unwrap());
    values.map(|value| value.parse::<u32>().unwrap()).sum()
}
