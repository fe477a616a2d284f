//! Tests of `AttemptTracker`. A delivery attempt of a send (an outbound message) begins, ends with an outcome, is
//! reported to the customer, and is removed once that report is applied. Outcomes are plain strings here.

use baton_model::send::Category;

use super::*;

const SEND: SendId = SendId(1);
const QUEUE: QueueId = QueueId::Unnamed;

#[test]
fn a_send_has_one_attempt_until_its_outcome_is_applied() {
    let mut attempts = AttemptTracker::default();
    assert!(attempts.begin(SEND, QUEUE) && !attempts.begin(SEND, QUEUE));
    attempts.end(SEND, "accepted");
    assert!(!attempts.begin(SEND, QUEUE));
    assert_eq!(
        (attempts.begin_report(SEND), attempts.begin_report(SEND)),
        (Some("accepted"), None),
        "only one report is in flight at a time"
    );
    assert!(!attempts.begin(SEND, QUEUE));
    attempts.report_failed(SEND, |outcome| *outcome = "accepted, second report");
    assert_eq!(attempts.unreported().collect::<Vec<_>>(), [(SEND, &"accepted, second report")]);
    assert_eq!(attempts.begin_report(SEND), Some("accepted, second report"));
    assert_eq!((attempts.report_applied(SEND), attempts.report_applied(SEND)), (Some("accepted, second report"), None));
    assert!(attempts.is_empty() && attempts.begin(SEND, QUEUE));
}

#[test]
fn only_an_attempt_in_flight_can_be_cancelled() {
    let mut attempts = AttemptTracker::default();
    assert!(attempts.begin(SEND, QUEUE));
    attempts.cancel(SEND);
    assert!(!attempts.contains(SEND) && attempts.begin(SEND, QUEUE));
    attempts.end(SEND, "accepted");
    attempts.cancel(SEND);
    assert!(attempts.contains(SEND), "a provider's response is kept");
    assert_eq!(attempts.report_applied(SEND), None, "no report has begun");
}

#[test]
fn an_attempt_counts_towards_its_queue_until_its_outcome_is_applied() {
    let mut attempts = AttemptTracker::default();
    let email = QueueId::Named(Category::Service, "email".parse().unwrap());
    assert!(attempts.begin(SEND, email.clone()) && attempts.begin(SendId(2), QUEUE));
    let counts = |attempts: &AttemptTracker<_>| (attempts.count(&email), attempts.count_except_unreported(&email));
    assert_eq!(counts(&attempts), (1, 1));
    attempts.end(SEND, "accepted");
    assert_eq!(counts(&attempts), (1, 0));
    attempts.begin_report(SEND);
    assert_eq!(counts(&attempts), (1, 1));
    attempts.report_applied(SEND);
    assert_eq!((counts(&attempts), attempts.count(&QUEUE)), ((0, 0), 1));
}
