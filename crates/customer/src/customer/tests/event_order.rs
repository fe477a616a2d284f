//! Tests that a booking's reminders do not depend on the order in which its events arrive.

use proptest::prelude::*;

use super::*;
use crate::PermitResponse;

const SAVED: &str = "Saved";
const CANCELLED: &str = "Cancelled";

/// The name of an event, and its booking. Events happen a minute apart.
type Change = (&'static str, i64);

fn documents(on_duplicate_key: &str) -> String {
    format!(
        "{LETTERS}---
kind: Journey
id: reminder
category: transactional
entry: {{event: {SAVED}, key: event.properties.booking}}
reentry: {{on_duplicate_key: {on_duplicate_key}}}
exit: [{{event: {CANCELLED}, match: key}}]
steps:
  - {{id: wait, delay: {{until: {{at: context.start}}}}}}
  - {{id: remind, message: {{channel: app, template: note}}}}"
    )
}

/// Delivers the changes with these indexes, and returns the time and the context of each reminder.
fn reminders(library: &DefinitionsLibrary, changes: &[Change], arrivals: &[usize]) -> Vec<(Timestamp, Fields)> {
    let start: Timestamp = "2024-01-08T09:00:00Z".parse().unwrap();
    let customer = Customer::new("ana".parse().unwrap());
    let now = start + SignedDuration::from_hours(1);
    let mut fixture = Fixture { customer, library: library.clone(), settings: DecisionSettings::default(), now };
    for &index in arrivals {
        let (name, booking) = changes[index];
        let minute = i64::try_from(index).unwrap();
        let at = start + SignedDuration::from_mins(minute);
        let due = start + SignedDuration::from_hours(48 - minute);
        let properties = [("booking", Value::Int(booking)), ("start", Value::String(due.to_string()))];
        fixture.now += SignedDuration::from_secs(1);
        fixture.apply(CustomerCommand::Ingest(Box::new(Event {
            timestamp: Some(at),
            client_timestamp: Some(at.to_string()),
            properties: properties.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
            ..event(&index.to_string(), EventKind::Track, name)
        })));
    }
    let mut sent = Vec::new();
    while fixture.waiting().is_some() {
        fixture.now = *fixture.customer.sections().timers.armed.values().min().unwrap();
        for change in fixture.apply(CustomerCommand::Wake).outbox {
            let OutboxChange::Release(send) = change else { continue };
            let response = fixture.apply(CustomerCommand::Permit { send, epoch: Epoch(1) }).response;
            let CommandResponse::Permit(PermitResponse::Given(permit)) = response else { panic!("{response:?}") };
            sent.push((fixture.now, permit.context));
            fixture.apply(settle_as_accepted(send));
        }
    }
    sent
}

fn permutations(count: usize) -> Vec<Vec<usize>> {
    let Some(last) = count.checked_sub(1) else { return vec![Vec::new()] };
    let insertions = |order: Vec<usize>| (0..count).map(move |at| [&order[..at], &[last], &order[at..]].concat());
    permutations(last).into_iter().flat_map(insertions).collect()
}

/// Checks every order, with the first `repeated` events arriving again.
fn check(on_duplicate_key: &str, changes: &[Change], repeated: usize) {
    let mut library = DefinitionsLibrary::new();
    library.insert(Arc::new(publish(&documents(on_duplicate_key), 1)));
    let expected = reminders(&library, changes, &(0..changes.len()).collect::<Vec<_>>());
    let is_booked = |booking: &i64| changes.iter().rfind(|change| change.1 == *booking).is_some_and(|it| it.0 == SAVED);
    assert_eq!(expected.len(), (0..2).filter(is_booked).count());
    for mut order in permutations(changes.len()) {
        order.extend_from_within(..repeated.min(order.len()));
        assert_eq!(reminders(&library, changes, &order), expected, "{order:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn reminders_are_those_of_the_true_order(
        policy in prop::sample::select(&["restart", "update"][..]),
        changes in prop::collection::vec((prop::sample::select(&[SAVED, SAVED, CANCELLED][..]), 0..2_i64), 2..=5),
        repeated in 0..5_usize,
    ) {
        check(policy, &changes, repeated);
    }
}

#[test]
fn a_rebooking_survives_in_a_journey_that_ignores_duplicates() {
    check("ignore", &[(SAVED, 0), (CANCELLED, 0), (SAVED, 0), (CANCELLED, 0), (SAVED, 0)], 2);
}

#[test]
fn the_sender_learns_that_an_event_is_too_old_to_end_a_wait() {
    let waiting = format!(
        "{{kind: Journey, id: wait, category: service, entry: {{event: {SAVED}}},
          steps: [{{id: wait, wait_for: {{event: {CANCELLED}}}}}]}}"
    );
    let mut library = DefinitionsLibrary::new();
    library.insert(Arc::new(publish(&waiting, 1)));
    let customer = Customer::new("ana".parse().unwrap());
    let start: Timestamp = "2024-01-08T09:00:00Z".parse().unwrap();
    let mut fixture = Fixture { customer, library, settings: DecisionSettings::default(), now: start };
    fixture.apply(CustomerCommand::Ingest(Box::new(event("1", EventKind::Track, SAVED))));
    fixture.now += SignedDuration::from_hours(30);
    let at = start + SignedDuration::from_hours(1);
    let late = Event {
        timestamp: Some(at),
        client_timestamp: Some(at.to_string()),
        ..event("2", EventKind::Track, CANCELLED)
    };
    let response = fixture.apply(CustomerCommand::Ingest(Box::new(late))).response;
    let CommandResponse::Ingest(IngestVerdict::Warned(warnings)) = response else { panic!("{response:?}") };
    assert_eq!(warnings[0].reason, "not_ended");
}
