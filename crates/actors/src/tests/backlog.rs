//! Events of a parked customer that their sender cannot keep.

use std::ops::Range;

use baton_customer::HistoryInput;
use baton_model::format::DataFormat;
use baton_model::ids::DefinitionsVersion;
use baton_ports::events::{EventAnswer, RetryReason, WhenParked};
use baton_storage::records;
use jiff::Timestamp;

use super::parking::{damaged_world, damaged_world_of, park, resume, risk};
use super::world::{DOCUMENTS, World, named};
use crate::shard::retry;

fn store(world: &World, customer: &str, numbers: Range<usize>) -> Vec<EventAnswer> {
    let events = numbers.map(|number| named(customer, &number.to_string(), "Seen")).collect();
    world.wait(world.shard.ingest(events, WhenParked::Store))
}

fn are_accepted(answers: &[EventAnswer]) -> bool {
    answers.iter().all(|answer| matches!(answer, EventAnswer::Accepted(_)))
}

/// The number and the time of each such event that a customer has decided, oldest first.
fn decided(world: &World, customer: &str) -> Vec<(usize, Timestamp)> {
    let inputs = records::inputs(&world.replica.rows(), &customer.parse().unwrap(), u64::MAX, usize::MAX).unwrap();
    let events = inputs.into_iter().rev().filter_map(|row| match row.input {
        HistoryInput::Event { event, .. } => Some((event.message_id.as_str().parse().ok()?, event.occurred_at)),
        _ => None,
    });
    events.collect()
}

fn until_released(world: &World) {
    world.until("no event waits", || records::backlogs(&world.replica.rows()).unwrap().is_empty());
}

#[test]
fn they_are_taken_outlive_a_leader_and_are_decided_in_order_once_each() {
    let world = damaged_world();
    park(&world, "ana");
    assert!(are_accepted(&store(&world, "ana", 0..50)) && are_accepted(&store(&world, "bob", 0..1)));
    world.change_leader();
    assert!(are_accepted(&store(&world, "ana", 40..100)));
    assert_eq!((decided(&world, "ana").len(), decided(&world, "bob").len()), (0, 1));
    assert!(matches!(risk(&world, "ana", "r4"), EventAnswer::Retry { .. }), "who can wait overtakes nobody");

    resume(&world, "ana").unwrap();
    assert!(are_accepted(&store(&world, "ana", 100..120)));
    until_released(&world);
    assert!(decided(&world, "ana").into_iter().map(|(number, _)| number).eq(0..120));
}

#[test]
fn a_publish_releases_them_with_the_time_at_which_they_came() {
    let world = damaged_world();
    park(&world, "ana");
    world.clock.step_to("2024-01-08T10:00:00Z");
    assert!(are_accepted(&store(&world, "ana", 0..1)));
    world.clock.step_to("2024-01-08T15:00:00Z");
    world.publish(DOCUMENTS, DefinitionsVersion(3));
    until_released(&world);
    assert_eq!(decided(&world, "ana"), [(0, "2024-01-08T10:00:00Z".parse().unwrap())]);
}

#[test]
fn none_is_stored_while_a_node_cannot_read_that() {
    let world = damaged_world();
    world.set_format(DataFormat::KEYS);
    park(&world, "ana");
    assert_eq!(store(&world, "ana", 0..1), [retry(RetryReason::CustomerParked)]);
}

#[test]
fn they_come_before_a_timer_that_was_due_after_them() {
    let leaving = DOCUMENTS.replace("steps:", "exit: [{event: Seen, reason: seen}]\nsteps:");
    let world = damaged_world_of(&leaving);
    for customer in ["early", "late"] {
        world.ingest(&[(customer, "m1")]);
        world.until_settled();
        park(&world, customer);
    }
    assert!(are_accepted(&store(&world, "early", 0..1)));
    world.clock.step_to("2024-01-10T09:00:00Z");
    assert!(are_accepted(&store(&world, "late", 0..1)));
    world.publish(&leaving, DefinitionsVersion(3));
    until_released(&world);
    world.until_settled();
    let decided = |customer| world.stored(customer).unwrap().sections().ledger.sends().iter().count();
    assert_eq!((decided("early"), decided("late")), (1, 2), "only one of them was still enrolled when the delay ended");
    assert_eq!(world.courier.log().len(), 2, "the stored exit cancels the other's message before it is attempted");
}
