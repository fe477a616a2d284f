//! A customer who is read from rows before every command decides as one who stays in memory, through whole lives under the
//! example documents; and what is too old is gone from the rows.

mod base_rows;
mod erasure;
mod rules;

use std::path::Path;
use std::sync::Arc;

use baton_customer::{
    Asked, AttemptOutcome, CommandResponse, Customer, CustomerCommand, Decision, DecisionEnvironment, DecisionSettings,
    IngestVerdict, SectionSet, TimerKey,
};
use baton_journey::library::Library;
use baton_journey::text::Source;
use baton_model::event::{Event, EventKind};
use baton_model::format::DataFormat;
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch, SendId};
use baton_model::profile::SendingPause;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::MessageStatus;
use baton_model::text_id::{CustomerId, EventName, MessageId, Owner};
use baton_model::time::{from_millis, saturating_add};
use baton_model::value::{EncodedFields, Fields, Value};
use baton_ports::record_store::{Keyspace, KeyspaceName, RecordStore};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::{SignedDuration, Timestamp};
use proptest::collection::vec;
use proptest::prelude::*;

use super::made_up::Choices;
use crate::engine::fjall::FjallStore;
use crate::records::{
    CustomerRows, TimerPlace, customer_row, decision_records, decision_writes, inputs, key, load_customer,
    load_customer_at_rest, load_events, outbox, timers_between,
};

/// The example documents as version 1.
fn examples() -> Library {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../journeys");
    let mut paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "yaml"));
    paths.sort();
    let text = |path: &Path| Source::new(&path.display().to_string(), &std::fs::read_to_string(path).unwrap());
    let sources: Vec<Source> = paths.iter().map(|path| text(path)).collect();
    let documents = baton_journey::parse::parse_all(&sources).unwrap();
    let definitions = baton_journey::publish(&documents, DefinitionsVersion(1), "400d".parse().unwrap()).unwrap();
    let mut library = Library::new();
    library.insert(Arc::new(definitions));
    library
}

fn settle(send: SendId, outcome: AttemptOutcome) -> CustomerCommand {
    let asked = Asked { provider: "relay".to_owned(), answer: "250 OK".to_owned(), extra_parts: 0 };
    CustomerCommand::Settle { send, attempt: None, outcome, asked }
}

/// One customer in memory, and the same one in rows.
struct Life {
    library: Library,
    settings: DecisionSettings,
    at: Timestamp,
    customer: Customer,
    /// The same, leaving older events to the rows before each command.
    leaving: Customer,
    /// The same as rows that were read before the first command.
    followed: CustomerRows,
    events: u64,
    /// The rows of the last decision.
    written: Vec<RowWrite>,
    rows: Arc<dyn Keyspace>,
    _folder: tempfile::TempDir,
}

impl Life {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
        let rows = store.open(&KeyspaceName::new("life").unwrap()).unwrap();
        let customer = Customer::new(CustomerId::new("ana").unwrap());
        let at = from_millis(1_704_700_000_000);
        let leaving = customer.clone();
        let library = examples();
        let settings = DecisionSettings::default();
        let followed = CustomerRows::read(rows.as_ref(), customer.id()).unwrap();
        Self {
            library,
            settings,
            at,
            customer,
            leaving,
            followed,
            events: 0,
            written: Vec::new(),
            rows,
            _folder: folder,
        }
    }

    fn of_format_8() -> Self {
        let mut life = Self::new();
        life.settings.format = DataFormat(8);
        life
    }

    /// Carries a command out in memory and on what the rows give, which must decide alike, and writes the rows.
    #[track_caller]
    fn command(&mut self, command: CustomerCommand) -> Decision {
        let environment = DecisionEnvironment {
            library: &self.library,
            cluster: ClusterId(1),
            epoch: Epoch(1),
            settings: &self.settings,
            at: self.at,
        };
        let id = self.customer.id().clone();
        let loaded = load_customer(self.rows.as_ref(), &id).unwrap();
        let mut loaded = loaded.unwrap_or_else(|| Customer::new(id.clone()));
        assert_eq!(format!("{:?}", loaded.sections()), format!("{:?}", self.customer.sections()));
        assert_eq!(loaded.history(), self.customer.history());
        let event_index = |customer: &Customer| -> Vec<_> {
            customer.event_entries(0..u64::MAX).map(|event| (event.number, event.message_id_hash)).collect()
        };
        let events_before = event_index(&self.customer);
        let decision = self.customer.apply(command.clone(), &environment);
        // When the state of rules is written depends on what was in memory.
        let without_rules = |decision: Decision| {
            let rules = SectionSet::RULES.with(SectionSet::RULES_POSITION).with(SectionSet::CHECKPOINT);
            Decision { sections: decision.sections.without(rules), ..decision }
        };
        let check = |other: Decision| assert_eq!(without_rules(other), without_rules(decision.clone()));
        check(loaded.apply(command.clone(), &environment));
        let at_rest = load_customer_at_rest(self.rows.as_ref(), &id).unwrap();
        let mut at_rest = at_rest.unwrap_or_else(|| Customer::new(id.clone()));
        assert_eq!(event_index(&at_rest), events_before);
        check(self.decided_without_past(&mut at_rest, command.clone(), &environment));
        let mut leaving = self.leaving.clone();
        leaving.evict_older_events();
        check(self.decided_without_past(&mut leaving, command.clone(), &environment));
        self.leaving = leaving;
        let mut followed = self.followed.clone().into_customer(id).unwrap();
        check(self.decided_without_past(&mut followed, command, &environment));
        self.write(&decision);
        self.check_indexes();
        decision
    }

    /// Writes the rows of a decision, and has them followed. A batch may come twice.
    fn write(&mut self, decision: &Decision) {
        let writes = decision_writes(&mut self.customer, decision, self.settings.format);
        self.rows.write(&writes).unwrap();
        self.leaving.state_rows = self.customer.state_rows.clone();
        self.written.clone_from(&writes);
        for row in writes.iter().chain(&writes) {
            if let Some((customer, part)) = customer_row(&row.key) {
                assert_eq!(customer, self.customer.id().as_str());
                self.followed.write(part, row.value.as_deref()).unwrap();
            }
        }
    }

    /// What a customer decides whose past is in the rows, and who is given it once they ask.
    #[track_caller]
    fn decided_without_past(
        &self,
        customer: &mut Customer,
        command: CustomerCommand,
        environment: &DecisionEnvironment<'_>,
    ) -> Decision {
        let sections = format!("{:?}", customer.sections());
        let decision = customer.apply(command.clone(), environment);
        if decision.response != CommandResponse::EventsNeeded {
            return decision;
        }
        assert!(decision.sections.is_empty() && decision.history.is_empty());
        assert_eq!(format!("{:?}", customer.sections()), sections);
        let events = load_events(self.rows.as_ref(), customer.id(), customer.events_on_disk()).unwrap();
        customer.load_events(events).unwrap();
        customer.apply(command, environment)
    }

    /// The rows by which a shard finds work are those of the customer's state.
    #[track_caller]
    fn check_indexes(&self) {
        let sections = self.customer.sections();
        let rows = timers_between(self.rows.as_ref(), Timestamp::MIN, Timestamp::MAX, usize::MAX).unwrap();
        let mut armed: Vec<_> = sections.timers.armed.iter().map(|(timer, due)| (*due, *timer)).collect();
        armed.sort_unstable();
        assert_eq!(rows.into_iter().map(|(due, _, timer)| (due, timer)).collect::<Vec<_>>(), armed);
        for (send, customer) in outbox(self.rows.as_ref(), usize::MAX).unwrap() {
            assert_eq!(&customer, self.customer.id());
            assert!(sections.ledger.get(send).is_some_and(|send| !send.is_final()), "{send} is over");
        }
    }

    fn pass(&mut self, hours: i64) {
        self.at = saturating_add(self.at, SignedDuration::from_hours(hours));
    }

    fn event(&mut self, kind: EventKind, name: &str, fields: &[(&str, Value)]) -> CustomerCommand {
        self.events += 1;
        let fields: Fields = fields.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect();
        let (properties, traits) =
            if kind == EventKind::Identify { (Fields::new(), fields) } else { (fields, Fields::new()) };
        CustomerCommand::Ingest(Box::new(Event {
            message_id: MessageId::new(&format!("m{}", self.events)).unwrap(),
            former_message_id: None,
            kind,
            name: EventName::new(name).unwrap(),
            client_timestamp: None,
            timestamp: None,
            sent_at: None,
            historical: false,
            properties: properties.into(),
            context: EncodedFields::default(),
            traits,
        }))
    }

    fn some_send(&self, choices: &mut Choices<'_>) -> SendId {
        let sends: Vec<SendId> = self.customer.sections().ledger.sends().iter().map(|send| send.id).collect();
        if sends.is_empty() { SendId(1) } else { choices.one_of(&sends) }
    }

    fn some_command(&mut self, choices: &mut Choices<'_>) -> CustomerCommand {
        let send = self.some_send(choices);
        let by = Owner::new("ops").unwrap();
        let reason = Reason::new(ReasonCode::QuietHours, "because");
        let cart = [("cart_id", Value::from("c1")), ("value", Value::from(50.0)), ("total", Value::from(20.0))];
        match choices.one_of(&[0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]) {
            0 => self.event(EventKind::Track, "Order Completed", &cart),
            1 => self.event(EventKind::Track, "Cart Updated", &cart),
            2 => self.event(EventKind::Track, "Cart Emptied", &cart),
            3 => self.event(EventKind::Identify, "identify", &[("timezone", "Asia/Tokyo".into())]),
            4 | 5 => CustomerCommand::Wake,
            6 => CustomerCommand::Permit { send, epoch: Epoch(1) },
            7 => settle(send, AttemptOutcome::Accepted),
            8 => settle(send, AttemptOutcome::InDoubt(reason)),
            9 => CustomerCommand::Report {
                send,
                status: MessageStatus::Opened,
                at: self.at,
                detail: String::new(),
                attempted: true,
            },
            10 => CustomerCommand::Pause(SendingPause { by, reason: "asked".to_owned(), since: self.at, until: None }),
            _ => CustomerCommand::Resume { by, reason: "back".to_owned() },
        }
    }

    /// A customer who may be written to.
    fn reachable(&mut self) {
        let email = self.event(EventKind::Identify, "identify", &[("email", "ana@example.org".into())]);
        self.command(email);
        let purpose = [("purpose", "personalised_marketing".into()), ("status", "granted".into())];
        let consent = self.event(EventKind::Track, "Consent Changed", &purpose);
        self.command(consent);
        assert_eq!(self.customer.sections().profile.consents.len(), 1);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(24) })]
    #[test]
    fn a_customer_from_rows_decides_as_one_in_memory(bytes in vec(any::<u8>(), 0..150)) {
        let mut life = Life::of_format_8();
        life.reachable();
        let mut choices = Choices::new(&bytes);
        for step in 0..80 {
            if step == bytes.len() % 50 {
                life.settings.format = DataFormat::BASE_ROWS;
            }
            let command = life.some_command(&mut choices);
            life.command(command);
            life.pass(choices.one_of(&[0, 1, 7, 60, 24 * 40]));
            match choices.one_of(&[0, 1, 2, 2, 2, 2]) {
                0 => life.followed = CustomerRows::read(life.rows.as_ref(), life.customer.id()).unwrap(),
                1 => life.followed = CustomerRows::of(choices.one_of(&[&life.customer, &life.leaving])),
                _ => {}
            }
        }
    }
}

/// What the property tries is no life without messages.
#[test]
fn a_message_is_sent_by_a_customer_from_rows() {
    let mut life = Life::new();
    life.reachable();
    let order = life.event(EventKind::Track, "Order Completed", &[]);
    life.command(order);
    life.pass(12);
    life.command(CustomerCommand::Wake);
    let released = outbox(life.rows.as_ref(), usize::MAX).unwrap();
    assert!(!released.is_empty(), "{:?}", life.customer.sections());
    let send = released[0].0;
    life.command(CustomerCommand::Permit { send, epoch: Epoch(1) });
    life.command(settle(send, AttemptOutcome::Accepted));
    assert!(outbox(life.rows.as_ref(), usize::MAX).unwrap().iter().all(|(left, _)| *left != send));
}

/// The counters of the head follow from the input, and the next decision, which is read from the rows, knows them.
#[test]
fn an_event_that_changes_nothing_else_is_one_row() {
    let mut life = Life::new();
    let first = life.event(EventKind::Page, "Home", &[]);
    life.command(first);
    for _ in 0..2 {
        life.pass(1);
        let page = life.event(EventKind::Page, "Home", &[]);
        life.command(page);
        assert_eq!(life.written.len(), 1);
    }
    let order = life.event(EventKind::Track, "Order Completed", &[]);
    life.command(order);
}

/// What a page tells counts only if all before it is told as well; else old events would be taken twice.
#[test]
fn a_page_with_a_hole_before_it_is_not_believed() {
    let mut life = Life::of_format_8();
    let first = life.event(EventKind::Page, "Home", &[]);
    life.command(first.clone());
    for _ in 0..70 {
        let page = life.event(EventKind::Page, "Home", &[]);
        life.command(page);
    }
    let hole = RowWrite { key: crate::records::legacy::page_key(life.customer.id(), 0), value: None };
    life.rows.write(&[hole]).unwrap();
    assert_eq!(life.command(first).response, CommandResponse::Ingest(IngestVerdict::Duplicate));
}

/// Whoever follows the rows believes the same pages as whoever reads them.
#[test]
fn a_page_behind_a_hole_counts_once_what_was_before_it_has_left() {
    let mut life = Life::of_format_8();
    for _ in 0..64 {
        let page = life.event(EventKind::Page, "Home", &[]);
        life.command(page);
    }
    life.rows.write(&[RowWrite { key: crate::records::legacy::page_key(life.customer.id(), 0), value: None }]).unwrap();
    life.followed = CustomerRows::read(life.rows.as_ref(), life.customer.id()).unwrap();
    // With the last of these there is too much of the customer by some events.
    let text = Value::String("x".repeat((1 << 20) - 1_100));
    for _ in 0..8 {
        let large = life.event(EventKind::Track, "Seen", &[("text", text.clone())]);
        life.command(large);
    }
    let first = life.customer.sections().head.first_input.0;
    assert!((33..64).contains(&first), "{first}");
    let order = life.event(EventKind::Track, "Order Completed", &[]);
    life.command(order);
}

#[test]
fn rows_that_are_too_old_are_gone() {
    let mut life = Life::new();
    for _ in 0..2_500 {
        let seen = life.event(EventKind::Page, "Home", &[]);
        let environment = DecisionEnvironment {
            library: &life.library,
            cluster: ClusterId(1),
            epoch: Epoch(1),
            settings: &life.settings,
            at: life.at,
        };
        let decision = life.customer.apply(seen, &environment);
        life.write(&decision);
    }
    life.leaving = life.customer.clone();
    let order = life.event(EventKind::Track, "Order Completed", &[]);
    assert!(!life.command(order).records.is_empty());
    let left = |life: &Life| {
        let id = life.customer.id();
        let inputs = inputs(life.rows.as_ref(), id, u64::MAX, usize::MAX).unwrap().len();
        (inputs, decision_records(life.rows.as_ref(), id).map(Result::unwrap).count())
    };
    assert!(left(&life).0 > 2_500);

    life.pass(24 * 500);
    let decision = life.command(CustomerCommand::Wake);
    assert_eq!(decision.history_removed, 1..1_001);
    assert!(decision.records_removed.contains(&1));
    let mut removed = 1_000;
    while life.customer.sections().head.first_input.0 <= 2_501 {
        life.at = saturating_add(life.at, SignedDuration::from_millis(1));
        let decision = life.command(CustomerCommand::Wake);
        let count = decision.history_removed.end - decision.history_removed.start;
        assert!((1..=1_000).contains(&count), "{count} rows");
        removed += count;
    }
    let head = life.customer.sections().head;
    assert_eq!(head.first_input.0, removed + 1);
    let kept = (head.next_input.0 - head.first_input.0, head.next_record - head.first_record);
    assert_eq!(left(&life), (usize::try_from(kept.0).unwrap(), usize::try_from(kept.1).unwrap()));
    assert!(life.customer.history().is_empty());
}

/// Events that leave before a repeat of them may come leave their message ids behind.
#[test]
fn message_ids_that_outlive_their_events_are_rows_until_they_are_too_old() {
    let mut life = Life::new();
    let text = Value::String("x".repeat(1 << 20));
    let all: Vec<CustomerCommand> =
        (0..12).map(|_| life.event(EventKind::Track, "Seen", &[("text", text.clone())])).collect();
    for event in &all {
        life.command(event.clone());
    }
    let ids = |life: &Life| {
        let number = |number| life.rows.get(&key::seen(life.customer.id(), number)).unwrap().is_some();
        (0..12).filter(|at| number(*at)).count()
    };
    let kept = ids(&life);
    assert!(kept > 2, "{kept} events have left");
    life.followed = CustomerRows::of(&life.customer);
    assert_eq!(life.command(all[0].clone()).response, CommandResponse::Ingest(IngestVerdict::Duplicate));
    life.pass(24 * 30);
    life.command(CustomerCommand::Wake);
    assert_eq!(ids(&life), 0);
}

#[test]
fn timers_are_found_up_to_an_instant_and_go_on_behind_the_last_one() {
    let life = Life::new();
    let due = [Timestamp::MIN, from_millis(-1), from_millis(0), from_millis(0), from_millis(1), Timestamp::MAX];
    let armed = [TimerKey::Segments, TimerKey::Sends].into_iter().cycle().zip(due);
    let write = |(timer, due)| RowWrite {
        key: key::timer(due, life.customer.id(), timer),
        value: Some(Bytes::from_static(&[1])),
    };
    life.rows.write(&armed.map(write).collect::<Vec<_>>()).unwrap();
    let check = |after, until, limit, expected: &[Timestamp]| {
        let found = timers_between(life.rows.as_ref(), after, until, limit).unwrap();
        assert_eq!(found.into_iter().map(|(due, _, _)| due).collect::<Vec<_>>(), expected);
    };
    check(Timestamp::MIN, Timestamp::MAX, usize::MAX, &due);
    check(Timestamp::MIN, from_millis(0), usize::MAX, &due[..4]);
    check(from_millis(-1), from_millis(0), usize::MAX, &due[2..4]);
    check(from_millis(0), Timestamp::MAX, usize::MAX, &due[4..]);
    check(from_millis(-1), Timestamp::MAX, 1, &due[2..3]);
    check(from_millis(0), from_millis(0), usize::MAX, &[]);
    let mut found = Vec::new();
    let mut place = TimerPlace::Instant(Timestamp::MIN);
    for _ in &due {
        let next = timers_between(life.rows.as_ref(), place, Timestamp::MAX, 1).unwrap().remove(0);
        found.push(next.clone());
        place = TimerPlace::Timer(next);
    }
    assert_eq!(found, timers_between(life.rows.as_ref(), Timestamp::MIN, Timestamp::MAX, 10).unwrap());
}

/// A profile step can wrap what it finds; what comes of it must stay readable.
#[test]
fn a_trait_that_wraps_itself_ends_at_a_bound() {
    const WRAP: &str = "kind: Journey\nid: wrap\ncategory: transactional\nentry: {event: Wrap}\nsteps:\n  - \
        {id: wrap, update_profile: {set: {wrapped: '[customer.traits.wrapped]'}}}\n";
    let mut life = Life::new();
    let documents = baton_journey::parse(&Source::new("wrap.yaml", WRAP)).unwrap();
    let definitions = baton_journey::publish(&documents, DefinitionsVersion(2), "400d".parse().unwrap()).unwrap();
    life.library.insert(Arc::new(definitions));
    let first = life.event(EventKind::Identify, "identify", &[("wrapped", 1i64.into())]);
    life.command(first);
    for _ in 0..Value::NESTING_MAX + 70 {
        let again = life.event(EventKind::Track, "Wrap", &[]);
        life.command(again);
    }
    let wrapped = &life.customer.sections().profile.traits.get("wrapped").unwrap();
    assert!(wrapped.is_deeper_than(Value::NESTING_MAX - 1), "it was wrapped up to the bound");
    assert!(!wrapped.is_deeper_than(Value::NESTING_MAX), "and not beyond");
}
