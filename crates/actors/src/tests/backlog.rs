//! Tests that a shard stores the events of a *parked* customer if their sender cannot retry, and decides them after a
//! resume or a publish. A customer is parked (suspended) after three failed decisions.
//!
//! `damaged_fixture` runs one shard with a journey that panics, and `park` triggers that panic three times.

use std::ops::Range;

use baton_customer::HistoryInput;
use baton_model::ids::DefinitionsVersion;
use baton_ports::events::{EventOutcome, ParkedEventPolicy};
use baton_storage::records;
use jiff::Timestamp;

use super::fixture::{DOCUMENTS, Fixture, named_event};
use super::parking::{damaged_fixture, damaged_fixture_with, park, resume, trigger_panic};

/// Sends `Seen` events with `numbers` as their ids, to be stored if the customer is parked.
fn ingest_or_store(fixture: &Fixture, customer: &str, numbers: Range<usize>) -> Vec<EventOutcome> {
    let events = numbers.map(|number| named_event(customer, &number.to_string(), "Seen")).collect();
    fixture.wait(fixture.shard.ingest(events, ParkedEventPolicy::Store))
}

fn are_accepted(results: &[EventOutcome]) -> bool {
    results.iter().all(|result| matches!(result, EventOutcome::Accepted(_)))
}

/// Returns the id and time of each numbered event in the customer's history, oldest first.
fn decided_events(fixture: &Fixture, customer: &str) -> Vec<(usize, Timestamp)> {
    let inputs = records::inputs(&fixture.replica.rows(), &customer.parse().unwrap(), u64::MAX, usize::MAX).unwrap();
    let events = inputs.into_iter().rev().filter_map(|row| match row.input {
        HistoryInput::Event { event, .. } => Some((event.message_id.as_str().parse().ok()?, event.occurred_at)),
        _ => None,
    });
    events.collect()
}

fn until_released(fixture: &Fixture) {
    fixture.until("no event waits", || records::backlogs(&fixture.replica.rows()).unwrap().is_empty());
}

#[test]
fn stored_events_survive_a_leader_change_and_are_decided_once_in_order() {
    let fixture = damaged_fixture();
    park(&fixture, "ana");
    assert!(
        are_accepted(&ingest_or_store(&fixture, "ana", 0..50)) && are_accepted(&ingest_or_store(&fixture, "bob", 0..1))
    );
    fixture.change_leader();
    assert!(are_accepted(&ingest_or_store(&fixture, "ana", 40..100)));
    assert_eq!((decided_events(&fixture, "ana").len(), decided_events(&fixture, "bob").len()), (0, 1));
    assert!(
        matches!(trigger_panic(&fixture, "ana", "r4"), EventOutcome::Retry { .. }),
        "an event that can be retried must not overtake stored events"
    );

    resume(&fixture, "ana").unwrap();
    assert!(are_accepted(&ingest_or_store(&fixture, "ana", 100..120)));
    until_released(&fixture);
    assert!(decided_events(&fixture, "ana").into_iter().map(|(number, _)| number).eq(0..120));
}

#[test]
fn a_publish_releases_stored_events_with_their_arrival_time() {
    let fixture = damaged_fixture();
    park(&fixture, "ana");
    fixture.clock.step_to("2024-01-08T10:00:00Z");
    assert!(are_accepted(&ingest_or_store(&fixture, "ana", 0..1)));
    fixture.clock.step_to("2024-01-08T15:00:00Z");
    fixture.publish(DOCUMENTS, DefinitionsVersion(3));
    until_released(&fixture);
    assert_eq!(decided_events(&fixture, "ana"), [(0, "2024-01-08T10:00:00Z".parse().unwrap())]);
}

#[test]
fn stored_events_are_decided_before_later_timers() {
    let leaving = DOCUMENTS.replace("steps:", "exit: [{event: Seen, reason: seen}]\nsteps:");
    let fixture = damaged_fixture_with(&leaving);
    for customer in ["early", "late"] {
        fixture.ingest(&[(customer, "m1")]);
        fixture.until_settled();
        park(&fixture, customer);
    }
    assert!(are_accepted(&ingest_or_store(&fixture, "early", 0..1)));
    fixture.clock.step_to("2024-01-10T09:00:00Z");
    assert!(are_accepted(&ingest_or_store(&fixture, "late", 0..1)));
    fixture.publish(&leaving, DefinitionsVersion(3));
    until_released(&fixture);
    fixture.until_settled();
    let send_count = |customer| fixture.stored_customer(customer).unwrap().sections().ledger.sends().iter().count();
    assert_eq!(
        (send_count("early"), send_count("late")),
        (1, 2),
        "only one of them was still enrolled when the delay ended"
    );
    assert_eq!(fixture.courier.log().len(), 2, "the stored exit cancels the other's message before it is attempted");
}
