//! Tests how `PeerWatch` derives reachability, in both directions, from the results of polling peers.

use std::sync::atomic::{AtomicU64, Ordering};

use baton_model::ids::ReplicaId;
use baton_storage::records::NodeRecord;

use super::*;

/// A clock that the test sets, in seconds.
#[derive(Default)]
struct ManualClock(AtomicU64);

impl Clock for ManualClock {
    fn now(&self) -> Timestamp {
        self.wall_now()
    }

    fn wall_now(&self) -> Timestamp {
        Timestamp::from_second(self.0.load(Ordering::Relaxed).try_into().unwrap()).unwrap()
    }

    fn machine_now(&self) -> MachineTime {
        MachineTime(Duration::from_secs(self.0.load(Ordering::Relaxed)))
    }

    fn until(&self, _instant: Timestamp) -> Option<Duration> {
        None
    }
}

#[test]
fn outage_starts_at_the_first_failed_poll_and_is_logged_after_a_delay() {
    let clock = Arc::new(ManualClock::default());
    let watch = PeerWatch::new(Arc::clone(&clock) as _);
    let ahead = SignedDuration::from_millis(20);
    assert_eq!(watch.get(NodeId(2)), None, "the peer has not been polled yet");
    watch.record_clock_offset(NodeId(2), ahead);
    for millis in [1, 7, 5, 90] {
        watch.record_response(NodeId(2), Duration::from_millis(millis), false);
    }
    let peer = watch.get(NodeId(2)).unwrap();
    assert_eq!((peer.clock_offset, peer.round_trip()), (Some(ahead), Some(Duration::from_millis(5))));
    for (second, is_logged) in [(10, false), (12, false), (13, true), (60, true)] {
        clock.0.store(second, Ordering::Relaxed);
        watch.record_failure(NodeId(2), &"refused");
        let peer = watch.get(NodeId(2)).unwrap();
        let outage = peer.outage.unwrap();
        assert_eq!(
            (outage.since.as_second(), outage.is_logged, peer.clock_offset),
            (10, is_logged, None),
            "after {second} s"
        );
    }
    watch.record_response(NodeId(2), Duration::ZERO, false);
    assert_eq!(watch.get(NodeId(2)).unwrap().outage, None);
}

/// Returns node 1's watch after one round of polls per second. A round has one character for each of nodes 2, 3, …: `+`
/// responds, `!` responds that it cannot connect to node 1, `-` does not respond, and `<` only calls.
fn watch_after(rounds: &[&str]) -> Arc<PeerWatch> {
    let clock = Arc::new(ManualClock::default());
    let watch = PeerWatch::new(Arc::clone(&clock) as _);
    for round in rounds {
        clock.0.fetch_add(1, Ordering::Relaxed);
        for (node, response) in (2..).map(NodeId).zip(round.chars()) {
            match response {
                '<' => {
                    watch.record_call(node);
                    watch.record_failure(node, &"refused");
                }
                '-' => watch.record_failure(node, &"refused"),
                _ => watch.record_response(node, Duration::ZERO, response == '!'),
            }
        }
    }
    watch
}

#[test]
fn each_direction_of_a_link_is_judged_separately() {
    let evidence = watch_after(&["+!<<!", "+!<-+"]).evidence();
    assert_eq!(evidence.members.len(), 5);
    assert_eq!(evidence.own.links.into_keys().collect::<Vec<_>>(), [NodeId(2), NodeId(6)]);
    assert_eq!(evidence.inbound_failures, [NodeId(3)].into());
    assert_eq!(evidence.outbound_failures, [NodeId(4)].into(), "node 5 has not called since it stopped responding");
}

#[test]
fn a_node_that_reaches_no_majority_blames_no_other() {
    for (round, expected) in [("-+", true), ("++", false), ("--", false), ("-", false), ("--+", false), ("--++", true)]
    {
        assert_eq!(watch_after(&[round]).cannot_reach(NodeId(2)), expected, "{round}");
    }
}

#[test]
fn a_peer_that_is_down_for_all_others_does_not_count_against_this_node() {
    for (linked, expected) in [(None, true), (Some(NodeId(3)), false)] {
        let watch = watch_after(&["--+"]);
        let mut status = NodeStatus::default();
        status.condition.links.extend(linked.map(|node| (node, Duration::ZERO)));
        watch.set_status(NodeId(4), Some(status));
        assert_eq!(watch.cannot_reach(NodeId(2)), expected, "node 4 reaches {linked:?}");
    }
}

#[test]
fn dead_nodes_without_a_replica_or_a_vote_do_not_count_against_this_one() {
    let record = |number| NodeRecord {
        node: NodeId(number),
        system_replica: ReplicaId(number),
        nonce: String::new(),
        peer_address: format!("node-{number}:7401"),
        grpc_address: format!("node-{number}:7400"),
        zone: String::new(),
        capacity: 1,
        joined_at: Timestamp::UNIX_EPOCH,
    };
    let topology =
        Topology { nodes: (1..=6).map(|node| (NodeId(node), record(node))).collect(), ..Topology::default() };
    // Nodes 1 to 3 are active.
    for (round, members, blames_node_2) in [("-+---", 2, true), ("-++--", 3, true), ("-+<--", 3, false)] {
        let watch = watch_after(&[round]);
        watch.follow_members(&topology, &(1..=3).map(NodeId).collect());
        assert_eq!(
            (watch.evidence().members.len(), watch.cannot_reach(NodeId(2))),
            (members, blames_node_2),
            "{round}"
        );
    }
}
