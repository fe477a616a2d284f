//! Tests of `Customer::apply` that journey scenarios cannot express: internal commands, size limits, duplicates and
//! failed decisions. Also defines the [`Fixture`] that the submodules use.
//!
//! A command whose decision fails is *set aside* as a dead letter. Three failures within a minute *park* the customer,
//! which suspends their decisions. A *send* is one message to one customer on one channel.

mod any_order;
mod corrections;
mod erasure;
mod event_order;
mod expensive_rules;
mod explanations;
mod failed_timers;
mod late_updates;
mod merging;
mod order;
mod places;
mod resend_and_replay;
mod retention;
mod revenue;
mod template_samples;
mod unaffected;
mod unsigned;

use std::sync::Arc;

use baton_journey::library::DefinitionsLibrary;
use baton_journey::text::SourceText;
use baton_model::decision::DecisionOutcome;
use baton_model::event::{Event, EventKind};
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch, SendId};
use baton_model::reason::ReasonCode;
use baton_model::text_id::{CustomerId, EventName, MessageId, Owner};
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::{SignedDuration, Timestamp};

use super::Customer;
use crate::{
    AttemptOutcome, CommandResponse, CustomerCommand, Decision, DecisionEnvironment, DecisionSettings, IngestVerdict,
    OutboxChange, ProviderReply, TimerChange, TimerKey, WaitState,
};

/// A journey that starts on `Signed Up`, waits for a day and ends.
const JOURNEY: &str = "kind: Journey
id: patient
category: transactional
entry: {event: Signed Up}
steps:
  - {id: wait, delay: {for: 1d}}
  - {id: done, exit: completed}
";

/// A journey with one enrolment for each `letter` id in `Wrote` events. It waits for a day, and then sends a message.
const LETTERS: &str = "kind: Channel
id: app
type: webhook
---
kind: Template
id: note
text: Hello
---
kind: Journey
id: letters
category: transactional
entry: {event: Wrote, key: event.properties.letter}
steps:
  - {id: keep, delay: {for: 1d}}
  - {id: note, message: {channel: app, template: note}}
";

/// Returns the command which reports that the provider `relay` accepted the send.
fn settle_as_accepted(send: SendId) -> CustomerCommand {
    let reply = ProviderReply { provider: "relay".to_owned(), response: "250 OK".to_owned(), extra_parts: 0 };
    CustomerCommand::Settle { send, attempt: None, outcome: AttemptOutcome::Accepted, provider_reply: reply }
}

/// One in-memory customer with the published documents (initially [`JOURNEY`]) and a clock that tests set by hand.
struct Fixture {
    customer: Customer,
    library: DefinitionsLibrary,
    settings: DecisionSettings,
    now: Timestamp,
}

impl Fixture {
    fn new() -> Self {
        let mut library = DefinitionsLibrary::new();
        library.insert(Arc::new(publish(JOURNEY, 1)));
        Self {
            customer: Customer::new(CustomerId::new("ana").unwrap()),
            library,
            settings: DecisionSettings::default(),
            now: "2024-01-08T09:00:00Z".parse().unwrap(),
        }
    }

    fn apply(&mut self, command: CustomerCommand) -> Decision {
        let environment = DecisionEnvironment {
            library: &self.library,
            cluster: ClusterId(1),
            epoch: Epoch(1),
            settings: &self.settings,
            at: self.now,
        };
        self.customer.apply(command, &environment)
    }

    /// Returns what the customer's first live enrolment is waiting for, or `None` if there is no live enrolment.
    fn waiting(&self) -> Option<&WaitState> {
        let live = &self.customer.sections().enrolments.live;
        live.values().next().map(|enrolment| &enrolment.position.waiting)
    }
}

/// Compiles YAML documents into the definitions of the given version.
fn publish(text: &str, version: u64) -> baton_journey::definitions::Definitions {
    let documents = baton_journey::parse(&SourceText::new("test.yaml", text)).unwrap();
    baton_journey::publish(&documents, DefinitionsVersion(version), "400d".parse().unwrap()).unwrap()
}

fn event(id: &str, kind: EventKind, name: &str) -> Event {
    Event {
        message_id: MessageId::new(id).unwrap(),
        former_message_id: None,
        origin: None,
        kind,
        name: EventName::new(name).unwrap(),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties: EncodedFields::default(),
        context: EncodedFields::default(),
        traits: Fields::new(),
    }
}

fn sign_up(id: &str) -> CustomerCommand {
    CustomerCommand::Ingest(Box::new(event(id, EventKind::Track, "Signed Up")))
}

fn resume() -> CustomerCommand {
    CustomerCommand::Resume { by: Owner::new("eve").unwrap(), reason: String::new() }
}

fn assert_nothing_written(decision: &Decision) {
    assert!(decision.sections.is_empty());
    assert!(decision.history.is_empty() && decision.records.is_empty());
    assert!(decision.timers.is_empty() && decision.outbox.is_empty() && decision.memberships.is_empty());
}

#[test]
fn spurious_wakes_unknown_sends_and_duplicates_write_nothing() {
    let mut fixture = Fixture::new();
    fixture.apply(sign_up("m1"));
    let send = SendId(7);
    for command in [
        CustomerCommand::Wake,
        CustomerCommand::Permit { send, epoch: Epoch(1) },
        settle_as_accepted(send),
        sign_up("m1"),
    ] {
        let before = fixture.customer.clone();
        let decision = fixture.apply(command);
        assert_nothing_written(&decision);
        assert_eq!(before.sections().head, fixture.customer.sections().head);
    }
}

#[test]
fn oversized_traits_are_rejected_without_side_effects() {
    let mut fixture = Fixture::new();
    let mut large = event("m1", EventKind::Identify, "identify");
    for number in 0..100 {
        large.traits.insert(format!("trait-{number}"), Value::String("x".repeat(700)));
    }
    let decision = fixture.apply(CustomerCommand::Ingest(Box::new(large)));
    let CommandResponse::Ingest(IngestVerdict::Rejected(rejection)) = &decision.response else {
        panic!("{:?}", decision.response);
    };
    assert_eq!((rejection.reason, rejection.field.as_str()), (ReasonCode::CustomerTooLarge, "traits"));
    assert_nothing_written(&decision);
    assert!(fixture.customer.history().is_empty());
}

fn properties<const COUNT: usize>(fields: [(&str, Value); COUNT]) -> EncodedFields {
    fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Ingests `Wrote` events with `bytes` of text until the customer is too large for another enrolment, and asserts that
/// every event is accepted. Returns the number of new enrolments. The journey must be one that does not queue them.
fn enrol_until_full(fixture: &mut Fixture, bytes: usize) -> usize {
    for count in 0.. {
        let mut letter = event(&format!("{bytes}-{count}"), EventKind::Track, "Wrote");
        let id = letter.message_id.as_str().into();
        letter.properties = properties([("letter", id), ("text", Value::String("x".repeat(bytes)))]);
        let decision = fixture.apply(CustomerCommand::Ingest(Box::new(letter)));
        if let DecisionOutcome::EntryRefused { reason, .. } = &decision.records[0].verdict {
            assert_eq!(reason.code, ReasonCode::CustomerTooLarge);
            assert!(matches!(decision.response, CommandResponse::Ingest(IngestVerdict::Warned(_))));
            return count;
        }
        assert_eq!(decision.response, CommandResponse::Ingest(IngestVerdict::Accepted));
    }
    unreachable!("the loop ends only by returning")
}

#[test]
fn the_customer_size_limit_blocks_entries_but_not_timers_or_sends() {
    let mut fixture = Fixture::new();
    fixture.library.insert(Arc::new(publish(LETTERS, 2)));
    fixture.settings.format = baton_model::format::DataFormat::OLDEST;
    let letters: usize = [30_000, 1_000, 0].into_iter().map(|bytes| enrol_until_full(&mut fixture, bytes)).sum();
    fixture.now += SignedDuration::from_hours(25);
    let decision = fixture.apply(CustomerCommand::Wake);
    assert_eq!(
        (decision.response, decision.outbox.len()),
        (CommandResponse::Done, letters),
        "every timer fires and adds a send"
    );

    let mut withdrawal = event("no", EventKind::Track, "Consent Changed");
    withdrawal.properties = properties([("purpose", "ads".into()), ("status", "denied".into())]);
    assert_eq!(
        fixture.apply(CustomerCommand::Ingest(Box::new(withdrawal))).response,
        CommandResponse::Ingest(IngestVerdict::Accepted)
    );
    assert_eq!(fixture.customer.sections().profile.consents.len(), 1);

    let OutboxChange::Release(send) = decision.outbox[0] else { panic!("{:?}", decision.outbox) };
    fixture.apply(CustomerCommand::Permit { send, epoch: Epoch(1) });
    fixture.apply(settle_as_accepted(send));
    assert_eq!(fixture.customer.sections().ledger.get(send).unwrap().state.name(), "accepted");
}

#[test]
fn the_provider_reply_is_stored_with_the_outcome() {
    let expected = "Attempted { send: _, outcome: Accepted, \
        provider_reply: ProviderReply { provider: \"relay\", response: \"250 OK\", extra_parts: 0 }, \
        only_noted: false }";
    let mut fixture = Fixture::new();
    fixture.library.insert(Arc::new(publish(LETTERS, 2)));
    let mut letter = event("m1", EventKind::Track, "Wrote");
    letter.properties = properties([("letter", "a".into())]);
    fixture.apply(CustomerCommand::Ingest(Box::new(letter)));
    fixture.now += SignedDuration::from_hours(25);
    let OutboxChange::Release(send) = fixture.apply(CustomerCommand::Wake).outbox[0] else {
        panic!("expected a released send")
    };
    fixture.apply(CustomerCommand::Permit { send, epoch: Epoch(1) });
    let history = fixture.apply(settle_as_accepted(send)).history;
    assert_eq!(format!("{:?}", history[0].input).replace(&format!("{send:?}"), "_"), expected);
}

#[test]
fn duplicates_are_detected_for_seven_days_even_if_the_event_was_removed() {
    let mut fixture = Fixture::new();
    let large = |number: u32| {
        let mut event = event(&format!("m{number}"), EventKind::Track, "Seen");
        event.properties = properties([("text", Value::String("x".repeat(1 << 20)))]);
        CustomerCommand::Ingest(Box::new(event))
    };
    for number in 0..12 {
        assert_eq!(fixture.apply(large(number)).response, CommandResponse::Ingest(IngestVerdict::Accepted));
    }
    assert!(fixture.customer.history().len() < 10, "the oldest were removed");
    fixture.now += SignedDuration::from_hours(7 * 24);
    assert_nothing_written(&fixture.apply(large(0)));
    assert_eq!(fixture.apply(large(0)).response, CommandResponse::Ingest(IngestVerdict::Duplicate(None)));
    fixture.now += SignedDuration::from_hours(1);
    assert_eq!(fixture.apply(large(0)).response, CommandResponse::Ingest(IngestVerdict::Accepted));
}

#[test]
fn duplicates_are_detected_by_their_former_message_id() {
    let mut fixture = Fixture::new();
    let mut is_accepted = |id: &str, former: Option<&str>, timestamp: &str| {
        let mut event = event(id, EventKind::Track, "Seen");
        event.former_message_id = former.map(|id| MessageId::new(id).unwrap());
        event.timestamp = timestamp.parse().ok();
        event.client_timestamp = Some(timestamp.to_owned());
        let response = fixture.apply(CustomerCommand::Ingest(Box::new(event))).response;
        fixture.now += SignedDuration::from_hours(4 * 24);
        response == CommandResponse::Ingest(IngestVerdict::Accepted)
    };
    let instant = "2026-03-01T09:00:00Z";
    assert!(is_accepted("old", None, instant));
    assert!(!is_accepted("new", Some("old"), instant));
    assert!(!is_accepted("new", Some("old"), instant), "after seven days, the same id and timestamp are a duplicate");
    assert!(is_accepted("new", Some("other"), instant));
    assert!(!is_accepted("new", None, instant));
}

#[test]
fn a_retry_of_a_dead_lettered_event_is_a_duplicate() {
    let mut fixture = Fixture::new();
    let failed = Box::new(sign_up("m1"));
    let decision = fixture.apply(CustomerCommand::SetAside { failed, dead_letter: "letter-1".to_owned() });
    assert_eq!((decision.response, decision.history.len()), (CommandResponse::SetAside { parked: false }, 1));
    assert!(fixture.customer.history().is_empty());
    assert_eq!(fixture.apply(sign_up("m1")).response, CommandResponse::Ingest(IngestVerdict::Duplicate(None)));
}

#[test]
fn a_failed_timer_is_disarmed_and_its_step_is_retried_after_a_publish() {
    let mut fixture = Fixture::new();
    fixture.apply(sign_up("m1"));
    fixture.now += SignedDuration::from_hours(25);
    let failed = Box::new(CustomerCommand::Wake);
    let decision = fixture.apply(CustomerCommand::SetAside { failed, dead_letter: "letter-1".to_owned() });
    let is_step_disarmed =
        |change: &TimerChange| matches!(change, TimerChange::Disarm { timer: TimerKey::Step(_), .. });
    assert!(decision.timers.iter().any(is_step_disarmed));
    assert_eq!(fixture.waiting(), Some(&WaitState::Faulted { dead_letter: "letter-1".to_owned() }));
    assert_nothing_written(&fixture.apply(CustomerCommand::Wake));

    fixture.library.insert(Arc::new(publish(JOURNEY, 2)));
    let decision = fixture.apply(CustomerCommand::Adopt);
    assert!(decision.wake_violations.is_empty());
    assert_eq!(fixture.waiting(), None, "the delay has passed meanwhile");
}

#[test]
fn resuming_retries_a_faulted_step() {
    let mut fixture = Fixture::new();
    fixture.apply(sign_up("m1"));
    fixture.now += SignedDuration::from_hours(25);
    fixture.apply(CustomerCommand::SetAside {
        failed: Box::new(CustomerCommand::Wake),
        dead_letter: "letter-1".to_owned(),
    });
    assert!(matches!(fixture.waiting(), Some(WaitState::Faulted { .. })));
    assert_eq!(fixture.apply(resume()).response, CommandResponse::Done);
    assert_eq!(fixture.waiting(), None, "the delay has passed meanwhile");
    assert_eq!(fixture.apply(resume()).response, CommandResponse::Unknown, "there is nothing left to resume");
}

#[test]
fn a_parked_customer_decides_nothing_until_resumed() {
    let mut fixture = Fixture::new();
    let set_aside = |id: &str| CustomerCommand::SetAside { failed: Box::new(sign_up(id)), dead_letter: id.to_owned() };
    for (id, parked) in [("m1", false), ("m2", false), ("m3", true)] {
        assert_eq!(fixture.apply(set_aside(id)).response, CommandResponse::SetAside { parked });
    }
    for command in [
        sign_up("m4"),
        CustomerCommand::Wake,
        CustomerCommand::Adopt,
        CustomerCommand::Permit { send: SendId(7), epoch: Epoch(1) },
    ] {
        let decision = fixture.apply(command);
        assert_eq!(decision.response, CommandResponse::Parked);
        assert_nothing_written(&decision);
    }
    assert_eq!(fixture.apply(sign_up("m1")).response, CommandResponse::Ingest(IngestVerdict::Duplicate(None)));
    assert_eq!(fixture.customer.parked(DefinitionsVersion(1)).unwrap().dead_letter, "m3");
    assert_eq!(fixture.apply(resume()).response, CommandResponse::Done);
    assert_eq!(fixture.apply(sign_up("m4")).response, CommandResponse::Ingest(IngestVerdict::Accepted));
}

#[test]
fn decision_time_is_monotonic() {
    let mut fixture = Fixture::new();
    let first = fixture.apply(sign_up("m1")).at;
    fixture.now -= SignedDuration::from_hours(1);
    assert_eq!(fixture.apply(sign_up("m2")).at, first);
}

#[test]
fn expired_events_are_removed_in_batches() {
    let mut fixture = Fixture::new();
    for day in 0..500 {
        fixture.now += SignedDuration::from_hours(24);
        fixture.apply(sign_up(&format!("m{day}")));
    }
    let kept = fixture.customer.history().len();
    assert!((400..=408).contains(&kept), "{kept} events are kept");
}

#[test]
fn a_shortened_retention_applies_to_an_idle_customer_at_once() {
    let mut fixture = Fixture::new();
    fixture.apply(CustomerCommand::Ingest(Box::new(event("m1", EventKind::Track, "Visited"))));
    fixture.now += SignedDuration::from_hours(24 * 40);
    assert!(fixture.apply(CustomerCommand::Wake).history.is_empty());
    fixture.settings.history_retention = SignedDuration::from_hours(24 * 21);
    assert!(!fixture.apply(CustomerCommand::Wake).history_removed.is_empty());
}
