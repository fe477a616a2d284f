//! Tests the verdicts that all nodes of a cluster reach under a fault. A string has one letter for each node or second:
//! `.` is fit, `r` recovering, `d` degraded, `U` unfit and `X` excluded.

use super::*;

fn letter(fitness: Fitness) -> char {
    ['.', 'r', 'd', 'X', 'U'][fitness as usize]
}

/// Judges nodes 1 to `count`. `link` gives the round trip of connections from one node to another in milliseconds, or
/// `None` if they fail. `damage` changes a node's other measurements.
fn judge(count: u64, link: fn(u64, u64) -> Option<u64>, damage: impl Fn(u64, &mut NodeCondition)) -> String {
    let others = |node: u64| (1..=count).filter(move |other| *other != node);
    let condition = |node| {
        let both_ways = |other| Some((NodeId(other), Duration::from_millis(link(other, node).and(link(node, other))?)));
        let links = others(node).filter_map(both_ways).collect();
        let mut condition = NodeCondition { links, is_confirmed: true, ..NodeCondition::default() };
        damage(node, &mut condition);
        condition
    };
    let is_one_way = |from, to| link(from, to).is_some() && link(to, from).is_none();
    let evidence = |node| FitnessEvidence {
        exclusions: Vec::new(),
        own: condition(node),
        peers: others(node).filter(|other| link(node, *other).is_some()).map(&condition).collect(),
        members: others(node).map(NodeId).collect(),
        inbound_failures: others(node).filter(|other| is_one_way(node, *other)).map(NodeId).collect(),
        outbound_failures: others(node).filter(|other| is_one_way(*other, node)).map(NodeId).collect(),
        round_trip_max: Duration::from_millis(100),
    };
    (1..=count).map(|node| letter(assess(&evidence(node)).fitness())).collect()
}

#[test]
fn a_node_yields_only_to_one_with_better_links() {
    let check = |fault: &str, link, expected: &[&str]| {
        for expected in expected {
            assert_eq!(judge(expected.len() as u64, link, |_, _| {}), *expected, "{fault}");
        }
    };
    check("none", |_, _| Some(1), &[".", "...", "....."]);
    check("node 1 is dead", |from, to| (from.min(to) > 1).then_some(1), &["..", "...", "....."]);
    check("1 and 2 are separated", |from, to| (from + to != 3).then_some(1), &["dd.", "dd..."]);
    check("1 cannot connect to 2", |from, to| ((from, to) != (1, 2)).then_some(1), &["dd.", "dd..."]);
    check("1 cannot connect", |from, _| (from != 1).then_some(1), &["U..", "U...."]);
    check("1 is behind a firewall", |_, to| (to != 1).then_some(1), &["U..", "U...."]);
    check("connections fail in a cycle", |from, to| (to != from % 3 + 1).then_some(1), &["..."]);
    check("1 is slow", |from, to| Some(if from.min(to) == 1 { 160 } else { 1 }), &["..", "U..", "U...."]);
    check("1 is far but fast enough", |from, to| Some(if from.min(to) == 1 { 90 } else { 1 }), &["..."]);
    check("one link is slow", |from, to| Some(if from + to == 3 { 160 } else { 1 }), &["dd.", "dd..."]);
    check("all are near the limit", |from, to| Some(85 + 4 * (from + to)), &["...", "....."]);
    check("all are slow, and one link is broken", |from, to| (from + to != 3).then_some(200), &["dd."]);
}

#[test]
fn a_local_fault_makes_only_a_minority_unfit() {
    let faults: [fn(&mut NodeCondition); 3] = [
        |condition| condition.sync = Duration::from_secs(2),
        |condition| condition.failure = Some("too many open files".to_owned()),
        |condition| condition.is_confirmed = false,
    ];
    for fault in faults {
        for (faulty, expected) in [(1, "."), (1, "d."), (1, "U.."), (2, "dd."), (3, "..."), (2, "UU...")] {
            let damage = |node, condition: &mut NodeCondition| {
                if node <= faulty {
                    fault(condition);
                }
            };
            assert_eq!(judge(expected.len() as u64, |_, _| Some(1), damage), expected);
        }
    }
}

#[test]
fn an_exclusion_applies_at_once_even_to_a_single_node() {
    for (exclusion, may_stand) in [(Exclusion::Clock, false), (Exclusion::Restricted, true)] {
        let verdict = assess(&FitnessEvidence { exclusions: vec![exclusion], ..FitnessEvidence::default() });
        let verdict = FitnessHistory::default().settle(verdict, Duration::ZERO);
        assert_eq!((verdict.fitness(), verdict.may_stand()), (Fitness::Excluded, may_stand));
    }
}

#[test]
fn an_impairment_must_last_and_each_relapse_doubles_the_quiet_period() {
    let mut history = FitnessHistory::default();
    let mut settle = |start: u64, moments: &str| -> String {
        let settled = |(second, moment)| {
            let mut verdict = FitnessVerdict::default();
            if moment == 'U' {
                verdict.rank = Fitness::Unfit;
                verdict.impairment = Some(Impairment::Unconfirmed);
            }
            letter(history.settle(verdict, Duration::from_secs(second)).fitness())
        };
        (start..).zip(moments.chars()).map(settled).collect()
    };
    assert_eq!(settle(0, "UUUU.UUUU."), "..........");
    assert_eq!(settle(10, "UUUUUU.........."), "....UUrrrrrrrrr.");
    assert_eq!(settle(30, "UUUUU...................."), "....Urrrrrrrrrrrrrrrrrrr.");
    assert_eq!(settle(700, "UUUUU.........."), "....Urrrrrrrrr.");
}

#[test]
fn a_successor_needs_a_majority_of_linked_voters_that_sync_in_time() {
    for (links, sync_ms, expected) in [
        (&[2, 3][..], [1, 600, 1], true),
        (&[2, 3], [1, 600, 600], false),
        (&[2, 3], [600, 1, 1], false),
        (&[2], [1, 1, 600], true),
        (&[2], [1, 600, 1], false),
    ] {
        let condition = |millis| NodeCondition {
            sync: Duration::from_millis(millis),
            links: links.iter().map(|node| (NodeId(*node), Duration::ZERO)).collect(),
            ..NodeCondition::default()
        };
        let voters = (1..).map(NodeId).zip(sync_ms.map(condition).map(Some)).collect();
        assert_eq!(is_electable(NodeId(1), &voters, Duration::from_millis(200)), expected, "{links:?}, {sync_ms:?}");
    }
}

#[test]
fn a_provider_impairs_a_node_only_if_it_works_on_another_at_the_same_time() {
    let run = |is_failing, first, last| {
        let [first, last] = [first, last].map(|second| Timestamp::from_second(second).unwrap());
        ProviderRun { is_failing, first, last }
    };
    // Node 1 fails at `relay` from second 100 to 120. The row is the run of the other nodes.
    for (provider, theirs, expected, why) in [
        ("relay", run(false, 0, 120), "d..", "it works on the others"),
        ("relay", run(false, 0, 90), "d..", "it did so just before"),
        ("relay", run(false, 0, 89), "...", "their successes are too old"),
        ("relay", run(false, 121, 130), "...", "the provider itself may have recovered"),
        ("relay", run(true, 100, 120), "...", "it fails everywhere"),
        ("sms", run(false, 0, 120), "...", "no other node has used it"),
    ] {
        let damage = |node, condition: &mut NodeCondition| {
            let (provider, run) = if node == 1 { ("relay", run(true, 100, 120)) } else { (provider, theirs) };
            condition.providers.insert(provider.to_owned(), run);
        };
        assert_eq!(judge(3, |_, _| Some(1), damage), expected, "{why}");
    }
}
