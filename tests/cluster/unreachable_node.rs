//! Tests that an unreachable node is given no work, and that cluster commands still report their outcomes.

use std::time::Duration;

use baton_local_cluster::{ElectionTimeouts, LocalCluster};
use serde_json::Value;
use tests::waiting::eventually;
use tokio::time::sleep;

use crate::fixture::lock_cluster_tests;
use crate::operator_session::run_cli;
use crate::quorum::three_nodes;

/// How long a node must be silent to count as unreachable.
const UNREACHABLE_AFTER: Duration = Duration::from_millis(3 * ElectionTimeouts::RELAXED.election_max_ms);

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_node_is_never_chosen() {
    let _turn = lock_cluster_tests().await;
    let mut cluster = three_nodes().await;
    let [first, second, away] = [1, 2, 3].map(|number| cluster.node(number).grpc().to_string());
    let status = json(&cluster, "status").await;
    let id = |address: &str| {
        let nodes = status["nodes"].as_array().unwrap();
        nodes.iter().find(|node| node["address"] == address).unwrap()["id"].as_u64().unwrap()
    };
    let first = id(&first);
    let second = id(&second);
    let away = id(&away);
    assert_eq!(status["shards"][0]["id"], 0, "a zero is a number");
    cluster.node_mut(3).kill().await.unwrap();
    sleep(UNREACHABLE_AFTER).await;

    for arguments in [format!("transfer 0 --to {away}"), format!("pin 1 --to {away}")] {
        let output = command(&cluster, &arguments).await;
        assert!(
            output.contains(&format!("node {away} is down")) && output.ends_with("exit 3\n"),
            "{arguments}: {output}"
        );
    }
    // The first node also leads shards in place of the unreachable one.
    let output = command(&cluster, &format!("drain {first} --wait=60s")).await;
    assert!(output.ends_with("done\nexit 0\n"), "{output}");
    // The status names no leader for a shard while one of the two nodes stalls.
    eventually("the second node leads all shards", async || (leaders(&cluster).await == [second; 6]).then_some(()))
        .await;
    let plan = json(&cluster, "plan").await;
    let leads = plan["leads"].as_array().cloned().unwrap_or_default();
    assert!(leads.iter().all(|lead| lead["node"] != away), "{plan}");
    let output = command(&cluster, &format!("transfer 0 --to {first} --wait=60s")).await;
    assert!(output.ends_with("done\nexit 0\n"), "{output}");
    eventually("the first node leads shard 0", async || (leaders(&cluster).await[0] == first).then_some(())).await;

    // Losing a second node leaves no quorum.
    cluster.node_mut(2).kill().await.unwrap();
    sleep(UNREACHABLE_AFTER).await;
    let output = command(&cluster, &format!("drain {first}")).await;
    assert!(output.ends_with("exit 5\n"), "{output}");
}

/// Returns the output and exit code of a `baton cluster` command.
async fn command(cluster: &LocalCluster, words: &str) -> String {
    run_cli(&format!("(baton cluster {words}; echo exit $?)"), &cluster.node(1).endpoint()).await
}

async fn json(cluster: &LocalCluster, words: &str) -> Value {
    let output = run_cli(&format!("baton cluster {words} -o json"), &cluster.node(1).endpoint()).await;
    serde_json::from_str(&output).unwrap_or_else(|error| panic!("{error}: {output}"))
}

/// The leader of each shard.
async fn leaders(cluster: &LocalCluster) -> Vec<u64> {
    let status = json(cluster, "status").await;
    status["shards"].as_array().unwrap().iter().map(|shard| shard["leader"].as_u64().unwrap()).collect()
}
