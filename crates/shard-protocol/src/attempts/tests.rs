//! An attempt from its beginning to the moment when its end is applied.

use baton_model::send::Category;

use super::*;

const SEND: SendId = SendId(1);
const QUEUE: QueueId = QueueId::Unnamed;

#[test]
fn a_send_has_one_attempt_until_its_end_is_applied() {
    let mut attempts = Attempts::default();
    assert!(attempts.begin(SEND, QUEUE) && !attempts.begin(SEND, QUEUE));
    attempts.end(SEND, "accepted");
    assert!(!attempts.begin(SEND, QUEUE));
    assert_eq!((attempts.tell(SEND), attempts.tell(SEND)), (Some("accepted"), None), "it is told once at a time");
    assert!(!attempts.begin(SEND, QUEUE));
    attempts.not_taken(SEND, |how| *how = "accepted, told twice");
    assert_eq!(attempts.untold().collect::<Vec<_>>(), [(SEND, &"accepted, told twice")]);
    assert_eq!(attempts.tell(SEND), Some("accepted, told twice"));
    assert_eq!((attempts.applied(SEND), attempts.applied(SEND)), (Some("accepted, told twice"), None));
    assert!(attempts.is_empty() && attempts.begin(SEND, QUEUE));
}

#[test]
fn only_what_has_not_ended_can_be_given_up() {
    let mut attempts = Attempts::default();
    assert!(attempts.begin(SEND, QUEUE));
    attempts.give_up(SEND);
    assert!(!attempts.has(SEND) && attempts.begin(SEND, QUEUE));
    attempts.end(SEND, "accepted");
    attempts.give_up(SEND);
    assert!(attempts.has(SEND), "what a provider said is not forgotten");
    assert_eq!(attempts.applied(SEND), None, "nobody was told yet");
}

#[test]
fn an_attempt_counts_for_its_queue_until_its_end_is_applied() {
    let mut attempts = Attempts::default();
    let mail = QueueId::Named(Category::Service, "email".parse().unwrap());
    assert!(attempts.begin(SEND, mail.clone()) && attempts.begin(SendId(2), QUEUE));
    let counts = |attempts: &Attempts<_>| (attempts.count(&mail), attempts.count_without_untold(&mail));
    assert_eq!(counts(&attempts), (1, 1));
    attempts.end(SEND, "accepted");
    assert_eq!(counts(&attempts), (1, 0));
    attempts.tell(SEND);
    assert_eq!(counts(&attempts), (1, 1));
    attempts.applied(SEND);
    assert_eq!((counts(&attempts), attempts.count(&QUEUE)), ((0, 0), 1));
}
