//! Tests replication, elections, leases and leadership transfers under partitions and restarts, on three in-process
//! nodes of a `TestNetwork`.
//!
//! A `LeaderWriter` waits for its replica to lead, and then writes rows. The *succession* lists the replicas that
//! should lead, in order of preference.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_ports::replica::ReplicaPort;
use baton_shard_protocol::entry::ApplyOutcome;
use tokio::time::Instant;

use super::network::{TestNetwork, TestPeer, bootstrap_on, member, wait_for_leader};
use super::node::{LeaderWriter, replica_of, rows, wait_until_leading};
use crate::config::ConsensusConfig;
use crate::group::GroupHandle;
use crate::group::error::{GroupProposeError, GroupReadError};
use crate::group::groups::ReplicaStartMode;
use crate::group::leadership::GroupLeadership;

pub(super) const WAIT: Duration = Duration::from_secs(20);

/// Bootstraps one group on three nodes. Returns the nodes and their replicas in the same order.
pub(super) async fn start_three_nodes(net: &TestNetwork) -> (Vec<TestPeer>, Vec<GroupHandle>) {
    let peers: Vec<TestPeer> = (1..=3).map(|node| TestPeer::start(net, node)).collect();
    let groups = futures::future::join_all(peers.iter().map(|peer| peer.start_group(bootstrap_on(&[1, 2, 3])))).await;
    (peers, groups)
}

/// Transfers leadership to `groups[0]`.
pub(super) async fn make_first_leader(groups: &[GroupHandle]) {
    let transferred = async {
        while let leader @ 1.. = wait_for_leader(groups).await {
            // Fails until the first replica has caught up.
            let _ = groups[leader].transfer_leadership(groups[0].replica_id()).await;
        }
    };
    tokio::time::timeout(WAIT, transferred).await.unwrap();
}

/// Starts `count` groups, each led by the first node and with the row `a=1` replicated. Returns the writer and the
/// replicas of each.
pub(super) async fn start_groups(peers: &[TestPeer], count: u32) -> Vec<(LeaderWriter, Vec<GroupHandle>)> {
    let mut all = Vec::new();
    for number in 1..=count {
        let replicas = peers.iter().map(|peer| peer.start_numbered_group(number, bootstrap_on(&[1, 2, 3])));
        let groups = futures::future::join_all(replicas).await;
        make_first_leader(&groups).await;
        let mut writer = LeaderWriter::new(groups[0].clone()).await;
        writer.put("a", "1").await;
        wait_for_rows(&groups, "a=1").await;
        all.push((writer, groups));
    }
    all
}

/// Waits until every replica has exactly the `expected` rows.
pub(super) async fn wait_for_rows(groups: &[GroupHandle], expected: &str) {
    for group in groups {
        let settled = async {
            while rows(group).await != expected {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        let settled = tokio::time::timeout(WAIT, settled).await;
        assert!(settled.is_ok(), "{}: {} is not {expected}", group.replica_id().0, rows(group).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_are_replicated_to_every_node() {
    let net = TestNetwork::default();
    let (_peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    let mut writer = LeaderWriter::new(groups[leader].clone()).await;
    for number in 0..50 {
        writer.put("k", &number.to_string()).await;
    }
    wait_for_rows(&groups, "k=49").await;
    let follower = &groups[(leader + 1) % 3];
    let refused = follower.propose(&writer.next_batch("x", "y")).await;
    let Err(GroupProposeError::NotLeader { hint: Some(hint) }) = refused else { panic!("{refused:?}") };
    assert_eq!(hint.replica, groups[leader].replica_id());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_isolated_leader_is_replaced_without_losing_acknowledged_writes() {
    let net = TestNetwork::default();
    let (peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    let mut old = LeaderWriter::new(groups[leader].clone()).await;
    old.put("a", "1").await;
    net.isolate(peers[leader].node.0);
    let stranded = groups[leader].submit(&old.next_batch("lost", "1")).unwrap();

    let others: Vec<GroupHandle> = (0..3).filter(|index| *index != leader).map(|index| groups[index].clone()).collect();
    let next = tokio::time::timeout(WAIT, wait_for_leader(&others)).await.unwrap();
    let mut new = LeaderWriter::new(others[next].clone()).await;
    new.put("b", "2").await;
    net.heal();
    wait_for_rows(&groups, "a=1 b=2").await;
    let outcome = tokio::time::timeout(WAIT, stranded).await.unwrap();
    assert!(!matches!(outcome, Ok(ApplyOutcome::Accepted)), "the old leader's batch was accepted: {outcome:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_long_election_timeout_serves_no_stale_read() {
    // Twice the time that the others need for an election.
    const LONG_MS: u64 = 4_000;
    let net = TestNetwork::default();
    let long_lease = ConsensusConfig { election_timeout_max_ms: LONG_MS, ..ConsensusConfig::default() };
    let peers = [TestPeer::start_with(&net, 1, long_lease), TestPeer::start(&net, 2), TestPeer::start(&net, 3)];
    let groups = futures::future::join_all(peers.iter().map(|peer| peer.start_group(bootstrap_on(&[1, 2, 3])))).await;
    make_first_leader(&groups).await;
    LeaderWriter::new(groups[0].clone()).await.put("a", "1").await;
    groups[0].ensure_linearizable().await.unwrap();

    net.isolate(1);
    let cut = Instant::now();
    let next = tokio::time::timeout(WAIT, wait_for_leader(&groups[1..])).await.unwrap();
    LeaderWriter::new(groups[1 + next].clone()).await.put("a", "2").await;
    assert!(
        cut.elapsed() < Duration::from_millis(LONG_MS),
        "the read must begin within the old leader's election timeout"
    );
    let read = groups[0].ensure_linearizable().await;
    assert!(matches!(read, Err(GroupReadError::NotLeader { .. })), "{read:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_keeps_its_lease_however_slow_the_disks_of_its_voters_are() {
    let net = TestNetwork::default();
    let (peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    let mut writer = LeaderWriter::new(groups[leader].clone()).await;
    writer.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;
    let voters = [&peers[(leader + 1) % 3], &peers[(leader + 2) % 3]];
    for voter in voters {
        voter.log.pause_syncs();
    }
    let written = groups[leader].submit(&writer.next_batch("b", "2")).unwrap();
    // Lets all acknowledgements from before the entry expire.
    tokio::time::sleep(ConsensusConfig::default().lease()).await;
    let read = groups[leader].ensure_linearizable().await;
    for voter in voters {
        voter.log.resume_syncs();
    }
    assert!(read.is_ok(), "{read:?}");
    assert_eq!(written.await, Ok(ApplyOutcome::Accepted));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_whose_entries_are_purged_is_caught_up_by_a_snapshot() {
    let net = TestNetwork::default();
    let (peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    let behind = (leader + 1) % 3;
    let mut writer = LeaderWriter::new(groups[leader].clone()).await;
    writer.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;
    net.isolate(peers[behind].node.0);
    for number in 0..200 {
        writer.put("k", &number.to_string()).await;
    }
    // A group with peers purges its log only up to the previous checkpoint, so this takes two.
    peers[leader].groups.checkpoint().await.unwrap();
    peers[leader].groups.checkpoint().await.unwrap();
    assert!(groups[leader].status().purged > groups[behind].status().applied, "{:?}", groups[leader].status());
    net.heal();
    writer.put("z", "1").await;
    wait_for_rows(&groups, "a=1 k=199 z=1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_voter_does_not_vote_before_a_lease_has_passed() {
    let net = TestNetwork::default();
    let (mut peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    LeaderWriter::new(groups[leader].clone()).await.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;
    let restarted = (leader + 1) % 3;
    drop(groups);
    let peer = peers.remove(restarted).restart().await;
    let group = peer.start_group(bootstrap_on(&[1, 2, 3])).await;
    assert!(!group.inner().may_vote());
    tokio::time::sleep(ConsensusConfig::default().lease() + Duration::from_millis(250)).await;
    assert!(group.inner().may_vote());
    wait_for_rows(&[group], "a=1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_transfers_only_to_an_up_to_date_voter() {
    let net = TestNetwork::default();
    let (_peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    let mut writer = LeaderWriter::new(groups[leader].clone()).await;
    writer.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;
    let to = (leader + 1) % 3;
    let stranger = groups[leader].transfer_leadership(replica_of(NodeId(77))).await;
    assert!(stranger.is_err(), "{stranger:?}");
    groups[leader].transfer_leadership(groups[to].replica_id()).await.unwrap();
    let mut leadership = groups[to].leadership();
    let leads = leadership.wait_for(|now| matches!(now, GroupLeadership::Leading { .. }));
    tokio::time::timeout(WAIT, leads).await.unwrap().unwrap();
    LeaderWriter::new(groups[to].clone()).await.put("b", "2").await;
    wait_for_rows(&groups, "a=1 b=2").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_grows_from_one_replica_to_three() {
    let net = TestNetwork::default();
    let peers: Vec<TestPeer> = (1..=3).map(|node| TestPeer::start(&net, node)).collect();
    let first = peers[0].start_group(bootstrap_on(&[1])).await;
    let mut writer = LeaderWriter::new(first.clone()).await;
    writer.put("a", "1").await;
    let mut groups = vec![first.clone()];
    for peer in &peers[1..] {
        groups.push(peer.start_group(ReplicaStartMode::Join).await);
        first.add_learner(replica_of(peer.node), member(peer.node)).await.unwrap();
    }
    wait_for_rows(&groups, "a=1").await;
    let voters: BTreeSet<_> = groups.iter().map(GroupHandle::replica_id).collect();
    first.change_voters(voters.clone()).await.unwrap();
    writer.put("b", "2").await;
    wait_for_rows(&groups, "a=1 b=2").await;
    assert_eq!(groups[2].members().voters, voters);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_to_a_missing_replica_does_not_create_it() {
    let net = TestNetwork::default();
    let peers: Vec<TestPeer> = (1..=2).map(|node| TestPeer::start(&net, node)).collect();
    let first = peers[0].start_group(bootstrap_on(&[1])).await;
    let mut writer = LeaderWriter::new(first.clone()).await;
    first.add_learner(replica_of(NodeId(2)), member(NodeId(2))).await.unwrap();
    writer.put("a", "1").await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert!(peers[1].groups.all().is_empty());
}

/// Long enough for several elections.
const NO_LEADER_WAIT: Duration = Duration::from_secs(3);

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_not_elected_until_it_is_allowed_to_lead() {
    let net = TestNetwork::default();
    let peers: Vec<TestPeer> = (1..=3).map(|node| TestPeer::start(&net, node)).collect();
    // The first candidate may not lead, so another replica must win the first election.
    peers[0].groups.allow_leading(false);
    peers[2].groups.allow_leading(false);
    let groups = futures::future::join_all(peers.iter().map(|peer| peer.start_group(bootstrap_on(&[1, 2, 3])))).await;
    assert_eq!(tokio::time::timeout(WAIT, wait_for_leader(&groups)).await.unwrap(), 1);
    let mut writer = LeaderWriter::new(groups[1].clone()).await;
    writer.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;

    net.isolate(peers[1].node.0);
    let others = [groups[0].clone(), groups[2].clone()];
    let elected = tokio::time::timeout(NO_LEADER_WAIT, wait_for_leader(&others)).await;
    assert!(elected.is_err(), "an ineligible node was elected");
    peers[2].groups.allow_leading(true);
    assert_eq!(tokio::time::timeout(WAIT, wait_for_leader(&others)).await.unwrap(), 1);
    LeaderWriter::new(groups[2].clone()).await.put("b", "2").await;
    net.heal();
    wait_for_rows(&groups, "a=1 b=2").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_eligible_voter_leads_after_a_rejected_transfer() {
    let net = TestNetwork::default();
    let (peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    LeaderWriter::new(groups[leader].clone()).await.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;
    let ineligible = (leader + 1) % 3;
    peers[ineligible].groups.allow_leading(false);
    let before = wait_until_leading(&groups[leader]).await;
    // The transfer may succeed or time out. Only the eventual leader matters, which can be the same one again.
    let _ = groups[leader].transfer_leadership(groups[ineligible].replica_id()).await;
    let elections = groups.iter().map(|group| {
        Box::pin(async move {
            let mut leadership = group.leadership();
            leadership
                .wait_for(|now| matches!(now, GroupLeadership::Leading { term } if *term > before))
                .await
                .unwrap();
        })
    });
    let ((), elected, _) = tokio::time::timeout(WAIT, futures::future::select_all(elections)).await.unwrap();
    assert_ne!(elected, ineligible);
    LeaderWriter::new(groups[elected].clone()).await.put("b", "2").await;
    wait_for_rows(&groups, "a=1 b=2").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preferred_successor_wins_the_election() {
    // Enough groups that the test is unlikely to pass by chance.
    const GROUPS: u32 = 10;
    let net = TestNetwork::default();
    let peers: Vec<TestPeer> = (1..=3).map(|node| TestPeer::start(&net, node)).collect();
    let all = start_groups(&peers, GROUPS).await;
    let successor_of = |number: usize| 1 + number % 2;
    for (number, (_, groups)) in all.iter().enumerate() {
        let successor = groups[successor_of(number)].replica_id();
        for group in groups {
            group.set_succession(vec![groups[0].replica_id(), successor]);
        }
        assert_eq!(groups[0].preferred_successor(), Some(successor));
    }
    net.isolate(1);
    for (number, (_, groups)) in all.iter().enumerate() {
        assert_eq!(1 + tokio::time::timeout(WAIT, wait_for_leader(&groups[1..])).await.unwrap(), successor_of(number));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn another_voter_wins_if_the_preferred_successor_starts_no_election() {
    let net = TestNetwork::default();
    let (peers, groups) = start_three_nodes(&net).await;
    make_first_leader(&groups).await;
    LeaderWriter::new(groups[0].clone()).await.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;
    for group in &groups {
        group.set_succession(vec![groups[0].replica_id(), groups[1].replica_id()]);
    }
    peers[1].groups.allow_leading(false);
    net.isolate(1);
    tokio::time::timeout(WAIT, wait_for_leader(&groups[2..])).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_heartbeat_does_not_hold_up_the_next() {
    let net = TestNetwork::default();
    let (_peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    LeaderWriter::new(groups[leader].clone()).await.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;
    net.traffic.lock().unwrap().vote_requested.clear();

    // Two heartbeats for each follower.
    net.frames_to_lose.send_replace(4);
    tokio::time::timeout(WAIT, net.frames_to_lose.subscribe().wait_for(|count| *count == 0)).await.unwrap().unwrap();
    assert!(net.traffic.lock().unwrap().vote_requested.is_empty(), "a follower has started an election");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_does_not_resend_entries_that_voters_have() {
    const ENTRIES: usize = 500;
    let net = TestNetwork::default();
    let (_peers, groups) = start_three_nodes(&net).await;
    let first = wait_for_leader(&groups).await;
    let next = (first + 1) % 3;
    let mut writer = LeaderWriter::new(groups[first].clone()).await;
    for number in 0..ENTRIES {
        writer.put("a", &number.to_string()).await;
    }
    wait_for_rows(&groups, &format!("a={}", ENTRIES - 1)).await;
    groups[first].transfer_leadership(groups[next].replica_id()).await.unwrap();
    LeaderWriter::new(groups[next].clone()).await.put("a", "last").await;
    wait_for_rows(&groups, "a=last").await;
    let sent = net.traffic.lock().unwrap().entries_sent[&groups[next].replica_id()];
    assert!(sent < ENTRIES / 10, "{sent} entries were sent");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_succession_does_not_depend_on_the_current_leader() {
    let net = TestNetwork::default();
    let (_peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    let succession = [(leader + 1) % 3, (leader + 2) % 3];
    for group in &groups {
        group.set_succession(succession.map(|member| groups[member].replica_id()).into());
    }
    assert!(!groups[leader].is_in_succession());
    assert!(succession.iter().all(|member| groups[*member].is_in_succession()));
    assert!(groups[succession[0]].is_preferred_leader() && !groups[succession[1]].is_preferred_leader());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sole_voter_leads_without_permission() {
    let net = TestNetwork::default();
    let peer = TestPeer::start(&net, 1);
    peer.groups.allow_leading(false);
    LeaderWriter::new(peer.start_group(bootstrap_on(&[1])).await).await.put("a", "1").await;
    let group = peer.restart().await.start_group(bootstrap_on(&[1])).await;
    LeaderWriter::new(group).await.put("b", "2").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn permission_to_lead_does_not_shorten_the_wait_after_a_restart() {
    let net = TestNetwork::default();
    let (mut peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    LeaderWriter::new(groups[leader].clone()).await.put("a", "1").await;
    drop(groups);
    let peer = peers.remove(leader).restart().await;
    peer.groups.allow_leading(false);
    let group = peer.start_group(bootstrap_on(&[1, 2, 3])).await;
    peer.groups.allow_leading(true);
    assert!(!group.inner().may_vote() && group.inner().may_lead());
    tokio::time::sleep(ConsensusConfig::default().lease() + Duration::from_millis(250)).await;
    assert!(group.inner().may_vote());
}

/// Returns how stale the replica's rows may be, if it knows.
async fn staleness(group: &GroupHandle) -> Option<Duration> {
    group.fresh_as_of().await.map(|as_of| as_of.elapsed())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_knows_how_old_its_rows_may_be() {
    const PARTITION_TIME: Duration = Duration::from_secs(2);
    let net = TestNetwork::default();
    let (mut peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    let mut writer = LeaderWriter::new(groups[leader].clone()).await;
    writer.put("a", "1").await;
    wait_for_rows(&groups, "a=1").await;
    let wait_until_fresh = async |group: &GroupHandle| {
        let fresh = async {
            while staleness(group).await.is_none_or(|age| age >= PARTITION_TIME / 2) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(WAIT, fresh).await.unwrap();
    };
    for group in &groups {
        wait_until_fresh(group).await;
    }

    let behind = (leader + 1) % 3;
    net.isolate(peers[behind].node.0);
    let cut = Instant::now();
    writer.put("b", "2").await;
    tokio::time::sleep(PARTITION_TIME).await;
    let known = groups[behind].fresh_as_of().await.unwrap();
    assert!(
        known <= cut + PARTITION_TIME / 4 && known.elapsed() >= PARTITION_TIME / 2,
        "the isolated replica reports a staleness of {:?}",
        known.elapsed()
    );
    tokio::time::sleep(PARTITION_TIME / 4).await;
    assert_eq!(groups[behind].fresh_as_of().await, Some(known), "freshness does not advance during the partition");
    assert_eq!(rows(&groups[behind]).await, "a=1");
    wait_until_fresh(&groups[leader]).await;

    net.heal();
    wait_for_rows(&groups, "a=1 b=2").await;
    wait_until_fresh(&groups[behind]).await;

    // Without the other two nodes, a restarted replica has rows but cannot learn how stale they are.
    drop((writer, groups));
    let alone = peers.remove(behind);
    for peer in peers {
        peer.groups.shutdown().await;
    }
    let alone = alone.restart().await;
    let group = alone.start_group(bootstrap_on(&[1, 2, 3])).await;
    wait_for_rows(std::slice::from_ref(&group), "a=1 b=2").await;
    assert_eq!(group.fresh_as_of().await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_knows_soon_whether_a_quorum_follows_the_leader() {
    let net = TestNetwork::default();
    let (_peers, groups) = start_three_nodes(&net).await;
    let leader = wait_for_leader(&groups).await;
    let wait_for_quorum_views = async |expected: [bool; 3]| {
        let settled = async {
            while groups.iter().map(GroupHandle::has_quorum).ne(expected) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let settled = tokio::time::timeout(WAIT, settled).await;
        assert!(
            settled.is_ok(),
            "{:?} is not {expected:?}",
            groups.iter().map(GroupHandle::has_quorum).collect::<Vec<_>>()
        );
    };
    wait_for_quorum_views([true; 3]).await;
    // The replicas must notice the partition without a failing write.
    for node in 1..=3 {
        net.isolate(node);
    }
    wait_for_quorum_views([false; 3]).await;
    net.heal();
    wait_for_quorum_views([true; 3]).await;
    let cut_off = (leader + 1) % 3;
    net.isolate(cut_off as u64 + 1);
    wait_for_quorum_views([0, 1, 2].map(|index| index != cut_off)).await;
}
