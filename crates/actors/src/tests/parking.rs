//! Tests of *parking*: the third failed decision of a customer within a minute suspends that customer, and affects no
//! other. The tests cause real panics by damaging a compiled journey in a way that no publish could.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id), whose journey sends one message immediately and another after a day.

use std::time::Duration;

use baton_customer::{CommandResponse, CustomerCommand, WaitState};
use baton_journey::step::StepKind;
use baton_model::ids::DefinitionsVersion;
use baton_model::reason::ReasonCode;
use baton_model::text_id::{CustomerId, JourneyId, Owner};
use baton_ports::events::{EventOutcome, RetryReason};
use baton_storage::records;
use jiff::Timestamp;

use super::fixture::{DOCUMENTS, Fixture, compile, config, named_event, sleep_briefly};
use crate::CommandError;
use crate::shard::retry;

/// Two journeys with a split step. `risky` reaches it immediately, and `later` after an hour.
const SPLITS: &str = "---
kind: Journey
id: risky
category: transactional
entry: {event: Risk Taken}
steps:
  - {id: split, split: {experiment: e, variants: [{id: a, weight: 0.5, then: a}, {id: b, weight: 0.5, then: b}]}}
  - {id: a, exit: a}
  - {id: b, exit: b}
---
kind: Journey
id: later
category: transactional
entry: {event: Risk Planned}
steps:
  - {id: wait, delay: {for: 1h}}
  - {id: split, split: {experiment: e, variants: [{id: a, weight: 0.5, then: a}, {id: b, weight: 0.5, then: b}]}}
  - {id: a, exit: a}
  - {id: b, exit: b}
";

const NEXT_DAY: &str = "2024-01-09T09:00:01Z";

/// Returns a shard whose split steps have no variants, so that reaching one panics.
pub(super) fn damaged_fixture() -> Fixture {
    damaged_fixture_with(DOCUMENTS)
}

/// Like `damaged_fixture`, with `documents` instead of the default ones.
pub(super) fn damaged_fixture_with(documents: &str) -> Fixture {
    let fixture = Fixture::with(config(), documents);
    publish_damaged(&fixture, documents, DefinitionsVersion(2));
    fixture
}

fn publish_damaged(fixture: &Fixture, documents: &str, version: DefinitionsVersion) {
    let mut definitions = compile(&format!("{documents}{SPLITS}"), version);
    for journey in ["risky", "later"] {
        let journey = definitions.journeys.get_mut(&JourneyId::new(journey).unwrap()).unwrap();
        let mut damaged = journey.as_ref().clone();
        let splits = damaged.steps.iter_mut().filter_map(|step| match &mut step.kind {
            StepKind::Split(split) => Some(split),
            _ => None,
        });
        splits.for_each(|split| split.variants.clear());
        *journey = damaged.into();
    }
    fixture.publish_compiled(definitions);
}

/// Sends the event that starts the `risky` journey, and returns its result.
pub(super) fn trigger_panic(fixture: &Fixture, customer: &str, id: &str) -> EventOutcome {
    fixture.ingest_all(vec![named_event(customer, id, "Risk Taken")]).remove(0)
}

/// Parks the customer by causing three panics.
#[track_caller]
pub(super) fn park(fixture: &Fixture, customer: &str) {
    for id in ["r1", "r2", "r3"] {
        let EventOutcome::Rejected { reason, .. } = trigger_panic(fixture, customer, id) else {
            panic!("{id} was decided")
        };
        assert_eq!(reason.code, ReasonCode::Internal);
        assert!(reason.detail.contains("dead letter"), "{}", reason.detail);
        assert_eq!(reason.detail.contains("parked"), id == "r3", "{}", reason.detail);
    }
}

#[track_caller]
fn assert_parked(fixture: &Fixture, customer: &str) {
    assert_eq!(trigger_panic(fixture, customer, "r4"), retry(RetryReason::CustomerParked));
}

pub(super) fn resume(fixture: &Fixture, customer: &str) -> Result<CommandResponse, CommandError> {
    let command = CustomerCommand::Resume { by: Owner::new("eve").unwrap(), reason: String::new() };
    let request = fixture.shard.command(CustomerId::new(customer).unwrap(), command);
    fixture.wait(request).map(|(result, _)| result)
}

#[test]
fn the_third_panic_parks_only_that_customer() {
    let fixture = damaged_fixture();
    park(&fixture, "ana");
    assert_parked(&fixture, "ana");
    assert_eq!(
        trigger_panic(&fixture, "ana", "r1"),
        EventOutcome::Duplicate(None),
        "an event whose decision failed still counts as a duplicate"
    );
    assert!(
        matches!(trigger_panic(&fixture, "bob", "r1"), EventOutcome::Rejected { .. }),
        "one panic does not park bob"
    );
    assert!(matches!(
        fixture.ingest(&[("bob", "m1"), ("cid", "m1")])[..],
        [EventOutcome::Accepted(_), EventOutcome::Accepted(_)]
    ));
    assert_eq!(fixture.input_count("ana"), 3, "a parked customer writes nothing");
}

#[test]
fn the_next_leader_knows_who_is_parked() {
    let fixture = damaged_fixture();
    park(&fixture, "ana");
    fixture.change_leader();
    assert_parked(&fixture, "ana");
}

#[test]
fn panics_spread_over_more_than_a_minute_do_not_park() {
    let fixture = damaged_fixture();
    for (id, at) in [("r1", "09:00:00"), ("r2", "09:00:50"), ("r3", "09:01:01"), ("r4", "09:02:30")] {
        fixture.clock.step_to(&format!("2024-01-08T{at}Z"));
        assert!(matches!(trigger_panic(&fixture, "ana", id), EventOutcome::Rejected { .. }), "{id}");
    }
}

#[test]
fn timers_of_a_parked_customer_stay_armed_and_nothing_spins() {
    let fixture = damaged_fixture();
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    fixture.until_settled();
    park(&fixture, "ana");
    fixture.clock.step_to(NEXT_DAY);
    // Wait for two housekeeping ticks. Any decision after that would indicate an endless retry loop.
    std::thread::sleep(Duration::from_millis(1_200));
    let decided = fixture.observer.decided_count();
    std::thread::sleep(Duration::from_millis(1_200));
    assert_eq!(fixture.observer.decided_count(), decided, "a parked customer is left alone");
    let due: Timestamp = NEXT_DAY.parse().unwrap();
    assert_eq!(records::timers_between(&fixture.replica.rows(), Timestamp::MIN, due, 10).unwrap().len(), 1);
    assert_eq!(fixture.courier.log().len(), 1);

    assert_eq!(resume(&fixture, "ana"), Ok(CommandResponse::Done));
    fixture.until_attempts(2);
    fixture.until_settled();
    assert!(matches!(fixture.ingest(&[("ana", "m2")])[..], [EventOutcome::Accepted(_)]));
}

#[test]
fn a_publish_unparks_the_customer_and_fires_overdue_timers() {
    let fixture = damaged_fixture();
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    fixture.until_settled();
    park(&fixture, "ana");
    fixture.clock.step_to(NEXT_DAY);
    sleep_briefly();
    fixture.publish(DOCUMENTS, DefinitionsVersion(3));
    fixture.until_attempts(2);
    assert!(matches!(trigger_panic(&fixture, "ana", "r4"), EventOutcome::Accepted(_)));
}

#[test]
fn a_parked_customer_records_a_delivery_outcome_and_continues_on_resume() {
    let fixture = damaged_fixture();
    fixture.courier.responding(false);
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    park(&fixture, "ana");
    fixture.courier.responding(true);
    fixture.until_settled();
    let waiting = || {
        let ana = fixture.stored_customer("ana").unwrap();
        let live = ana.sections().enrolments.live.values().next().unwrap();
        (ana.parked(DefinitionsVersion(2)).is_some(), live.position.step.to_string(), live.position.waiting.clone())
    };
    assert!(matches!(waiting(), (true, step, WaitState::Faulted { .. }) if step == "now"), "{:?}", waiting());
    assert_eq!(resume(&fixture, "ana"), Ok(CommandResponse::Done));
    assert!(matches!(waiting(), (false, step, WaitState::Until { .. }) if step == "wait"), "{:?}", waiting());
    assert_eq!(fixture.courier.log().len(), 1);
}

#[test]
fn commands_to_a_parked_customer_are_refused_with_the_reason() {
    let fixture = damaged_fixture();
    park(&fixture, "ana");
    let wake = fixture.wait(fixture.shard.command(CustomerId::new("ana").unwrap(), CustomerCommand::Wake));
    assert_eq!(wake.unwrap_err(), CommandError::Retry(RetryReason::CustomerParked));
}

#[test]
fn a_timer_whose_firing_panics_is_gone_and_its_enrolment_is_parked() {
    let fixture = damaged_fixture();
    fixture.ingest_all(vec![named_event("ana", "p1", "Risk Planned"), named_event("bob", "m1", "Signed Up")]);
    fixture.until_settled();
    let waiting = || {
        let ana = fixture.stored_customer("ana").unwrap();
        let live = ana.sections().enrolments.live.values();
        live.map(|enrolment| enrolment.position.waiting.clone()).collect::<Vec<_>>()
    };
    fixture.clock.step_to(NEXT_DAY);
    fixture.until("the enrolment has faulted", || matches!(waiting()[..], [WaitState::Faulted { .. }]));
    fixture.until_attempts(2);
    let due: Timestamp = NEXT_DAY.parse().unwrap();
    fixture.until("every due timer's row is gone", || {
        records::timers_between(&fixture.replica.rows(), Timestamp::MIN, due, 10).unwrap().is_empty()
    });
    assert!(matches!(fixture.ingest(&[("ana", "m1")])[..], [EventOutcome::Accepted(_)]));
}
