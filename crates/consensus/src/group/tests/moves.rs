//! Tests replica moves between in-process nodes on a `TestNetwork`. The old node retires (deletes) its replica, and may
//! later host a new replica of the same group.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::ReplicaId;
use futures::FutureExt;

use super::network::{TestNetwork, TestPeer, TrafficLog, member, wait_for_leader};
use super::node::{LeaderWriter, rows};
use super::three_nodes::{WAIT, make_first_leader, start_three_nodes, wait_for_rows};
use crate::group::groups::ReplicaStartMode;
use crate::state_machine::generations::GroupId;
use crate::type_config::MemberLocation;

const GROUP: GroupId = GroupId(1);

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_moves_back_and_forth_between_nodes() {
    let net = TestNetwork::default();
    let (mut peers, mut groups) = start_three_nodes(&net).await;
    make_first_leader(&groups).await;
    let leader = groups[0].clone();
    let mut writer = LeaderWriter::new(leader.clone()).await;
    writer.put("a", "0").await;
    peers.push(TestPeer::start(&net, 4));
    let mut moving = groups.pop().unwrap();
    for (round, (from, to)) in [(2, 3), (3, 2), (2, 3)].into_iter().enumerate() {
        let old = moving.replica_id();
        let new = ReplicaId(100 + round as u64);
        let next = peers[to].start_replica(1, new, ReplicaStartMode::Join).await;
        leader.add_learner(new, member(peers[to].node)).await.unwrap();
        wait_for_rows(std::slice::from_ref(&next), &rows(&leader).await).await;
        let mut voters = leader.members().voters;
        assert!(voters.remove(&old) && voters.insert(new));
        leader.change_voters(voters.clone()).await.unwrap();
        leader.remove_learner(old).await.unwrap();
        let members = leader.members();
        assert!(members.voters == voters && members.all.keys().eq(&voters) && !members.joint, "{members:?}");

        let retired = Arc::downgrade(&moving.inner().replica);
        moving = next;
        peers[from].groups.retire(GROUP, &peers[from].records).await.unwrap();
        // The store deletes the files only when the last handle is gone.
        let is_released = async {
            while retired.strong_count() > 0 {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(WAIT, is_released).await.expect("something still holds the retired replica");
        assert!(peers[from].groups.group(GROUP).is_none());
        assert_eq!(peers[from].records.active_generations().unwrap(), []);
        writer.put("a", &(round + 1).to_string()).await;
        wait_for_rows(&[leader.clone(), groups[1].clone(), moving.clone()], &format!("a={}", round + 1)).await;
    }
    // `retire` must be safe to repeat after a crash.
    peers[2].groups.retire(GROUP, &peers[2].records).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_change_ends_with_only_the_new_voters() {
    let net = TestNetwork::default();
    let (_peers, groups) = start_three_nodes(&net).await;
    make_first_leader(&groups).await;
    let leader = &groups[0];
    LeaderWriter::new(leader.clone()).await;
    // Only a change of more than one voter needs joint consensus.
    let voters = BTreeSet::from([leader.replica_id()]);
    // The first poll begins the joint consensus, and nothing is left to end it.
    assert!(leader.change_voters(voters.clone()).now_or_never().is_none());
    let is_joint = async {
        while !(leader.members().joint && leader.members().committed) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(WAIT, is_joint).await.unwrap();
    leader.finish_joint_consensus().await.unwrap();
    // Raft publishes its metrics after it has replied.
    let has_ended = async {
        while leader.members().joint {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(WAIT, has_ended).await.unwrap();
    assert_eq!(leader.members().voters, voters);
}

#[tokio::test(flavor = "multi_thread")]
async fn adding_a_member_again_updates_its_location() {
    let net = TestNetwork::default();
    let (_peers, groups) = start_three_nodes(&net).await;
    make_first_leader(&groups).await;
    LeaderWriter::new(groups[0].clone()).await;
    let before = groups[0].members();
    for (replica, member) in before.all.clone() {
        let moved = MemberLocation { zone: "attic".to_owned(), ..member };
        groups[0].add_learner(replica, moved.clone()).await.unwrap();
        let now = groups[0].members();
        assert_eq!((now.all.get(&replica), &now.voters), (Some(&moved), &before.voters));
    }
}

/// Long enough for several elections.
const NO_LEADER_WAIT: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_replica_never_votes_even_if_its_node_hosts_a_new_one() {
    let net = TestNetwork::default();
    let (mut peers, mut groups) = start_three_nodes(&net).await;
    make_first_leader(&groups).await;
    let leader = groups[0].clone();
    LeaderWriter::new(leader.clone()).await.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;
    peers.push(TestPeer::start(&net, 4));
    // The second voter misses all moves, so it will later request votes from the original members.
    net.isolate(2);
    let mut moving = groups.pop().unwrap();
    let mut removed = BTreeSet::new();
    for (round, (from, to)) in [(2, 3), (3, 2)].repeat(3).into_iter().enumerate() {
        let old = moving.replica_id();
        let new = ReplicaId(100 + round as u64);
        let next = peers[to].start_replica(1, new, ReplicaStartMode::Join).await;
        leader.add_learner(new, member(peers[to].node)).await.unwrap();
        wait_for_rows(std::slice::from_ref(&next), "a=1").await;
        leader.change_voters(BTreeSet::from([leader.replica_id(), groups[1].replica_id(), new])).await.unwrap();
        // The old replica restarts with all its state before it is removed from the group.
        drop(moving);
        let restarted = peers.remove(from).restart().await;
        drop(restarted.start_replica(1, old, ReplicaStartMode::Join).await);
        leader.remove_learner(old).await.unwrap();
        restarted.groups.retire(GROUP, &restarted.records).await.unwrap();
        peers.insert(from, restarted);
        removed.insert(old);
        moving = next;
    }

    *net.traffic.lock().unwrap() = TrafficLog::default();
    peers[2].groups.allow_leading(false);
    net.isolate(1);
    net.connect(2, 3);
    let voters = [groups[1].clone(), moving.clone()];
    let elected = tokio::time::timeout(NO_LEADER_WAIT, wait_for_leader(&voters)).await;
    assert!(elected.is_err(), "the node that missed all moves was elected");
    {
        let elections = net.traffic.lock().unwrap();
        assert!(
            elections.vote_requested.intersection(&removed).next().is_some(),
            "no removed replica received a vote request: {elections:?}"
        );
        assert!(elections.vote_granted.is_disjoint(&removed), "one of the removed {removed:?} voted: {elections:?}");
    }
    peers[2].groups.allow_leading(true);
    assert_eq!(tokio::time::timeout(WAIT, wait_for_leader(&voters)).await.unwrap(), 1);
    LeaderWriter::new(moving.clone()).await.put("b", "2").await;
    net.heal();
    wait_for_rows(&[leader, groups[1].clone(), moving], "a=1 b=2").await;
}
