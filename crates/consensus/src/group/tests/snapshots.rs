//! Tests snapshot transfers to a lagging replica, on three in-process nodes. Snapshots travel in numbered parts, which
//! the `TestNetwork` can pause, drop and count.

use std::time::Duration;

use baton_model::ids::NodeId;

use super::network::{TestNetwork, TestPeer, bootstrap_on, wait_for_leader};
use super::node::{LeaderWriter, rows};
use super::snapshot_link::LinkMode;
use super::three_nodes::{WAIT, start_groups, start_three_nodes, wait_for_rows};
use crate::config::ConsensusConfig;
use crate::group::GroupHandle;
use crate::snapshot::outgoing::SnapshotSendProgress;

/// A row of this size fills one part of a snapshot.
const PART_BYTES: usize = 1 << 20;

/// Isolates a follower, writes `values` and purges their entries from the leader's log. Returns (writer, leader's
/// index, follower's index).
async fn leave_behind(
    net: &TestNetwork,
    peers: &[TestPeer],
    groups: &[GroupHandle],
    values: &[&str],
) -> (LeaderWriter, usize, usize) {
    let leader = wait_for_leader(groups).await;
    let behind = (leader + 1) % groups.len();
    let mut writer = LeaderWriter::new(groups[leader].clone()).await;
    writer.put("a", "1").await;
    wait_for_rows(groups, "a=1").await;
    net.isolate(peers[behind].node.0);
    for (number, value) in values.iter().enumerate() {
        writer.put(&format!("k{number}"), value).await;
    }
    // A group with peers purges its log only up to the previous checkpoint, so this takes two.
    peers[leader].groups.checkpoint().await.unwrap();
    peers[leader].groups.checkpoint().await.unwrap();
    assert!(groups[leader].status().purged > groups[behind].status().applied, "{:?}", groups[leader].status());
    (writer, leader, behind)
}

async fn wait_until(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    assert!(tokio::time::timeout(WAIT, waiting).await.is_ok(), "{what}");
}

/// Waits for an installation to be counted, which happens just after its rows become visible, and returns the count.
async fn installed_count(net: &TestNetwork) -> usize {
    wait_until("a snapshot was installed", async || net.snapshot_link.stats().installed > 0).await;
    net.snapshot_link.stats().installed
}

async fn have_equal_rows(one: &GroupHandle, other: &GroupHandle) -> bool {
    rows(one).await == rows(other).await
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_during_a_transfer_need_no_second_snapshot() {
    let net = TestNetwork::default();
    let (peers, groups) = start_three_nodes(&net).await;
    let (mut writer, leader, _) = leave_behind(&net, &peers, &groups, &["1"]).await;
    net.snapshot_link.set_mode(LinkMode::Paused);
    net.heal();
    wait_until("a snapshot is sent", async || net.snapshot_link.times_sent(0) > 0).await;
    for number in 0..3 {
        writer.put("k0", &number.to_string()).await;
        peers[leader].groups.checkpoint().await.unwrap();
    }
    net.snapshot_link.set_mode(LinkMode::Open);
    wait_for_rows(&groups, "a=1 k0=2").await;
    assert_eq!(installed_count(&net).await, 1);

    let outgoing = groups[leader].inner().replica.outgoing();
    wait_until("the installed snapshot is no longer offered", async || outgoing.resumable().is_none()).await;
    assert!(outgoing.last_index_min().is_some(), "the log after it is still kept");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_snapshot_resumes_at_the_missing_part() {
    let net = TestNetwork::default();
    let (peers, groups) = start_three_nodes(&net).await;
    let large = incompressible_value();
    let (mut writer, leader, behind) = leave_behind(&net, &peers, &groups, &[large.as_str(); 4]).await;
    net.snapshot_link.set_mode(LinkMode::DropFrom(2));
    net.heal();
    // The sender gives up, and openraft starts another transfer.
    wait_until("the transfer is retried", async || {
        writer.put("z", "1").await;
        net.snapshot_link.times_sent(0) > 1
    })
    .await;
    let SnapshotSendProgress { received, total } = groups[leader].snapshot_progress()[&groups[behind].replica_id()];
    assert!(
        (PART_BYTES as u64..3 * PART_BYTES as u64).contains(&received) && total >= received,
        "{received} of {total}"
    );
    net.snapshot_link.set_mode(LinkMode::Open);
    wait_until("the rows are equal", async || have_equal_rows(&groups[leader], &groups[behind]).await).await;
    wait_until("no transfer is in progress", async || groups[leader].snapshot_progress().is_empty()).await;
    assert_eq!(
        (net.snapshot_link.times_sent(1), installed_count(&net).await),
        (1, 1),
        "{:?}",
        net.snapshot_link.stats().sent
    );
}

/// Returns a pseudo-random value of the size of one part.
fn incompressible_value() -> String {
    let mut rng = fastrand::Rng::with_seed(1);
    (0..PART_BYTES).map(|_| rng.digit(36)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_respect_the_bandwidth_limit() {
    let net = TestNetwork::default();
    let slow = ConsensusConfig {
        snapshot_bytes_per_second: 2 * PART_BYTES as u64,
        log_for_absent_bytes: 0,
        ..ConsensusConfig::default()
    };
    let peers: Vec<TestPeer> = (1..=3).map(|node| TestPeer::start_with(&net, node, slow.clone())).collect();
    let groups = futures::future::join_all(peers.iter().map(|peer| peer.start_group(bootstrap_on(&[1, 2, 3])))).await;
    let large = incompressible_value();
    let (_, leader, behind) = leave_behind(&net, &peers, &groups, &[large.as_str(); 4]).await;
    net.heal();
    wait_until("the rows are equal", async || have_equal_rows(&groups[leader], &groups[behind]).await).await;
    let sent = net.snapshot_link.stats().sent;
    let took = sent.last().unwrap().1 - sent[0].1;
    assert!(took >= Duration::from_millis(1_500), "more than 3 MiB within {took:?}, and 2 MiB a second are allowed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_returning_node_is_sent_one_snapshot_at_a_time() {
    const GROUPS: u32 = 4;
    let net = TestNetwork::default();
    let peers: Vec<TestPeer> = (1..=3).map(|node| TestPeer::start(&net, node)).collect();
    let mut all = start_groups(&peers, GROUPS).await;
    net.isolate(NodeId(3).0);
    for (writer, _) in &mut all {
        writer.put("b", "2").await;
    }
    peers[0].groups.checkpoint().await.unwrap();
    peers[0].groups.checkpoint().await.unwrap();
    net.heal();
    for (_, groups) in &all {
        wait_for_rows(groups, "a=1 b=2").await;
    }
    wait_until("all were installed", async || net.snapshot_link.stats().installed == GROUPS as usize).await;
    assert_eq!(net.snapshot_link.stats().in_flight_max, 1);
}

/// A member that misses several checkpoints needs no snapshot, as long as the leader has room to keep the log.
#[tokio::test(flavor = "multi_thread")]
async fn the_log_is_kept_for_an_unreachable_member() {
    let net = TestNetwork::default();
    let config = || ConsensusConfig { log_for_absent_bytes: 1 << 30, ..ConsensusConfig::default() };
    let peers: Vec<TestPeer> = (1..=3).map(|node| TestPeer::start_with(&net, node, config())).collect();
    let groups = futures::future::join_all(peers.iter().map(|peer| peer.start_group(bootstrap_on(&[1, 2, 3])))).await;
    let leader = wait_for_leader(&groups).await;
    let mut writer = LeaderWriter::new(groups[leader].clone()).await;
    writer.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;
    let applied = groups[leader].status().applied;
    for _ in 0..2 {
        peers[leader].groups.checkpoint().await.unwrap();
    }
    assert!(
        groups[leader].status().purged >= applied,
        "the log is purged while all members are reachable: {:?}",
        groups[leader].status()
    );

    let isolated = (leader + 1) % groups.len();
    net.isolate(peers[isolated].node.0);
    for number in 0..3 {
        writer.put("k", &number.to_string()).await;
        peers[leader].groups.checkpoint().await.unwrap();
    }
    assert!(groups[leader].status().purged <= groups[isolated].status().applied, "{:?}", groups[leader].status());
    net.heal();
    wait_for_rows(&groups, "a=1 k=2").await;
    assert_eq!(net.snapshot_link.stats().installed, 0);

    // A node whose disk is nearly full may not lead, and stops keeping the log for unreachable members.
    net.isolate(peers[isolated].node.0);
    peers[leader].groups.allow_leading(false);
    for number in 3..6 {
        writer.put("k", &number.to_string()).await;
        peers[leader].groups.checkpoint().await.unwrap();
    }
    assert!(groups[leader].status().purged > groups[isolated].status().applied, "{:?}", groups[leader].status());
}
