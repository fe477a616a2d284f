//! Tests how `PeerWatch` derives reachability, in both directions, from the results of polling peers.

use std::sync::atomic::{AtomicU64, Ordering};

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
    watch.record_response(NodeId(2), Some(ahead), false);
    watch.record_response(NodeId(2), None, false);
    assert_eq!(
        watch.get(NodeId(2)),
        Some(PeerHealth { clock_offset: Some(ahead), ..PeerHealth::default() }),
        "a response without a measurement keeps the last offset"
    );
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
    watch.record_response(NodeId(2), Some(ahead), false);
    assert_eq!(watch.get(NodeId(2)).unwrap().outage, None);
}

/// Returns node 1's watch after one round of polls per second. A round has one character for each of nodes 2, 3, …: `+`
/// responds, `!` responds that it cannot connect to node 1, and `-` does not respond.
fn watch_after(rounds: &[&str]) -> Arc<PeerWatch> {
    let clock = Arc::new(ManualClock::default());
    let watch = PeerWatch::new(Arc::clone(&clock) as _);
    for round in rounds {
        clock.0.fetch_add(1, Ordering::Relaxed);
        for (node, response) in (2..).map(NodeId).zip(round.chars()) {
            match response {
                '-' => watch.record_failure(node, &"refused"),
                _ => watch.record_response(node, None, response == '!'),
            }
        }
    }
    watch
}

#[test]
fn node_is_unreachable_when_peers_keep_reporting_it() {
    for (rounds, expected, why) in [
        (&["!!", "!!"][..], &[][..], "node 1 may only just have started"),
        (&["!!", "!!", "!!"], &[2, 3], "no peer can connect to node 1"),
        (&["!!", "++", "!!", "!!"], &[], "a successful connection restarts the delay"),
        (&["!!", "!!", "!!", "++"], &[], "the peers can connect again"),
        (&["!+", "!+", "!+"], &[2], "one report counts if all peers respond"),
        (&["!-", "!-", "!-"], &[], "a minority's report is ignored while a peer is down"),
        (&["!!!-", "!!!-", "!!!-"], &[2, 3, 4], "a majority's reports count even while a peer is down"),
    ] {
        let nodes: Vec<u64> = watch_after(rounds).unreachable_from().iter().map(|node| node.0).collect();
        assert_eq!(nodes, expected, "{why}");
    }
}

#[test]
fn a_minority_does_not_make_a_node_unreachable_for_most() {
    for (round, expected) in [("!++", false), ("!+", false), ("!!++", false), ("!!", true), ("!!-", true)] {
        assert_eq!(watch_after(&[round; 3]).is_unreachable_for_most(), expected, "{round}");
    }
}

#[test]
fn a_node_that_reaches_no_majority_blames_no_other() {
    for (round, expected) in [("-+", true), ("++", false), ("--", false), ("-", false), ("--+", false), ("--++", true)]
    {
        assert_eq!(watch_after(&[round]).cannot_reach(NodeId(2)), expected, "{round}");
    }
}
