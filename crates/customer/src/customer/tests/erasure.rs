//! What survives an erasure, and how a customer returns after one.

use baton_model::erasure::{ErasureId, RetainedState, Tombstone};
use baton_model::ids::{Run, Slot};
use baton_stats::{JournalEntry, Measure};

use super::*;
use crate::Input;
use crate::replay::{Documents, Recorded, replay};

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

fn new_bench() -> Bench {
    let mut bench = Bench::new();
    bench.library.insert(Arc::new(publish(DOCUMENTS, 2)));
    bench
}

/// A customer with one run, two opt-outs and two opt-ins; what must survive their erasure; and their first send id.
fn opted_out() -> (Bench, RetainedState, SendId) {
    let mut bench = new_bench();
    let send = released(&bench.apply(sign_up("m1"))).unwrap();
    for (name, field, id, status) in [
        ("Consent Changed", "purpose", "ads", "denied"),
        ("Consent Changed", "purpose", "tracking", "granted"),
        ("Subscription Changed", "topic", "offers", "unsubscribed"),
        ("Subscription Changed", "topic", "news", "subscribed"),
    ] {
        let properties = properties([(field, id.into()), ("status", status.into())]);
        let statement = Command::Ingest(Box::new(Event { properties, ..event(id, EventKind::Track, name) }));
        assert_eq!(bench.apply(statement).answer, Answer::Ingest(IngestAnswer::Accepted));
    }
    let kept = RetainedState {
        runs_floor: Run(1),
        denied: [("ads".parse().unwrap(), bench.now)].into(),
        unsubscribed: [("offers".parse().unwrap(), bench.now)].into(),
    };
    bench.now += SignedDuration::from_hours(1);
    (bench, kept, send)
}

fn track(name: &str) -> Command {
    Command::Ingest(Box::new(event(name, EventKind::Track, name)))
}

/// The request has no opt-outs and no runs: the customer must add them.
fn erase() -> Command {
    Command::Erase(Box::new(Tombstone {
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

fn allow() -> Command {
    Command::Allow { at: Timestamp::UNIX_EPOCH, by: Owner::new("eve").unwrap() }
}

fn released(decision: &Decision) -> Option<SendId> {
    decision.outbox.iter().find_map(|change| if let OutboxChange::Release(send) = change { Some(*send) } else { None })
}

#[track_caller]
fn rejection(decision: &Decision) -> ReasonCode {
    assert_nothing_written(decision);
    let Answer::Ingest(IngestAnswer::Rejected(rejection)) = &decision.answer else { panic!("{:?}", decision.answer) };
    rejection.reason
}

#[test]
fn opt_outs_and_the_run_floor_survive_every_erasure() {
    for is_reloaded in [false, true] {
        let (mut bench, kept, _) = opted_out();
        let kept_by = |bench: &mut Bench, command: Command| {
            let is_allowed = matches!(command, Command::Allow { .. });
            let Answer::Erased(tombstone) = bench.apply(command).answer else { panic!("no tombstone is written") };
            assert_eq!(tombstone.allowed.is_some(), is_allowed);
            if is_reloaded {
                bench.customer = Customer::erased(bench.customer.id().clone(), Tombstone::clone(&tombstone));
            }
            bench.now += SignedDuration::from_hours(1);
            tombstone.kept
        };
        for (place, command) in [erase(), erase(), allow(), erase(), allow()].into_iter().enumerate() {
            assert_eq!(kept_by(&mut bench, command), kept, "command {place}");
        }
        assert_eq!(bench.apply(track("Seen")).answer, Answer::Ingest(IngestAnswer::Accepted));
        assert_eq!(kept_by(&mut bench, erase()), kept, "the customer returned and entered no journey");
        kept_by(&mut bench, allow());
        bench.apply(sign_up("m1"));
        assert_eq!(kept_by(&mut bench, erase()), RetainedState { runs_floor: Run(2), ..kept });
    }
}

#[test]
fn the_gauges_return_to_zero_and_count_a_customer_who_returns_once() {
    let mut bench = new_bench();
    let mut sum = JournalEntry::default();
    let mut gauges_after = |command: Command| {
        let before = bench.customer.before();
        let decision = bench.apply(command);
        let facts = bench.customer.facts(&before, &decision, &bench.library);
        sum.extend(facts.into_iter().filter(|fact| fact.figure.measure.is_gauge()));
        let counts = sum.0.values().flatten().filter(|(_, amount)| amount.count != 0);
        counts.map(|(figure, amount)| (figure.measure.clone(), amount.count)).collect::<Vec<_>>()
    };
    let fail = |id: &str| Command::SetAside { failed: Box::new(sign_up(id)), dead_letter: id.to_owned() };
    for command in [sign_up("m1"), fail("m2"), fail("m3")] {
        gauges_after(command);
    }
    let parked = gauges_after(fail("m4"));
    for measure in [Measure::Customers, Measure::Parked, Measure::Waiting, Measure::Asking, Measure::Underway] {
        assert!(parked.contains(&(measure, 1)), "{parked:?}");
    }
    for (place, command) in [erase(), erase(), track("Seen"), allow()].into_iter().enumerate() {
        assert_eq!(gauges_after(command), [], "command {place}");
    }
    assert_eq!(gauges_after(track("Seen")), [(Measure::Customers, 1)]);
    assert_eq!(gauges_after(erase()), []);
}

#[test]
fn a_customer_can_return_after_their_first_event_was_rejected() {
    let (mut bench, kept, first_send) = opted_out();
    bench.apply(erase());
    assert_eq!(rejection(&bench.apply(sign_up("m1"))), ReasonCode::Erased);
    bench.apply(allow());
    assert_eq!(rejection(&bench.apply(track("Consent Changed"))), ReasonCode::InvalidEvent, "it names no purpose");
    for command in [Command::Wake, Command::Adopt, settled(first_send)] {
        assert_nothing_written(&bench.apply(command));
    }
    assert!(bench.customer.is_erased());

    let returned = bench.apply(sign_up("m1"));
    assert_eq!(returned.answer, Answer::Ingest(IngestAnswer::Accepted));
    assert_eq!(returned.history[0].input, Input::Returned(kept));
    assert!(!bench.customer.is_erased());
    assert_ne!(released(&returned).unwrap(), first_send);
    assert_eq!(released(&bench.apply(track("Sale"))), None, "the customer is still unsubscribed");
}

#[test]
fn an_opt_out_that_arrives_after_the_erasure_is_kept() {
    let (mut bench, mut kept, _) = opted_out();
    bench.apply(erase());
    let properties = properties([("topic", "news".into()), ("status", "unsubscribed".into())]);
    let opt_out = Event { properties, ..event("m2", EventKind::Track, "Subscription Changed") };
    let decision = bench.apply(Command::Ingest(Box::new(opt_out)));
    assert_nothing_written(&decision);
    let Answer::Erased(tombstone) = decision.answer else { panic!("no tombstone is written") };
    kept.unsubscribed.insert("news".parse().unwrap(), bench.now);
    assert_eq!(tombstone.kept, kept);
}

#[test]
fn an_event_from_before_the_erasure_brings_no_customer_back() {
    let (mut bench, ..) = opted_out();
    let timestamp = Some(bench.now - SignedDuration::from_mins(1));
    let Command::Erase(request) = erase() else { panic!("it is an erasure") };
    bench.apply(Command::Erase(Box::new(Tombstone { erased_at: bench.now, ..*request })));
    bench.apply(allow());
    let repeated = Event { timestamp, ..event("m1", EventKind::Track, "Signed Up") };
    assert_eq!(rejection(&bench.apply(Command::Ingest(Box::new(repeated)))), ReasonCode::Erased);
}

#[test]
fn the_replay_of_a_customer_who_returned_gives_the_same_decisions() {
    let (mut bench, ..) = opted_out();
    bench.apply(erase());
    bench.apply(allow());
    let mut decisions = vec![bench.apply(sign_up("m1"))];
    let send = released(&decisions[0]).unwrap();
    for command in [Command::Permit { send, epoch: Epoch(1) }, settled(send), track("Sale")] {
        bench.now += SignedDuration::from_secs(1);
        decisions.push(bench.apply(command));
    }
    let inputs = decisions.iter().flat_map(|decision| decision.history.clone()).collect();
    let records: Vec<_> = decisions.into_iter().flat_map(|decision| decision.records).collect();
    let recorded = Recorded { customer: bench.customer.id().clone(), inputs };
    let documents = Documents::OfThen(Arc::new(bench.library));
    assert_eq!(replay(recorded, documents, ClusterId(1), &bench.settings, bench.now), Ok(records));
}
