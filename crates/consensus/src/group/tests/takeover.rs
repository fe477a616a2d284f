//! Tests that a survivor takes over a group of three voters and a learner (node 4) that has lost its majority.

use std::time::Duration;

use baton_model::ids::NodeId;
use baton_shard_protocol::entry::GroupEntry;
use tokio::time::{sleep, timeout};

use super::network::{TestNetwork, TestPeer, member};
use super::node::{LeaderWriter, activation, batch, replica_of, rows};
use super::three_nodes::{WAIT, make_first_leader, start_three_nodes, wait_for_rows};
use crate::group::GroupHandle;
use crate::group::groups::ReplicaStartMode;

async fn wait_until(condition: impl Fn() -> bool) {
    let met = async {
        while !condition() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(WAIT, met).await.unwrap();
}

/// Node 1 leads, and its last write reaches only the learner. `survivor` then takes over, and `other` follows it.
async fn check_takeover(survivor: u64, other: u64, lost: [u64; 2]) {
    let net = TestNetwork::default();
    let (_peers, mut groups) = start_three_nodes(&net).await;
    make_first_leader(&groups).await;
    let mut writer = LeaderWriter::new(groups[0].clone()).await;
    let learner = TestPeer::start(&net, 4);
    groups.push(learner.start_group(ReplicaStartMode::Join).await);
    groups[0].add_learner(replica_of(learner.node), member(learner.node)).await.unwrap();
    writer.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;

    let committed = groups[0].applied().borrow().unwrap();
    net.isolate(2);
    net.isolate(3);
    let _uncommitted = groups[0].submit(&writer.next_batch("b", "2")).unwrap();
    wait_until(|| groups[3].last_entry().1 > committed).await;
    net.isolate(1);
    net.connect(survivor, other);

    let survivors = [survivor, other].map(|node| groups[usize::try_from(node).unwrap() - 1].clone());
    let taker = &survivors[0];
    assert_eq!(rows(taker).await, "a=1");
    taker.force_commit(&GroupEntry::Activate(activation())).await.unwrap();
    assert_eq!(rows(taker).await, "a=1 b=2", "the whole log is committed");
    let entry = batch(taker.gate().epoch, 1, &[("c", Some("3"))]);
    taker.take_over(Some(&entry), &lost.map(NodeId)).await.unwrap();
    LeaderWriter::new(taker.clone()).await.put("d", "4").await;
    wait_for_rows(&survivors, "a=1 b=2 c=3 d=4").await;
    // A replica may publish its membership a moment after it has applied the rows.
    let has_one_voter = |group: &GroupHandle| group.members().voters == [taker.replica_id()].into();
    wait_until(|| survivors.iter().all(has_one_voter)).await;
    for members in survivors.iter().map(GroupHandle::members) {
        assert!(members.all.len() == 2 && members.all.contains_key(&replica_of(NodeId(other))), "{members:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_takes_over_from_its_lost_voters() {
    check_takeover(1, 4, [2, 3]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_with_the_longest_log_takes_over_and_catches_up_a_voter() {
    check_takeover(4, 3, [1, 2]).await;
}
