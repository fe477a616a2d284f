//! Tests which data survives the erasure of a customer, and how the customer can return afterwards.
//!
//! An erasure leaves a *tombstone* with the customer's opt-outs and *run floor*. That is the number above which new
//! enrolments (runs) are counted, so that message ids are not reused. `Fixture` is one in-memory customer with
//! published documents and a manual clock.

use baton_model::erasure::{ErasureId, RetainedState, Tombstone};
use baton_model::ids::{Run, Slot};
use baton_stats::{CounterKind, StatsJournalEntry};

use super::*;
use crate::HistoryInput;
use crate::replay::{RecordedHistory, ReplayDocuments, replay};

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: note, text: Hello}
---
{kind: Topic, id: offers, default: subscribed}
---
kind: Journey
id: welcome
category: transactional
entry: {event: Signed Up}
steps:
  - {id: tell, message: {channel: app, template: note}}
---
kind: Journey
id: review
category: transactional
entry: {event: Signed Up}
steps:
  - {id: ask, approval: {who: care, timeout: 3d}}
  - {id: tell, message: {channel: app, template: note}}
---
kind: Journey
id: offer
category: service
topic: offers
entry: {event: Sale}
steps:
  - {id: tell, message: {channel: app, template: note}}
";

fn new_fixture() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.library.insert(Arc::new(publish(DOCUMENTS, 2)));
    fixture
}

/// Creates a customer who has signed up once, and has two opt-outs and two opt-ins. Returns the fixture, the data that
/// must survive an erasure, and the id of the customer's first message.
fn customer_with_opt_outs() -> (Fixture, RetainedState, SendId) {
    let mut fixture = new_fixture();
    let send = first_released_send(&fixture.apply(sign_up("m1"))).unwrap();
    for (name, field, id, status) in [
        ("Consent Changed", "purpose", "ads", "denied"),
        ("Consent Changed", "purpose", "tracking", "granted"),
        ("Subscription Changed", "topic", "offers", "unsubscribed"),
        ("Subscription Changed", "topic", "news", "subscribed"),
    ] {
        let properties = properties([(field, id.into()), ("status", status.into())]);
        let statement = CustomerCommand::Ingest(Box::new(Event { properties, ..event(id, EventKind::Track, name) }));
        assert_eq!(fixture.apply(statement).response, CommandResponse::Ingest(IngestVerdict::Accepted));
    }
    let retained = RetainedState {
        runs_floor: Run(1),
        denied: [("ads".parse().unwrap(), fixture.now)].into(),
        unsubscribed: [("offers".parse().unwrap(), fixture.now)].into(),
    };
    fixture.now += SignedDuration::from_hours(1);
    (fixture, retained, send)
}

fn track(name: &str) -> CustomerCommand {
    CustomerCommand::Ingest(Box::new(event(name, EventKind::Track, name)))
}

/// Returns an erase command. Its tombstone has no opt-outs and no run floor, because the decision must fill them in.
fn erase() -> CustomerCommand {
    CustomerCommand::Erase(Box::new(Tombstone {
        id: ErasureId { slot: Slot(1), hash: 7 },
        erased_at: Timestamp::UNIX_EPOCH,
        by: Owner::new("dpo").unwrap(),
        reason: "ticket 7".to_owned(),
        allowed: None,
        suppressed_at: None,
        kept: RetainedState::default(),
        addresses: Vec::new(),
        tokens: Vec::new(),
        expiry: None,
    }))
}

/// Returns the command with which an operator allows new events for an erased customer.
fn allow_return() -> CustomerCommand {
    CustomerCommand::Allow { at: Timestamp::UNIX_EPOCH, by: Owner::new("eve").unwrap() }
}

/// Returns the first message that the decision queued for delivery.
fn first_released_send(decision: &Decision) -> Option<SendId> {
    decision.outbox.iter().find_map(|change| if let OutboxChange::Release(send) = change { Some(*send) } else { None })
}

/// Asserts that the decision rejected its event and wrote nothing, and returns the reason.
#[track_caller]
fn rejection(decision: &Decision) -> ReasonCode {
    assert_nothing_written(decision);
    let CommandResponse::Ingest(IngestVerdict::Rejected(rejection)) = &decision.response else {
        panic!("{:?}", decision.response)
    };
    rejection.reason
}

#[test]
fn opt_outs_and_the_run_floor_survive_every_erasure() {
    for is_reloaded in [false, true] {
        let (mut fixture, retained, _) = customer_with_opt_outs();
        let retained_after = |fixture: &mut Fixture, command: CustomerCommand| {
            let is_allowed = matches!(command, CustomerCommand::Allow { .. });
            let CommandResponse::Erased(tombstone) = fixture.apply(command).response else {
                panic!("expected a tombstone")
            };
            assert_eq!(tombstone.allowed.is_some(), is_allowed);
            if is_reloaded {
                fixture.customer = Customer::erased(fixture.customer.id().clone(), Tombstone::clone(&tombstone));
            }
            fixture.now += SignedDuration::from_hours(1);
            tombstone.kept
        };
        for (index, command) in [erase(), erase(), allow_return(), erase(), allow_return()].into_iter().enumerate() {
            assert_eq!(retained_after(&mut fixture, command), retained, "command {index}");
        }
        assert_eq!(fixture.apply(track("Seen")).response, CommandResponse::Ingest(IngestVerdict::Accepted));
        assert_eq!(retained_after(&mut fixture, erase()), retained, "the customer returned and entered no journey");
        retained_after(&mut fixture, allow_return());
        fixture.apply(sign_up("m1"));
        assert_eq!(retained_after(&mut fixture, erase()), RetainedState { runs_floor: Run(2), ..retained });
    }
}

#[test]
fn the_gauges_return_to_zero_and_count_a_customer_who_returns_once() {
    let mut fixture = new_fixture();
    let mut sum = StatsJournalEntry::default();
    let mut gauges_after = |command: CustomerCommand| {
        let before = fixture.customer.stats_baseline();
        let decision = fixture.apply(command);
        let facts = fixture.customer.facts(&before, &decision, &fixture.library);
        sum.extend(facts.into_iter().filter(|fact| fact.key.measure.is_gauge()));
        let counts = sum.0.values().flatten().filter(|(_, amount)| amount.count != 0);
        counts.map(|(counter_key, amount)| (counter_key.measure.clone(), amount.count)).collect::<Vec<_>>()
    };
    let fail = |id: &str| CustomerCommand::SetAside { failed: Box::new(sign_up(id)), dead_letter: id.to_owned() };
    for command in [sign_up("m1"), fail("m2"), fail("m3")] {
        gauges_after(command);
    }
    let parked = gauges_after(fail("m4"));
    for measure in
        [CounterKind::Customers, CounterKind::Parked, CounterKind::Waiting, CounterKind::Asking, CounterKind::Underway]
    {
        assert!(parked.contains(&(measure, 1)), "{parked:?}");
    }
    for (index, command) in [erase(), erase(), track("Seen"), allow_return()].into_iter().enumerate() {
        assert_eq!(gauges_after(command), [], "command {index}");
    }
    assert_eq!(gauges_after(track("Seen")), [(CounterKind::Customers, 1)]);
    assert_eq!(gauges_after(erase()), []);
}

#[test]
fn a_customer_can_return_after_their_first_event_was_rejected() {
    let (mut fixture, retained, first_send) = customer_with_opt_outs();
    fixture.apply(erase());
    assert_eq!(rejection(&fixture.apply(sign_up("m1"))), ReasonCode::Erased);
    fixture.apply(allow_return());
    assert_eq!(rejection(&fixture.apply(track("Consent Changed"))), ReasonCode::InvalidEvent, "`purpose` is missing");
    for command in [CustomerCommand::Wake, CustomerCommand::Adopt, settle_as_accepted(first_send)] {
        assert_nothing_written(&fixture.apply(command));
    }
    assert!(fixture.customer.is_erased());

    let returned = fixture.apply(sign_up("m1"));
    assert_eq!(returned.response, CommandResponse::Ingest(IngestVerdict::Accepted));
    assert_eq!(returned.history[0].input, HistoryInput::Returned(retained));
    assert!(!fixture.customer.is_erased());
    assert_ne!(first_released_send(&returned).unwrap(), first_send);
    assert_eq!(first_released_send(&fixture.apply(track("Sale"))), None, "the customer is still unsubscribed");
}

#[test]
fn an_opt_out_that_arrives_after_the_erasure_is_kept() {
    let (mut fixture, mut retained, _) = customer_with_opt_outs();
    fixture.apply(erase());
    let properties = properties([("topic", "news".into()), ("status", "unsubscribed".into())]);
    let opt_out = Event { properties, ..event("m2", EventKind::Track, "Subscription Changed") };
    let decision = fixture.apply(CustomerCommand::Ingest(Box::new(opt_out)));
    assert_nothing_written(&decision);
    let CommandResponse::Erased(tombstone) = decision.response else { panic!("expected a tombstone") };
    retained.unsubscribed.insert("news".parse().unwrap(), fixture.now);
    assert_eq!(tombstone.kept, retained);
}

#[test]
fn an_event_from_before_the_erasure_brings_no_customer_back() {
    let (mut fixture, ..) = customer_with_opt_outs();
    let timestamp = Some(fixture.now - SignedDuration::from_mins(1));
    let CustomerCommand::Erase(request) = erase() else { panic!("expected an erase command") };
    fixture.apply(CustomerCommand::Erase(Box::new(Tombstone { erased_at: fixture.now, ..*request })));
    fixture.apply(allow_return());
    let repeated = Event { timestamp, ..event("m1", EventKind::Track, "Signed Up") };
    assert_eq!(rejection(&fixture.apply(CustomerCommand::Ingest(Box::new(repeated)))), ReasonCode::Erased);
}

#[test]
fn the_replay_of_a_customer_who_returned_gives_the_same_decisions() {
    let (mut fixture, ..) = customer_with_opt_outs();
    fixture.apply(erase());
    fixture.apply(allow_return());
    let mut decisions = vec![fixture.apply(sign_up("m1"))];
    let send = first_released_send(&decisions[0]).unwrap();
    for command in [CustomerCommand::Permit { send, epoch: Epoch(1) }, settle_as_accepted(send), track("Sale")] {
        fixture.now += SignedDuration::from_secs(1);
        decisions.push(fixture.apply(command));
    }
    let inputs = decisions.iter().flat_map(|decision| decision.history.clone()).collect();
    let records: Vec<_> = decisions.into_iter().flat_map(|decision| decision.records).collect();
    let recorded = RecordedHistory { customer: fixture.customer.id().clone(), inputs };
    let documents = ReplayDocuments::Original(Arc::new(fixture.library));
    assert_eq!(replay(recorded, documents, ClusterId(1), &fixture.settings, fixture.now), Ok(records));
}
