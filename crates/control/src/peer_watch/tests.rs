//! Nodes that answer and do not.

use std::sync::atomic::{AtomicU64, Ordering};

use super::*;

/// Goes on by hand, in seconds.
#[derive(Default)]
struct Hand(AtomicU64);

impl Clock for Hand {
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
fn a_node_is_away_since_its_first_missed_answer_and_told_of_once() {
    let clock = Arc::new(Hand::default());
    let watch = PeerWatch::new(Arc::clone(&clock) as _);
    let ahead = SignedDuration::from_millis(20);
    assert_eq!(watch.of(NodeId(2)), None, "nobody has asked");
    watch.answered(NodeId(2), Some(ahead), false);
    watch.answered(NodeId(2), None, false);
    assert_eq!(
        watch.of(NodeId(2)),
        Some(Peer { clock_offset: Some(ahead), ..Peer::default() }),
        "one slow answer says nothing"
    );
    for (second, is_told) in [(10, false), (12, false), (13, true), (60, true)] {
        clock.0.store(second, Ordering::Relaxed);
        watch.missed(NodeId(2), &"refused");
        let peer = watch.of(NodeId(2)).unwrap();
        let away = peer.away.unwrap();
        assert_eq!((away.since.as_second(), away.is_told, peer.clock_offset), (10, is_told, None), "after {second} s");
    }
    watch.answered(NodeId(2), Some(ahead), false);
    assert_eq!(watch.of(NodeId(2)).unwrap().away, None);
}

/// What a node knows after it has asked nodes 2, 3 … each second: `+` answers, `!` answers that it cannot connect, `-` is silent.
fn after(rounds: &[&str]) -> Arc<PeerWatch> {
    let clock = Arc::new(Hand::default());
    let watch = PeerWatch::new(Arc::clone(&clock) as _);
    for round in rounds {
        clock.0.fetch_add(1, Ordering::Relaxed);
        for (node, answer) in (2..).map(NodeId).zip(round.chars()) {
            match answer {
                '-' => watch.missed(node, &"refused"),
                _ => watch.answered(node, None, answer == '!'),
            }
        }
    }
    watch
}

#[test]
fn a_node_is_unreachable_when_others_keep_saying_so() {
    for (rounds, expected, why) in [
        (&["!!", "!!"][..], &[][..], "it may just have started"),
        (&["!!", "!!", "!!"], &[2, 3], "no node connects"),
        (&["!!", "++", "!!", "!!"], &[], "they did in between"),
        (&["!!", "!!", "!!", "++"], &[], "they do again"),
        (&["!+", "!+", "!+"], &[2], "every node connects to the others"),
        (&["!-", "!-", "!-"], &[], "the others may be no better"),
        (&["!!!-", "!!!-", "!!!-"], &[2, 3, 4], "most cannot connect"),
    ] {
        let nodes: Vec<u64> = after(rounds).unreachable_from().iter().map(|node| node.0).collect();
        assert_eq!(nodes, expected, "{why}");
    }
}

#[test]
fn a_minority_does_not_make_a_node_unreachable_for_most() {
    for (round, expected) in [("!++", false), ("!+", false), ("!!++", false), ("!!", true), ("!!-", true)] {
        assert_eq!(after(&[round; 3]).is_unreachable_for_most(), expected, "{round}");
    }
}

#[test]
fn a_node_that_reaches_no_majority_blames_no_other() {
    for (round, expected) in [("-+", true), ("++", false), ("--", false), ("-", false), ("--+", false), ("--++", true)]
    {
        assert_eq!(after(&[round]).cannot_reach(NodeId(2)), expected, "{round}");
    }
}
