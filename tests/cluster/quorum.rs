//! Tests that when two of three idle nodes die, the third promptly reports the lost quorum by itself.

use std::time::{Duration, Instant};

use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig, get};
use tests::binary::baton;
use tests::waiting::eventually;
use tokio::time::sleep;

use crate::fixture::{READY_MAX, SHARDS, lock_cluster_tests};
use crate::operator_session::run_cli;

/// Long enough for every message of the start to have passed.
const IDLE: Duration = Duration::from_secs(3);

/// What a busy machine may add to an election timeout.
const SLACK: Duration = Duration::from_secs(3);

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_a_quorum_is_soon_not_ready_and_says_why() {
    let _turn = lock_cluster_tests().await;
    let mut cluster = three_nodes().await;
    sleep(IDLE).await;
    // On a busy machine, the balancer may still be transferring a shard.
    cluster.wait_until_ready(READY_MAX).await.unwrap();
    for number in [2, 3] {
        cluster.node_mut(number).kill().await.unwrap();
    }
    let died = Instant::now();
    let all = format!("no active leader for {SHARDS} of {SHARDS} shards");
    wait_until_unready(&cluster, 1, &["no_quorum", "shards_without_leader", &all]).await;
    let took = died.elapsed();
    assert!(took < Duration::from_millis(ElectionTimeouts::RELAXED.election_max_ms) + SLACK, "it took {took:?}");
    wait_until_unready(&cluster, 1, &["nodes 2, 3 are unreachable"]).await;

    let endpoint = cluster.node(1).endpoint();
    let directory = cluster.directory().join("backup");
    let requested_at = Instant::now();
    let output = run_cli(&format!("(baton backup {}; echo exit $?)", directory.display()), &endpoint).await;
    assert!(output.contains(&format!("{SHARDS} of {SHARDS} shards have no leader and cannot be read")), "{output}");
    assert!(output.contains("--survivors-of") && output.ends_with("exit 5\n"), "{output}");
    assert!(requested_at.elapsed() < Duration::from_secs(15) && !directory.exists(), "{:?}", requested_at.elapsed());

    let archive = cluster.directory().join("diagnose.tar.gz");
    let requested_at = Instant::now();
    let output = run_cli(&format!("baton cluster diagnose --out {}", archive.display()), &endpoint).await;
    assert!(
        requested_at.elapsed() < Duration::from_secs(20) && archive.exists(),
        "{:?}: {output}",
        requested_at.elapsed()
    );

    cluster.node_mut(2).start().unwrap();
    cluster.node_mut(3).start().unwrap();
    cluster.wait_until_ready(READY_MAX).await.unwrap();
    cluster.stop().await.unwrap();
}

/// Three nodes that are ready.
pub(crate) async fn three_nodes() -> LocalCluster {
    let mut config = LocalClusterConfig::temporary(baton(), 3);
    config.shard_count = SHARDS;
    config.elections = Some(ElectionTimeouts::RELAXED);
    LocalCluster::start(config).await.unwrap()
}

/// Waits until a node is not ready for these reasons.
pub(crate) async fn wait_until_unready(cluster: &LocalCluster, number: usize, reasons: &[&str]) {
    let address = cluster.node(number).http();
    let what = format!("node {number} says {reasons:?}");
    eventually(&what, async || {
        let answer = get(address, "/readyz").await.ok()?;
        (answer.status == 503 && reasons.iter().all(|reason| answer.body.contains(reason))).then_some(())
    })
    .await;
}
