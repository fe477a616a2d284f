//! Example tests of each rule of `IngestPlanner`. `properties` checks its guarantees against a simulated cluster.

mod flaky_cluster;
mod properties;

use super::*;

const SECOND: Duration = Duration::from_secs(1);

fn limits() -> IngestLimits {
    IngestLimits { give_up_at: 30 * SECOND, call_wait_max: 10 * SECOND, calls_in_flight_max: 8 }
}

fn planner_for(customers: &str) -> IngestPlanner {
    IngestPlanner::new(customers.split(' ').map(|customer| (customer, 100)), limits())
}

fn node(name: &str) -> Address {
    Address::parse(name).unwrap()
}

/// Customers whose names begin with the same letter have the same node.
fn by_letter(customer: &str) -> Address {
    node(&customer[..1])
}

/// Builds a response with one letter per event result: accepted, duplicate, rejected, retry or unknown.
fn response(letters: &str) -> IngestCallOutcome {
    let result = |letter| match letter {
        'a' => Answered::Accepted(pb::Accepted::default()),
        'd' => Answered::Duplicate(pb::Duplicate::default()),
        'x' => Answered::Rejected(pb::Rejected::default()),
        'r' => Answered::Retry(pb::Retry { reason: "no_leader".to_owned(), after: None }),
        'u' => Answered::Unknown(pb::Unknown {}),
        other => panic!("{other}"),
    };
    IngestCallOutcome::Responded(
        letters.chars().map(|letter| pb::EventResult { result: Some(result(letter)) }).collect(),
    )
}

fn describe(answer: &Answer) -> String {
    match answer {
        Answer::Accepted(_) => "accepted".to_owned(),
        Answer::Duplicate => "duplicate".to_owned(),
        Answer::Rejected(rejected) => format!("rejected {}", rejected.reason).trim_end().to_owned(),
        Answer::Unanswered(reason) => format!("unanswered {reason}"),
        Answer::Refused(status) => format!("refused {}", status.message()),
    }
}

fn sent(calls: &[PlannedCall]) -> Vec<(&str, Vec<usize>)> {
    calls.iter().map(|call| (&call.to.as_str()["http://".len()..], call.events.clone())).collect()
}

/// Responds to one call of all events with `letters`, then asserts which events are resent and which answers are known.
fn check(customers: &str, letters: &str, resent: &[usize], expected: &[&str]) {
    let mut planner = planner_for(customers);
    let calls = planner.plan(Duration::ZERO, |_| node("a"));
    assert_eq!(calls.len(), 1, "{customers}");
    planner.complete_call(calls[0].id, response(letters), Duration::ZERO, 0);
    assert_eq!(planner.plan(Duration::ZERO, |_| node("a")), [], "{customers}: after a pause, not at once");
    let later = planner.next_plan(Duration::ZERO);
    let calls = planner.plan(later, |_| node("a"));
    assert_eq!(calls.iter().flat_map(|call| call.events.clone()).collect::<Vec<_>>(), resent, "{customers}: {letters}");
    let answers: Vec<String> =
        planner.answers.iter().map(|answer| answer.as_ref().map_or_else(|| "open".to_owned(), describe)).collect();
    assert_eq!(answers, expected, "{customers}: {letters}");
}

#[test]
fn only_events_without_a_final_result_are_resent() {
    check("a b c d e", "ardux", &[1, 3], &["accepted", "open", "duplicate", "open", "rejected"]);
    check("a a b a", "arar", &[1, 3], &["accepted", "open", "accepted", "open"]);
}

#[test]
fn overtaken_events_are_never_resent() {
    check("a a b", "rar", &[2], &["unanswered overtaken", "accepted", "open"]);
    check("a a a", "uau", &[2], &["unanswered overtaken", "accepted", "open"]);
    // A duplicate was accepted earlier, so it does not overtake anything now.
    check("a a", "rd", &[0], &["open", "duplicate"]);
}

#[test]
fn each_event_goes_to_the_node_of_its_customer() {
    let mut planner = planner_for("a1 b1 a2 c1 b2 a1");
    let calls = planner.plan(Duration::ZERO, by_letter);
    assert_eq!(sent(&calls), [("a", vec![0, 2, 5]), ("b", vec![1, 4]), ("c", vec![3])]);
}

#[test]
fn a_node_that_hangs_does_not_hold_the_others_back() {
    let events = (0..20_000).map(|event| (if event % 2 == 0 { "a" } else { "b" }, event));
    let names: Vec<String> = events.map(|(node, event)| format!("{node}{event}")).collect();
    let mut planner = IngestPlanner::new(names.iter().map(|name| (name.as_str(), 100)), limits());
    let calls = planner.plan(Duration::ZERO, by_letter);
    assert_eq!(calls.len(), 8);
    for call in calls.iter().filter(|call| call.to == node("b")) {
        assert_eq!(call.events.len(), 1_000);
        planner.complete_call(call.id, response(&"a".repeat(1_000)), SECOND, 0);
    }
    let calls = planner.plan(SECOND, by_letter);
    assert!(!calls.is_empty() && calls.iter().all(|call| call.to == node("b")), "{:?}", sent(&calls));
}

#[test]
fn an_event_larger_than_a_request_is_rejected_alone() {
    let mut planner = IngestPlanner::new([("a", REQUEST_BYTES_MAX + 1), ("a", REQUEST_BYTES_MAX), ("a", 1)], limits());
    let calls = planner.plan(Duration::ZERO, by_letter);
    assert_eq!(sent(&calls), [("a", vec![1])]);
    planner.complete_call(calls[0].id, response("a"), Duration::ZERO, 0);
    assert_eq!(sent(&planner.plan(Duration::ZERO, by_letter)), [("a", vec![2])], "what only had no room need not wait");
    assert_eq!(describe(planner.answers[0].as_ref().unwrap()), "rejected too_large");
}

#[test]
fn gives_up_if_the_backoff_passes_the_deadline() {
    let mut planner = planner_for("a b");
    let calls = planner.plan(Duration::ZERO, by_letter);
    let failed = || IngestCallOutcome::Failed { reason: "waiting for nodes 1/3".to_owned(), after: 30 * SECOND };
    planner.complete_call(calls[0].id, failed(), Duration::ZERO, 0);
    planner.complete_call(calls[1].id, response("a"), Duration::ZERO, 0);
    assert!(planner.is_done());
    let answers: Vec<String> = planner.into_answers().iter().map(describe).collect();
    assert_eq!(answers, ["unanswered waiting for nodes 1/3", "accepted"]);
}

#[test]
fn invalid_request_is_reported_and_not_retried() {
    let mut planner = planner_for("a a b");
    let calls = planner.plan(Duration::ZERO, by_letter);
    planner.complete_call(
        calls[0].id,
        IngestCallOutcome::Refused(Status::unauthenticated("no key")),
        Duration::ZERO,
        0,
    );
    planner.complete_call(calls[1].id, response("aa"), Duration::ZERO, 0);
    let answers: Vec<String> = planner.into_answers().iter().map(describe).collect();
    let [first, second, third] = answers.as_slice() else { panic!("{answers:?}") };
    assert_eq!([first.as_str(), second], ["refused no key"; 2]);
    assert_eq!(third, "refused the node returned 2 results for 1 event");
}
