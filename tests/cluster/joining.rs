//! Tests which nodes may join a cluster, and the errors that rejected nodes get.

use std::time::Duration;

use baton_local_cluster::{ClusterStartError, LocalCluster, LocalClusterConfig, LocalNodeError};
use tests::caller::TestCaller;
use tokio::process::Command;
use toml::Table;

use crate::fixture::{SHARDS, lock_cluster_tests};
use crate::operator_session::run_cli;
use tests::binary::baton;
use tests::waiting::eventually;

/// Longer than two nodes take to start.
const WAIT: Duration = Duration::from_secs(15);

#[tokio::test(flavor = "multi_thread")]
async fn shard_count_mismatch_is_reported_on_join() {
    let _turn = lock_cluster_tests().await;
    let mut config = LocalClusterConfig::temporary(baton(), 2);
    config.shard_count = SHARDS;
    let other: Table = "cluster.shard_count = 64".parse().unwrap();
    config.per_node.entry(2).or_default().settings = other;
    config.start_max = WAIT;
    // The first node waits for the second in vain.
    let error = LocalCluster::start(config).await.expect_err("it joined");
    let ClusterStartError::Node(LocalNodeError::TimedOut { log, .. }) = &error else { panic!("{error}") };
    let directory = log.parent().unwrap();
    let node_log = std::fs::read_to_string(directory.join("node-2.log")).unwrap();
    let output = format!(
        "cluster.shard_count is 64, but the cluster was initialised with {SHARDS}: set it to {SHARDS}, or remove it"
    );
    assert!(node_log.contains(&output), "{node_log}");
    std::fs::remove_dir_all(directory).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_token_is_reported_with_a_remedy() {
    let _turn = lock_cluster_tests().await;
    let cluster = LocalCluster::start(LocalClusterConfig::temporary(baton(), 2)).await.unwrap();
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new(baton());
    let settings = [
        ("CLUSTER__ID", cluster.cluster_id().unwrap().to_owned()),
        ("CLUSTER__JOIN_TOKEN", "wrong".to_owned()),
        ("CLUSTER__SEEDS", format!("[\"{}\"]", cluster.node(1).peer())),
        ("NODE__INSECURE_PLAINTEXT", "true".to_owned()),
        ("NODE__GRPC", "127.0.0.1:0".to_owned()),
        ("NODE__PEER", "127.0.0.1:0".to_owned()),
        ("NODE__HTTP", "127.0.0.1:0".to_owned()),
    ];
    command.arg("serve").current_dir(&directory).envs(settings.map(|(key, value)| (format!("BATON__{key}"), value)));
    let output = String::from_utf8(command.output().await.unwrap().stderr).unwrap();
    assert!(output.contains("cluster.join_token does not match this cluster: set it to the token that"), "{output}");
    assert!(output.ends_with("try: fix the problem and start the node again\n"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn old_token_is_rejected_after_renewal() {
    let _turn = lock_cluster_tests().await;
    let mut config = LocalClusterConfig::temporary(baton(), 2);
    config.shard_count = SHARDS;
    config.late_nodes = 1;
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let endpoint = cluster.endpoints()[0].clone();
    let token = async |flags: &str| {
        let output = run_cli(&format!("baton cluster token --output json {flags}"), &endpoint).await;
        let output: serde_json::Value =
            serde_json::from_str(&output).unwrap_or_else(|error| panic!("{error}: {output}"));
        output["join_token"].as_str().unwrap().to_owned()
    };
    let first = cluster.join_token().unwrap().to_owned();
    assert_eq!(token("").await, first, "the token is unchanged since the cluster was initialised");
    let second = token("--renew").await;
    assert_ne!(second, first);
    assert_eq!(token("").await, second);
    let audit = run_cli("baton cluster audit", &endpoint).await;
    assert!(audit.contains("token --renew") && !audit.contains(&second), "{audit}");

    cluster.node_mut(2).start().unwrap();
    let log = eventually("the node with the first token ends", async || {
        let node = cluster.node_mut(2);
        (!node.is_running()).then(|| node.log_tail())
    })
    .await;
    assert!(log.contains("cluster.join_token does not match this cluster"), "{log}");
    let file = cluster.directory().join("node-2.toml");
    let settings = std::fs::read_to_string(&file).unwrap();
    assert!(settings.contains(&first), "{settings}");
    std::fs::write(file, settings.replace(&first, &second)).unwrap();
    cluster.node_mut(2).start().unwrap();
    cluster.wait_until_ready(WAIT).await.unwrap();
    cluster.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_not_removed_before_its_successor_has_the_suppression_list() {
    let _turn = lock_cluster_tests().await;
    let mut config = LocalClusterConfig::temporary(baton(), 2);
    config.shard_count = 2;
    config.late_nodes = 1;
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let [first, second] = [1, 2].map(|number| TestCaller::new(cluster.node(number).endpoint()));
    let list = tempfile::Builder::new().suffix(".csv").tempfile().unwrap();
    let rows = (0..20_000).map(|number| format!("reader{number}@example.org"));
    std::fs::write(&list, std::iter::once("email".to_owned()).chain(rows).collect::<Vec<_>>().join("\n")).unwrap();
    first.run(&format!("suppression import {}", list.path().display())).await;
    first.run("cluster throttle --snapshot-mib-per-second 1").await;
    cluster.node_mut(2).start().unwrap();
    eventually("node 2 has joined", async || first.try_run("cluster decommission 1").await.ok()).await;
    second.run("cluster decommission 1 --wait=90s").await;
    cluster.node_mut(1).stop().await.unwrap();
    let listed =
        eventually("the list answers", async || second.try_run("suppression list reader19999@example.org").await.ok());
    assert!(listed.await.contains("manual"));
}
