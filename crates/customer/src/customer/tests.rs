//! What scenarios cannot say: commands that nobody writes in a script, and decisions that are given up.

mod corrections;
mod erasure;
mod expensive_rules;
mod explained;
mod failed_timers;
mod merging;
mod order;
mod retention;
mod sampled;
mod statements;
mod support;
mod unaffected;
mod unsigned;

use std::sync::Arc;

use baton_journey::library::Library;
use baton_journey::text::Source;
use baton_model::decision::DecisionOutcome;
use baton_model::event::{Event, EventKind};
use baton_model::format::DataFormat;
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch, SendId};
use baton_model::reason::ReasonCode;
use baton_model::text_id::{CustomerId, EventName, MessageId, Owner};
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::{SignedDuration, Timestamp};

use super::Customer;
use crate::{
    Answer, Asked, AttemptOutcome, Command, Decision, Environment, IngestAnswer, OutboxChange, Settings, TimerChange,
    TimerKey, Waiting,
};

const JOURNEY: &str = "kind: Journey
id: patient
category: transactional
entry: {event: Signed Up}
steps:
  - {id: wait, delay: {for: 1d}}
  - {id: done, exit: completed}
";

/// Keeps each letter for a day, and then says so.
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

/// A provider that is called `relay` took the message.
fn settled(send: SendId) -> Command {
    let asked = Asked { provider: "relay".to_owned(), answer: "250 OK".to_owned(), extra_parts: 0 };
    Command::Settle { send, attempt: None, outcome: AttemptOutcome::Accepted, asked }
}

struct Bench {
    customer: Customer,
    library: Library,
    settings: Settings,
    now: Timestamp,
}

impl Bench {
    fn new() -> Self {
        let mut library = Library::new();
        library.insert(Arc::new(publish(JOURNEY, 1)));
        Self {
            customer: Customer::new(CustomerId::new("ana").unwrap()),
            library,
            settings: Settings::default(),
            now: "2024-01-08T09:00:00Z".parse().unwrap(),
        }
    }

    fn apply(&mut self, command: Command) -> Decision {
        let environment = Environment {
            library: &self.library,
            cluster: ClusterId(1),
            epoch: Epoch(1),
            settings: &self.settings,
            at: self.now,
        };
        self.customer.apply(command, &environment)
    }

    fn waiting(&self) -> Option<&Waiting> {
        let live = &self.customer.sections().enrolments.live;
        live.values().next().map(|enrolment| &enrolment.position.waiting)
    }
}

fn publish(text: &str, version: u64) -> baton_journey::definitions::Definitions {
    let documents = baton_journey::parse(&Source::new("test.yaml", text)).unwrap();
    baton_journey::publish(&documents, DefinitionsVersion(version), "400d".parse().unwrap()).unwrap()
}

fn event(id: &str, kind: EventKind, name: &str) -> Event {
    Event {
        message_id: MessageId::new(id).unwrap(),
        former_message_id: None,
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

fn sign_up(id: &str) -> Command {
    Command::Ingest(Box::new(event(id, EventKind::Track, "Signed Up")))
}

fn resume() -> Command {
    Command::Resume { by: Owner::new("eve").unwrap(), reason: String::new() }
}

fn assert_nothing_written(decision: &Decision) {
    assert!(decision.sections.is_empty());
    assert!(decision.history.is_empty() && decision.records.is_empty());
    assert!(decision.timers.is_empty() && decision.outbox.is_empty() && decision.memberships.is_empty());
}

#[test]
fn what_the_customer_does_not_know_writes_nothing() {
    let mut bench = Bench::new();
    bench.apply(sign_up("m1"));
    let send = SendId(7);
    for command in [Command::Wake, Command::Permit { send, epoch: Epoch(1) }, settled(send), sign_up("m1")] {
        let before = bench.customer.clone();
        let decision = bench.apply(command);
        assert_nothing_written(&decision);
        assert_eq!(before.sections().head, bench.customer.sections().head);
    }
}

#[test]
fn a_profile_that_would_be_too_large_is_rejected_and_everything_stays() {
    let mut bench = Bench::new();
    let mut large = event("m1", EventKind::Identify, "identify");
    for number in 0..100 {
        large.traits.insert(format!("trait-{number}"), Value::String("x".repeat(700)));
    }
    let decision = bench.apply(Command::Ingest(Box::new(large)));
    let Answer::Ingest(IngestAnswer::Rejected(rejection)) = &decision.answer else {
        panic!("{:?}", decision.answer);
    };
    assert_eq!((rejection.reason, rejection.field.as_str()), (ReasonCode::CustomerTooLarge, "traits"));
    assert_nothing_written(&decision);
    assert!(bench.customer.history().is_empty());
}

fn properties<const COUNT: usize>(fields: [(&str, Value); COUNT]) -> EncodedFields {
    fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Writes letters of that many bytes until one finds no room; every event is taken.
fn write_letters(bench: &mut Bench, bytes: usize) -> usize {
    for count in 0.. {
        let mut letter = event(&format!("{bytes}-{count}"), EventKind::Track, "Wrote");
        let id = letter.message_id.as_str().into();
        letter.properties = properties([("letter", id), ("text", Value::String("x".repeat(bytes)))]);
        let decision = bench.apply(Command::Ingest(Box::new(letter)));
        assert_eq!(decision.answer, Answer::Ingest(IngestAnswer::Accepted));
        if let DecisionOutcome::EntryRefused { reason, .. } = &decision.records[0].verdict {
            assert_eq!(reason.code, ReasonCode::CustomerTooLarge);
            return count;
        }
    }
    unreachable!("letters without end")
}

#[test]
fn a_full_customer_enters_nothing_more_and_all_else_goes_on() {
    let mut bench = Bench::new();
    bench.library.insert(Arc::new(publish(LETTERS, 2)));
    let letters: usize = [30_000, 1_000, 0].into_iter().map(|bytes| write_letters(&mut bench, bytes)).sum();
    bench.now += SignedDuration::from_hours(25);
    let woken = bench.apply(Command::Wake);
    assert_eq!((woken.answer, woken.outbox.len()), (Answer::Done, letters), "every timer fires and adds a send");

    let mut withdrawal = event("no", EventKind::Track, "Consent Changed");
    withdrawal.properties = properties([("purpose", "ads".into()), ("status", "denied".into())]);
    assert_eq!(bench.apply(Command::Ingest(Box::new(withdrawal))).answer, Answer::Ingest(IngestAnswer::Accepted));
    assert_eq!(bench.customer.sections().profile.consents.len(), 1);

    let OutboxChange::Release(send) = woken.outbox[0] else { panic!("{:?}", woken.outbox) };
    bench.apply(Command::Permit { send, epoch: Epoch(1) });
    bench.apply(settled(send));
    assert_eq!(bench.customer.sections().ledger.get(send).unwrap().state.name(), "accepted");
}

#[test]
fn who_was_asked_is_kept_once_all_nodes_read_it() {
    for (format, kept) in [
        (DataFormat::SERVED_SCHEDULES, "Outcome { send: _, outcome: Accepted }"),
        (
            DataFormat::ATTEMPT_RESPONSES,
            "Attempted { send: _, outcome: Accepted, \
             asked: Asked { provider: \"relay\", answer: \"250 OK\", extra_parts: 0 }, only_noted: false }",
        ),
    ] {
        let mut bench = Bench::new();
        bench.settings.format = format;
        bench.library.insert(Arc::new(publish(LETTERS, 2)));
        let mut letter = event("m1", EventKind::Track, "Wrote");
        letter.properties = properties([("letter", "a".into())]);
        bench.apply(Command::Ingest(Box::new(letter)));
        bench.now += SignedDuration::from_hours(25);
        let OutboxChange::Release(send) = bench.apply(Command::Wake).outbox[0] else { panic!("nothing is sent") };
        bench.apply(Command::Permit { send, epoch: Epoch(1) });
        let history = bench.apply(settled(send)).history;
        assert_eq!(format!("{:?}", history[0].input).replace(&format!("{send:?}"), "_"), kept);
    }
}

#[test]
fn a_repeat_is_known_for_seven_days_also_when_its_event_was_removed() {
    let mut bench = Bench::new();
    let large = |number: u32| {
        let mut event = event(&format!("m{number}"), EventKind::Track, "Seen");
        event.properties = properties([("text", Value::String("x".repeat(1 << 20)))]);
        Command::Ingest(Box::new(event))
    };
    for number in 0..12 {
        assert_eq!(bench.apply(large(number)).answer, Answer::Ingest(IngestAnswer::Accepted));
    }
    assert!(bench.customer.history().len() < 10, "the oldest were removed");
    bench.now += SignedDuration::from_hours(7 * 24);
    assert_nothing_written(&bench.apply(large(0)));
    assert_eq!(bench.apply(large(0)).answer, Answer::Ingest(IngestAnswer::Duplicate));
    bench.now += SignedDuration::from_hours(1);
    assert_eq!(bench.apply(large(0)).answer, Answer::Ingest(IngestAnswer::Accepted));
}

#[test]
fn an_event_is_known_by_the_name_that_it_had_before() {
    let mut bench = Bench::new();
    let mut named = |id: &str, former: Option<&str>, timestamp: &str| {
        let mut event = event(id, EventKind::Track, "Seen");
        event.former_message_id = former.map(|id| MessageId::new(id).unwrap());
        (event.timestamp, event.client_timestamp) = (timestamp.parse().ok(), Some(timestamp.to_owned()));
        let answer = bench.apply(Command::Ingest(Box::new(event))).answer;
        bench.now += SignedDuration::from_hours(4 * 24);
        answer == Answer::Ingest(IngestAnswer::Accepted)
    };
    let instant = "2026-03-01T09:00:00Z";
    assert!(named("old", None, instant));
    assert!(!named("new", Some("old"), instant));
    assert!(!named("new", Some("old"), instant), "after eight days its timestamp is known, too");
    assert!(named("new", Some("other"), instant));
    assert!(!named("new", None, instant));
}

#[test]
fn an_event_that_was_set_aside_is_a_repeat_when_it_comes_again() {
    let mut bench = Bench::new();
    let failed = Box::new(sign_up("m1"));
    let decision = bench.apply(Command::SetAside { failed, dead_letter: "letter-1".to_owned() });
    assert_eq!((decision.answer, decision.history.len()), (Answer::SetAside { parked: false }, 1));
    assert!(bench.customer.history().is_empty());
    assert_eq!(bench.apply(sign_up("m1")).answer, Answer::Ingest(IngestAnswer::Duplicate));
}

#[test]
fn a_timer_whose_decision_failed_is_gone_and_its_enrolment_runs_again_after_the_next_publish() {
    let mut bench = Bench::new();
    bench.apply(sign_up("m1"));
    bench.now += SignedDuration::from_hours(25);
    let failed = Box::new(Command::Wake);
    let decision = bench.apply(Command::SetAside { failed, dead_letter: "letter-1".to_owned() });
    let gone = |change: &TimerChange| matches!(change, TimerChange::Disarm { timer: TimerKey::Step(_), .. });
    assert!(decision.timers.iter().any(gone));
    assert_eq!(bench.waiting(), Some(&Waiting::Faulted { dead_letter: "letter-1".to_owned() }));
    assert_nothing_written(&bench.apply(Command::Wake));

    bench.library.insert(Arc::new(publish(JOURNEY, 2)));
    let decision = bench.apply(Command::Adopt);
    assert!(decision.wake_violations.is_empty());
    assert_eq!(bench.waiting(), None, "the delay has passed meanwhile");
}

#[test]
fn a_person_can_have_a_parked_step_tried_again() {
    let mut bench = Bench::new();
    bench.apply(sign_up("m1"));
    bench.now += SignedDuration::from_hours(25);
    bench.apply(Command::SetAside { failed: Box::new(Command::Wake), dead_letter: "letter-1".to_owned() });
    assert!(matches!(bench.waiting(), Some(Waiting::Faulted { .. })));
    assert_eq!(bench.apply(resume()).answer, Answer::Done);
    assert_eq!(bench.waiting(), None, "the delay has passed meanwhile");
    assert_eq!(bench.apply(resume()).answer, Answer::Unknown, "there is nothing left to resume");
}

#[test]
fn a_parked_customer_decides_nothing_until_somebody_resumes() {
    let mut bench = Bench::new();
    let set_aside = |id: &str| Command::SetAside { failed: Box::new(sign_up(id)), dead_letter: id.to_owned() };
    for (id, parked) in [("m1", false), ("m2", false), ("m3", true)] {
        assert_eq!(bench.apply(set_aside(id)).answer, Answer::SetAside { parked });
    }
    for command in [sign_up("m4"), Command::Wake, Command::Adopt, Command::Permit { send: SendId(7), epoch: Epoch(1) }]
    {
        let decision = bench.apply(command);
        assert_eq!(decision.answer, Answer::Parked);
        assert_nothing_written(&decision);
    }
    assert_eq!(bench.apply(sign_up("m1")).answer, Answer::Ingest(IngestAnswer::Duplicate));
    assert_eq!(bench.customer.parked(DefinitionsVersion(1)).unwrap().dead_letter, "m3");
    assert_eq!(bench.apply(resume()).answer, Answer::Done);
    assert_eq!(bench.apply(sign_up("m4")).answer, Answer::Ingest(IngestAnswer::Accepted));
}

#[test]
fn time_never_goes_back() {
    let mut bench = Bench::new();
    let first = bench.apply(sign_up("m1")).at;
    bench.now -= SignedDuration::from_hours(1);
    assert_eq!(bench.apply(sign_up("m2")).at, first);
}

#[test]
fn rows_leave_in_ranges_when_they_are_too_old() {
    let mut bench = Bench::new();
    for day in 0..500 {
        bench.now += SignedDuration::from_hours(24);
        bench.apply(sign_up(&format!("m{day}")));
    }
    let kept = bench.customer.history().len();
    assert!((400..=408).contains(&kept), "{kept} events are kept");
}
