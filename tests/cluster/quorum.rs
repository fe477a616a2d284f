//! Two of three nodes die while nobody asks for anything: the third one says so by itself, and at once.

use std::time::{Duration, Instant};

use baton_local_cluster::{Config, Elections, LocalCluster, get};
use tests::binary::baton;
use tests::waiting::eventually;
use tokio::time::sleep;

use crate::arena::{READY_MAX, SHARDS, turn};
use crate::operators_day::say;

/// Long enough for every message of the start to have passed.
const IDLE: Duration = Duration::from_secs(3);

/// What a busy machine may add to an election timeout.
const SLACK: Duration = Duration::from_secs(3);

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_a_quorum_is_soon_not_ready_and_says_why() {
    let _turn = turn().await;
    let mut cluster = three_nodes().await;
    sleep(IDLE).await;
    assert!(cluster.node(1).is_ready().await);
    for number in [2, 3] {
        cluster.node_mut(number).kill().await.unwrap();
    }
    let died = Instant::now();
    let all = format!("no active leader for {SHARDS} of {SHARDS} shards");
    says(&cluster, 1, &["no_quorum", "shards_without_leader", &all]).await;
    let took = died.elapsed();
    assert!(took < Duration::from_millis(Elections::CALM.election_max_ms) + SLACK, "it took {took:?}");
    says(&cluster, 1, &["nodes 2, 3 are unreachable"]).await;

    let endpoint = cluster.node(1).endpoint();
    let folder = cluster.folder().join("backup");
    let asked = Instant::now();
    let said = say(&format!("(baton cluster backup {}; echo exit $?)", folder.display()), &endpoint).await;
    assert!(said.contains(&format!("{SHARDS} of {SHARDS} shards have no leader and cannot be read")), "{said}");
    assert!(said.contains("--survivors-of") && said.ends_with("exit 5\n"), "{said}");
    assert!(asked.elapsed() < Duration::from_secs(15) && !folder.exists(), "{:?}", asked.elapsed());

    let archive = cluster.folder().join("diagnose.tar.gz");
    let asked = Instant::now();
    let said = say(&format!("baton cluster diagnose --out {}", archive.display()), &endpoint).await;
    assert!(asked.elapsed() < Duration::from_secs(20) && archive.exists(), "{:?}: {said}", asked.elapsed());

    cluster.node_mut(2).start().unwrap();
    cluster.node_mut(3).start().unwrap();
    cluster.wait_until_ready(READY_MAX).await.unwrap();
    cluster.stop().await.unwrap();
}

/// Three nodes that are ready.
pub(crate) async fn three_nodes() -> LocalCluster {
    let mut config = Config::new(baton(), 3);
    config.shard_count = SHARDS;
    config.elections = Some(Elections::CALM);
    LocalCluster::start(config).await.unwrap()
}

/// Waits until a node is not ready for these reasons.
pub(crate) async fn says(cluster: &LocalCluster, number: usize, reasons: &[&str]) {
    let address = cluster.node(number).http();
    let what = format!("node {number} says {reasons:?}");
    eventually(&what, async || {
        let answer = get(address, "/readyz").await.ok()?;
        (answer.status == 503 && reasons.iter().all(|reason| answer.body.contains(reason))).then_some(())
    })
    .await;
}
