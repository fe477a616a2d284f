//! A node is away: nobody chooses it for anything, and each command says what became of what was asked.

use std::time::Duration;

use baton_local_cluster::{Elections, LocalCluster};
use serde_json::Value;
use tests::waiting::eventually;
use tokio::time::sleep;

use crate::arena::turn;
use crate::operators_day::say;
use crate::quorum::three_nodes;

/// After so long without a sign of it a node counts as away.
const AWAY_AFTER: Duration = Duration::from_millis(3 * Elections::CALM.election_max_ms);

#[tokio::test(flavor = "multi_thread")]
async fn nobody_chooses_a_node_that_is_away() {
    let _turn = turn().await;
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
    sleep(AWAY_AFTER).await;

    for asked in [format!("transfer 0 --to {away}"), format!("pin 1 --to {away}")] {
        let said = command(&cluster, &asked).await;
        assert!(said.contains(&format!("node {away} is down")) && said.ends_with("exit 3\n"), "{asked}: {said}");
    }
    // It leads for the one that is away, too.
    let said = command(&cluster, &format!("drain {first} --wait=60s")).await;
    assert!(said.ends_with("done\nexit 0\n"), "{said}");
    // The status names no leader for a shard while one of the two nodes stalls.
    eventually("the second node leads all shards", async || (leaders(&cluster).await == [second; 6]).then_some(()))
        .await;
    let plan = json(&cluster, "plan").await;
    let leads = plan["leads"].as_array().cloned().unwrap_or_default();
    assert!(leads.iter().all(|lead| lead["node"] != away), "{plan}");
    let said = command(&cluster, &format!("transfer 0 --to {first} --wait=60s")).await;
    assert!(said.ends_with("done\nexit 0\n"), "{said}");
    eventually("the first node leads shard 0", async || (leaders(&cluster).await[0] == first).then_some(())).await;

    // With another one gone there is nobody to decide.
    cluster.node_mut(2).kill().await.unwrap();
    sleep(AWAY_AFTER).await;
    let said = command(&cluster, &format!("drain {first}")).await;
    assert!(said.ends_with("exit 5\n"), "{said}");
}

/// What `baton cluster` says, and its exit code.
async fn command(cluster: &LocalCluster, words: &str) -> String {
    say(&format!("(baton cluster {words}; echo exit $?)"), &cluster.node(1).endpoint()).await
}

async fn json(cluster: &LocalCluster, words: &str) -> Value {
    let said = say(&format!("baton cluster {words} -o json"), &cluster.node(1).endpoint()).await;
    serde_json::from_str(&said).unwrap_or_else(|error| panic!("{error}: {said}"))
}

/// The leader of each shard.
async fn leaders(cluster: &LocalCluster) -> Vec<u64> {
    let status = json(cluster, "status").await;
    status["shards"].as_array().unwrap().iter().map(|shard| shard["leader"].as_u64().unwrap()).collect()
}
