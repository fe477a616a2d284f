//! Replicas that go from node to node: who is left forgets them, and may get another one of the same group.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::ReplicaId;

use super::network::{Elections, Net, Peer, leader_of, member};
use super::node::{Led, rows};
use super::three_nodes::{WAIT, everywhere, led_by_first, three};
use crate::group::groups::Beginning;
use crate::state_machine::generations::GroupId;
use crate::type_config::Member;

const GROUP: GroupId = GroupId(1);

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_goes_away_and_another_one_comes_back() {
    let net = Net::default();
    let (mut peers, mut groups) = three(&net).await;
    led_by_first(&groups).await;
    let leader = groups[0].clone();
    let mut led = Led::of(leader.clone()).await;
    led.put("a", "0").await;
    peers.push(Peer::start(&net, 4));
    let mut moving = groups.pop().unwrap();
    for (round, (from, to)) in [(2, 3), (3, 2), (2, 3)].into_iter().enumerate() {
        let old = moving.replica_id();
        let new = ReplicaId(100 + round as u64);
        let next = peers[to].replica(1, new, Beginning::Joining).await;
        leader.add_learner(new, member(peers[to].node)).await.unwrap();
        everywhere(std::slice::from_ref(&next), &rows(&leader).await).await;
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
        assert_eq!(peers[from].records.taken().unwrap(), []);
        led.put("a", &(round + 1).to_string()).await;
        everywhere(&[leader.clone(), groups[1].clone(), moving.clone()], &format!("a={}", round + 1)).await;
    }
    // A crash in between leaves nothing to do, or all of it.
    peers[2].groups.retire(GROUP, &peers[2].records).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_runs_elsewhere_now_is_known_as_such() {
    let net = Net::default();
    let (_peers, groups) = three(&net).await;
    led_by_first(&groups).await;
    Led::of(groups[0].clone()).await;
    let before = groups[0].members();
    for (replica, member) in before.all.clone() {
        let moved = Member { zone: "attic".to_owned(), ..member };
        groups[0].add_learner(replica, moved.clone()).await.unwrap();
        let now = groups[0].members();
        assert_eq!((now.all.get(&replica), &now.voters), (Some(&moved), &before.voters));
    }
}

/// Long enough for several elections.
const QUIET: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread")]
async fn whoever_has_gone_never_votes_again_though_its_node_was_killed_and_has_another_replica() {
    let net = Net::default();
    let (mut peers, mut groups) = three(&net).await;
    led_by_first(&groups).await;
    let leader = groups[0].clone();
    Led::of(leader.clone()).await.put("a", "1").await;
    everywhere(&groups, "a=1").await;
    peers.push(Peer::start(&net, 4));
    // The second voter hears of no move: whom it asks for votes later are those of the beginning.
    net.isolate(2);
    let mut moving = groups.pop().unwrap();
    let mut gone = BTreeSet::new();
    for (round, (from, to)) in [(2, 3), (3, 2)].repeat(3).into_iter().enumerate() {
        let old = moving.replica_id();
        let new = ReplicaId(100 + round as u64);
        let next = peers[to].replica(1, new, Beginning::Joining).await;
        leader.add_learner(new, member(peers[to].node)).await.unwrap();
        everywhere(std::slice::from_ref(&next), "a=1").await;
        leader.change_voters(BTreeSet::from([leader.replica_id(), groups[1].replica_id(), new])).await.unwrap();
        // Killed before it is let go of, and back with all that it knew.
        drop(moving);
        let killed = peers.remove(from).restart().await;
        drop(killed.replica(1, old, Beginning::Joining).await);
        leader.remove_learner(old).await.unwrap();
        killed.groups.retire(GROUP, &killed.records).await.unwrap();
        peers.insert(from, killed);
        gone.insert(old);
        moving = next;
    }

    *net.elections.lock().unwrap() = Elections::default();
    peers[2].groups.allow_leading(false);
    net.isolate(1);
    net.connect(2, 3);
    let voters = [groups[1].clone(), moving.clone()];
    let elected = tokio::time::timeout(QUIET, leader_of(&voters)).await;
    assert!(elected.is_err(), "a node leads that missed all moves");
    {
        let elections = net.elections.lock().unwrap();
        assert!(elections.asked.intersection(&gone).next().is_some(), "who has gone was asked: {elections:?}");
        assert!(elections.granted.is_disjoint(&gone), "{gone:?} have gone: {elections:?}");
    }
    peers[2].groups.allow_leading(true);
    assert_eq!(tokio::time::timeout(WAIT, leader_of(&voters)).await.unwrap(), 1);
    Led::of(moving.clone()).await.put("b", "2").await;
    net.heal();
    everywhere(&[leader, groups[1].clone(), moving], "a=1 b=2").await;
}
