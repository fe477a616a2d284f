//! Who may join a cluster, and what the others are told.

use std::time::Duration;

use baton_local_cluster::{Config, LocalCluster, NodeError, StartError};
use tests::caller::Caller;
use tokio::process::Command;
use toml::Table;

use crate::arena::{SHARDS, turn};
use crate::operators_day::say;
use tests::binary::baton;
use tests::waiting::eventually;

/// Longer than two nodes take to start.
const WAIT: Duration = Duration::from_secs(15);

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_configured_for_other_shards_is_told_when_it_joins() {
    let _turn = turn().await;
    let mut config = Config::new(baton(), 2);
    config.shard_count = SHARDS;
    let other: Table = "cluster.shard_count = 64".parse().unwrap();
    config.one_node.entry(2).or_default().settings = other;
    config.start_max = WAIT;
    // The first node waits for the second in vain.
    let error = LocalCluster::start(config).await.expect_err("it joined");
    let StartError::Node(NodeError::Waited { log, .. }) = &error else { panic!("{error}") };
    let folder = log.parent().unwrap();
    let told = std::fs::read_to_string(folder.join("node-2.log")).unwrap();
    let said = format!(
        "cluster.shard_count is 64, but the cluster was initialised with {SHARDS}: set it to {SHARDS}, or remove it"
    );
    assert!(told.contains(&said), "{told}");
    std::fs::remove_dir_all(folder).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_token_is_named_with_what_to_write() {
    let _turn = turn().await;
    let cluster = LocalCluster::start(Config::new(baton(), 2)).await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(baton());
    let settings = [
        ("CLUSTER__ID", cluster.cluster_id().unwrap().to_owned()),
        ("CLUSTER__JOIN_TOKEN", "wrong".to_owned()),
        ("CLUSTER__SEEDS", format!("[\"{}\"]", cluster.node(1).peer())),
        ("NODE__GRPC", "127.0.0.1:0".to_owned()),
        ("NODE__PEER", "127.0.0.1:0".to_owned()),
        ("NODE__HTTP", "127.0.0.1:0".to_owned()),
    ];
    command.arg("serve").current_dir(&folder).envs(settings.map(|(key, value)| (format!("BATON__{key}"), value)));
    let said = String::from_utf8(command.output().await.unwrap().stderr).unwrap();
    assert!(said.contains("cluster.join_token does not match this cluster: set it to the token that"), "{said}");
    assert!(said.ends_with("try: fix the problem and start the node again\n"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_that_was_renewed_lets_nobody_join_any_more() {
    let _turn = turn().await;
    let mut config = Config::new(baton(), 2);
    config.shard_count = SHARDS;
    config.later = 1;
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let endpoint = cluster.endpoints()[0].clone();
    let token = async |flags: &str| {
        let said = say(&format!("baton cluster token --output json {flags}"), &endpoint).await;
        let said: serde_json::Value = serde_json::from_str(&said).unwrap_or_else(|error| panic!("{error}: {said}"));
        said["join_token"].as_str().unwrap().to_owned()
    };
    let first = cluster.join_token().unwrap().to_owned();
    assert_eq!(token("").await, first, "it is shown as it was when the cluster was founded");
    let second = token("--renew").await;
    assert_ne!(second, first);
    assert_eq!(token("").await, second);
    let audit = say("baton cluster audit", &endpoint).await;
    assert!(audit.contains("token --renew") && !audit.contains(&second), "{audit}");

    cluster.node_mut(2).start().unwrap();
    let log = eventually("the node with the first token ends", async || {
        let node = cluster.node_mut(2);
        (!node.is_running()).then(|| node.log_tail())
    })
    .await;
    assert!(log.contains("cluster.join_token does not match this cluster"), "{log}");
    let file = cluster.folder().join("node-2.toml");
    let settings = std::fs::read_to_string(&file).unwrap();
    assert!(settings.contains(&first), "{settings}");
    std::fs::write(file, settings.replace(&first, &second)).unwrap();
    cluster.node_mut(2).start().unwrap();
    cluster.wait_until_ready(WAIT).await.unwrap();
    cluster.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_not_removed_before_its_successor_has_the_suppression_list() {
    let _turn = turn().await;
    let mut config = Config::new(baton(), 2);
    config.shard_count = 2;
    config.later = 1;
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let [first, second] = [1, 2].map(|number| Caller::to(cluster.node(number).endpoint()));
    let list = tempfile::Builder::new().suffix(".csv").tempfile().unwrap();
    let rows = (0..20_000).map(|number| format!("reader{number}@example.org"));
    std::fs::write(&list, std::iter::once("email".to_owned()).chain(rows).collect::<Vec<_>>().join("\n")).unwrap();
    first.does(&format!("suppression import {}", list.path().display())).await;
    first.does("cluster throttle --snapshot-mib-per-second 1").await;
    cluster.node_mut(2).start().unwrap();
    for step in ["decommission 1 --wait=60s", "remove 1"] {
        eventually(step, async || first.tries(&format!("cluster {step}")).await.ok()).await;
    }
    cluster.node_mut(1).stop().await.unwrap();
    let listed =
        eventually("the list answers", async || second.tries("suppression list reader19999@example.org").await.ok());
    assert!(listed.await.contains("manual"));
}
