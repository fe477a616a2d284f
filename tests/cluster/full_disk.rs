//! Tests full disks. A node that is low on space stays up and leads no shard. One whose write fails exits, and works
//! normally when restarted with space. The other nodes serve meanwhile, and if all fail, all recover.

use std::fs;
use std::process::Command;
use std::time::Duration;

use baton_local_cluster::{LocalNode, LocalNodeError};
use tests::waiting::eventually;

use crate::fixture::{ClusterFixture, FREE_MIN, SERVING_MAX};

/// More than any disk has.
const FREE_MIN_NEVER: &str = "free_min_mib = 1000000000";

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_stops_one_node_alone_under_load() {
    let mut fixture = ClusterFixture::start().await;
    fixture.phase("failing write", a_write_fails).await;
    fixture.phase("failing writes everywhere", all_writes_fail).await;
    fixture.phase("watermark", the_watermark_is_passed).await;
    fixture.finish().await;
}

/// No file of the leader may grow any more.
async fn a_write_fails(fixture: &mut ClusterFixture) {
    let (leader, _) = fixture.wait_for_agreed_leaders().await.busiest();
    let node = fixture.cluster.node_mut(leader);
    forbid_file_growth(node);
    expect_failure_exit(node).await;
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    // The file size limit applied only to the old process.
    fixture.cluster.node_mut(leader).start().unwrap();
}

/// Makes writes fail on all nodes at once, and restarts them as a service manager would.
pub(crate) async fn all_writes_fail(fixture: &mut ClusterFixture) {
    let running = fixture.running();
    for number in &running {
        forbid_file_growth(fixture.cluster.node_mut(*number));
    }
    for number in &running {
        expect_failure_exit(fixture.cluster.node_mut(*number)).await;
    }
    for number in &running {
        fixture.cluster.node_mut(*number).start().unwrap();
    }
    for number in &running[1..] {
        fixture.wait_until_rejoined(*number).await;
    }
}

/// From now on no file of the node may grow.
pub(crate) fn forbid_file_growth(node: &mut LocalNode) {
    let process = node.process_id().unwrap().to_string();
    let limited = Command::new("prlimit").args(["--pid", &process, "--fsize=1:unlimited"]).status();
    assert!(limited.unwrap().success(), "prlimit says no");
}

/// The process ends by itself, with the code for a failure.
async fn expect_failure_exit(node: &mut LocalNode) {
    eventually("its process has ended", async || (!node.is_running()).then_some(())).await;
    let ended = node.wait_until_ready(SERVING_MAX).await;
    let Err(LocalNodeError::Exited { status, .. }) = ended else { panic!("{ended:?}") };
    assert_eq!(status.code(), Some(1));
}

/// Simulates low space by raising the node's `free_min_mib`, because all nodes share one disk.
async fn the_watermark_is_passed(fixture: &mut ClusterFixture) {
    let (leader, _) = fixture.wait_for_agreed_leaders().await.busiest();
    let file = fixture.cluster.directory().join(format!("node-{leader}.toml"));
    let settings = fs::read_to_string(&file).unwrap();
    assert!(settings.contains(FREE_MIN), "{settings}");
    fs::write(&file, settings.replace(FREE_MIN, FREE_MIN_NEVER)).unwrap();
    fixture.cluster.node_mut(leader).restart().await.unwrap();
    expect_unready(fixture, leader).await;
    fs::write(&file, settings).unwrap();
    fixture.cluster.node_mut(leader).restart().await.unwrap();
}

/// The node is up and not ready, and the others serve.
async fn expect_unready(fixture: &mut ClusterFixture, number: usize) {
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    eventually("it says that it is not ready", async || (!fixture.cluster.node(number).is_ready().await).then_some(()))
        .await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    assert!(!fixture.cluster.node(number).is_ready().await, "node {number} is ready with a full disk");
    assert!(fixture.cluster.node_mut(number).is_running(), "node {number} stays up");
}
