//! Tests that a customer who is reloaded from their rows before every command decides exactly like one who stays in
//! memory, and that expired rows are deleted. `Fixture` runs one customer through the repository's example journeys on
//! a real store.

mod base_rows;
mod erasure;
mod rules;

use std::path::Path;
use std::sync::Arc;

use baton_customer::{
    AttemptOutcome, CommandResponse, Customer, CustomerCommand, Decision, DecisionEnvironment, DecisionSettings,
    IngestVerdict, ProviderReply, SectionSet, TimerKey,
};
use baton_journey::library::DefinitionsLibrary;
use baton_journey::text::SourceText;
use baton_model::event::{Event, EventKind};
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

use super::generator::Choices;
use crate::engine::fjall::FjallStore;
use crate::records::{
    CustomerRows, TimerCursor, customer_row, decision_records, decision_writes, inputs, key, load_customer,
    load_customer_lazily, load_events, outbox, timers_between,
};

/// A reachable customer of format 8, with a row for each section, a released message and two pages of the event index.
/// Their first event is the page view `m1`.
const SECTION_ROWS: &str = "section-rows-1.txt";

/// Publishes the example documents in `journeys/` as version 1.
fn example_library() -> DefinitionsLibrary {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../journeys");
    let mut paths: Vec<_> = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "yaml"));
    paths.sort();
    let text = |path: &Path| SourceText::new(&path.display().to_string(), &std::fs::read_to_string(path).unwrap());
    let sources: Vec<SourceText> = paths.iter().map(|path| text(path)).collect();
    let documents = baton_journey::parse::parse_all(&sources).unwrap();
    let definitions = baton_journey::publish(&documents, DefinitionsVersion(1), "400d".parse().unwrap()).unwrap();
    let mut library = DefinitionsLibrary::new();
    library.insert(Arc::new(definitions));
    library
}

/// Returns the command that reports the outcome of a delivery attempt.
fn outcome_command(send: SendId, outcome: AttemptOutcome) -> CustomerCommand {
    let reply = ProviderReply { provider: "relay".to_owned(), response: "250 OK".to_owned(), extra_parts: 0 };
    CustomerCommand::Settle { send, attempt: None, outcome, provider_reply: reply }
}

/// One customer, kept both in memory and in a temporary store.
struct Fixture {
    library: DefinitionsLibrary,
    settings: DecisionSettings,
    at: Timestamp,
    customer: Customer,
    /// A copy of the customer that evicts its older events from memory before each command.
    evicting: Customer,
    /// The customer as a follower's standby cache has them: read once, then updated with each write.
    standby: CustomerRows,
    event_count: u64,
    /// The writes of the last decision.
    written: Vec<RowWrite>,
    rows: Arc<dyn Keyspace>,
    _directory: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
        let rows = store.open(&KeyspaceName::new("customers").unwrap()).unwrap();
        let customer = Customer::new(CustomerId::new("ana").unwrap());
        let at = from_millis(1_704_700_000_000);
        let evicting = customer.clone();
        let library = example_library();
        let settings = DecisionSettings::default();
        let standby = CustomerRows::read(rows.as_ref(), customer.id()).unwrap();
        Self {
            library,
            settings,
            at,
            customer,
            evicting,
            standby,
            event_count: 0,
            written: Vec::new(),
            rows,
            _directory: directory,
        }
    }

    /// Returns a fixture whose customer has the rows of a golden file. Its next event is `m1001`.
    fn with_recorded_rows(name: &str) -> Self {
        let mut fixture = Self::new();
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/compatibility/golden").join(name);
        let row = |line: &str| {
            let (key, value) = line.split_once(' ').unwrap();
            RowWrite { key: hex::decode(key).unwrap().into(), value: Some(hex::decode(value).unwrap().into()) }
        };
        fixture.rows.write(&std::fs::read_to_string(path).unwrap().lines().map(row).collect::<Vec<_>>()).unwrap();
        fixture.customer = load_customer(fixture.rows.as_ref(), fixture.customer.id()).unwrap().unwrap();
        fixture.evicting = fixture.customer.clone();
        fixture.standby = CustomerRows::read(fixture.rows.as_ref(), fixture.customer.id()).unwrap();
        fixture.at = fixture.customer.sections().head.at;
        fixture.event_count = 1_000;
        fixture
    }

    /// Applies `command` to the in-memory customer and to each reloaded or cached copy, asserts that all decide the
    /// same, and writes the rows.
    #[track_caller]
    fn apply_and_check(&mut self, command: CustomerCommand) -> Decision {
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
        // Ignore the cached rule state, because when it is written depends on which events were in memory.
        let without_rules = |decision: Decision| {
            let rules = SectionSet::RULES.with(SectionSet::RULES_POSITION).with(SectionSet::CHECKPOINT);
            Decision { sections: decision.sections.without(rules), ..decision }
        };
        let check = |other: Decision| assert_eq!(without_rules(other), without_rules(decision.clone()));
        check(loaded.apply(command.clone(), &environment));
        let lazy = load_customer_lazily(self.rows.as_ref(), &id).unwrap();
        let mut lazy = lazy.unwrap_or_else(|| Customer::new(id.clone()));
        assert_eq!(event_index(&lazy), events_before);
        check(self.apply_loading_events(&mut lazy, command.clone(), &environment));
        let mut evicting = self.evicting.clone();
        evicting.evict_older_events();
        check(self.apply_loading_events(&mut evicting, command.clone(), &environment));
        self.evicting = evicting;
        let mut standby = self.standby.clone().into_customer(id).unwrap();
        check(self.apply_loading_events(&mut standby, command, &environment));
        self.write(&decision);
        self.check_indexes();
        decision
    }

    /// Writes a decision's rows to the store and the standby. The standby gets them twice, because a batch can be
    /// applied again.
    fn write(&mut self, decision: &Decision) {
        let writes = decision_writes(&mut self.customer, decision);
        self.rows.write(&writes).unwrap();
        self.evicting.state_rows = self.customer.state_rows.clone();
        self.written.clone_from(&writes);
        for row in writes.iter().chain(&writes) {
            if let Some((customer, part)) = customer_row(&row.key) {
                assert_eq!(customer, self.customer.id().as_str());
                self.standby.write(part, row.value.as_deref()).unwrap();
            }
        }
    }

    /// Applies `command` to a customer whose older events are on disk. If the decision needs them, loads them and
    /// retries.
    #[track_caller]
    fn apply_loading_events(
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

    /// Asserts that the timer and outbox rows agree with the customer's state.
    #[track_caller]
    fn check_indexes(&self) {
        let sections = self.customer.sections();
        let rows = timers_between(self.rows.as_ref(), Timestamp::MIN, Timestamp::MAX, usize::MAX).unwrap();
        let mut armed: Vec<_> = sections.timers.armed.iter().map(|(timer, due)| (*due, *timer)).collect();
        armed.sort_unstable();
        assert_eq!(rows.into_iter().map(|(due, _, timer)| (due, timer)).collect::<Vec<_>>(), armed);
        for (send, customer) in outbox(self.rows.as_ref(), usize::MAX).unwrap() {
            assert_eq!(&customer, self.customer.id());
            assert!(
                sections.ledger.get(send).is_some_and(|send| !send.is_final()),
                "{send} is finished, but still in the outbox"
            );
        }
    }

    fn advance_hours(&mut self, hours: i64) {
        self.at = saturating_add(self.at, SignedDuration::from_hours(hours));
    }

    fn event(&mut self, kind: EventKind, name: &str, fields: &[(&str, Value)]) -> CustomerCommand {
        self.event_count += 1;
        let fields: Fields = fields.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect();
        let (properties, traits) =
            if kind == EventKind::Identify { (Fields::new(), fields) } else { (fields, Fields::new()) };
        CustomerCommand::Ingest(Box::new(Event {
            message_id: MessageId::new(&format!("m{}", self.event_count)).unwrap(),
            former_message_id: None,
            origin: None,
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

    fn random_send(&self, choices: &mut Choices<'_>) -> SendId {
        let sends: Vec<SendId> = self.customer.sections().ledger.sends().iter().map(|send| send.id).collect();
        if sends.is_empty() { SendId(1) } else { choices.one_of(&sends) }
    }

    fn random_command(&mut self, choices: &mut Choices<'_>) -> CustomerCommand {
        let send = self.random_send(choices);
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
            7 => outcome_command(send, AttemptOutcome::Accepted),
            8 => outcome_command(send, AttemptOutcome::Unknown(reason)),
            9 => CustomerCommand::Report {
                send,
                status: MessageStatus::Opened,
                at: self.at,
                detail: String::new(),
                attempted: true,
                provider: String::new(),
                spares_profile: false,
                by_machine: None,
            },
            10 => CustomerCommand::Pause(SendingPause { by, reason: "asked".to_owned(), since: self.at, until: None }),
            _ => CustomerCommand::Resume { by, reason: "back".to_owned() },
        }
    }

    /// Gives the customer an email address and marketing consent.
    fn make_reachable(&mut self) {
        let email = self.event(EventKind::Identify, "identify", &[("email", "ana@example.org".into())]);
        self.apply_and_check(email);
        let purpose = [("purpose", "personalised_marketing".into()), ("status", "granted".into())];
        let consent = self.event(EventKind::Track, "Consent Changed", &purpose);
        self.apply_and_check(consent);
        assert_eq!(self.customer.sections().profile.consents.len(), 1);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(24) })]
    #[test]
    fn reloaded_customer_decides_like_the_one_in_memory(bytes in vec(any::<u8>(), 0..150)) {
        let mut fixture = if bytes.len() % 2 == 0 { Fixture::new() } else { Fixture::with_recorded_rows(SECTION_ROWS) };
        fixture.make_reachable();
        let mut choices = Choices::new(&bytes);
        for _ in 0..80 {
            let command = fixture.random_command(&mut choices);
            fixture.apply_and_check(command);
            fixture.advance_hours(choices.one_of(&[0, 1, 7, 60, 24 * 40]));
            match choices.one_of(&[0, 1, 2, 2, 2, 2]) {
                0 => fixture.standby = CustomerRows::read(fixture.rows.as_ref(), fixture.customer.id()).unwrap(),
                1 => {
                    let original = choices.one_of(&[&fixture.customer, &fixture.evicting]);
                    fixture.standby = CustomerRows::from_customer(original);
                }
                _ => {}
            }
        }
    }
}

/// Shows that the setup of the property test above really leads to messages.
#[test]
fn reloaded_customer_sends_a_message() {
    let mut fixture = Fixture::new();
    fixture.make_reachable();
    let order = fixture.event(EventKind::Track, "Order Completed", &[]);
    fixture.apply_and_check(order);
    fixture.advance_hours(12);
    fixture.apply_and_check(CustomerCommand::Wake);
    let released = outbox(fixture.rows.as_ref(), usize::MAX).unwrap();
    assert!(!released.is_empty(), "{:?}", fixture.customer.sections());
    let send = released[0].0;
    fixture.apply_and_check(CustomerCommand::Permit { send, epoch: Epoch(1) });
    fixture.apply_and_check(outcome_command(send, AttemptOutcome::Accepted));
    assert!(outbox(fixture.rows.as_ref(), usize::MAX).unwrap().iter().all(|(remaining, _)| *remaining != send));
}

/// Only the history row is written. The counters in the customer's state are derived from it when the next command
/// reloads the customer.
#[test]
fn an_event_that_changes_nothing_else_is_one_row() {
    let mut fixture = Fixture::new();
    let first = fixture.event(EventKind::Page, "Home", &[]);
    fixture.apply_and_check(first);
    for _ in 0..2 {
        fixture.advance_hours(1);
        let page = fixture.event(EventKind::Page, "Home", &[]);
        fixture.apply_and_check(page);
        assert_eq!(fixture.written.len(), 1);
    }
    let order = fixture.event(EventKind::Track, "Order Completed", &[]);
    fixture.apply_and_check(order);
}

/// A page of the event index is usable only if earlier pages cover all older events that are still stored. Otherwise
/// duplicates of those events would be accepted.
#[test]
fn index_page_after_a_missing_page_is_ignored() {
    let mut fixture = Fixture::with_recorded_rows(SECTION_ROWS);
    fixture.event_count = 0;
    let first = fixture.event(EventKind::Page, "Home", &[]);
    let hole = RowWrite { key: crate::records::legacy::page_key(fixture.customer.id(), 0), value: None };
    fixture.rows.write(&[hole]).unwrap();
    assert_eq!(fixture.apply_and_check(first).response, CommandResponse::Ingest(IngestVerdict::Duplicate(None)));
}

/// The standby cache and a fresh load must agree on which index pages are usable.
#[test]
fn index_page_after_a_gap_is_used_once_earlier_events_are_removed() {
    let mut fixture = Fixture::with_recorded_rows("section-rows-expired-1.txt");
    let first = fixture.customer.sections().head.first_input.0;
    // An index page covers 32 inputs. All events of the first page have expired, but only some of the next page.
    assert!((33..64).contains(&first), "{first}");
    let order = fixture.event(EventKind::Track, "Order Completed", &[]);
    fixture.apply_and_check(order);
}

#[test]
fn expired_rows_are_deleted_in_batches() {
    let mut fixture = Fixture::new();
    for _ in 0..2_500 {
        let seen = fixture.event(EventKind::Page, "Home", &[]);
        let environment = DecisionEnvironment {
            library: &fixture.library,
            cluster: ClusterId(1),
            epoch: Epoch(1),
            settings: &fixture.settings,
            at: fixture.at,
        };
        let decision = fixture.customer.apply(seen, &environment);
        fixture.write(&decision);
    }
    fixture.evicting = fixture.customer.clone();
    let order = fixture.event(EventKind::Track, "Order Completed", &[]);
    assert!(!fixture.apply_and_check(order).records.is_empty());
    let remaining = |fixture: &Fixture| {
        let id = fixture.customer.id();
        let inputs = inputs(fixture.rows.as_ref(), id, u64::MAX, usize::MAX).unwrap().len();
        (inputs, decision_records(fixture.rows.as_ref(), id).map(Result::unwrap).count())
    };
    assert!(remaining(&fixture).0 > 2_500);

    fixture.advance_hours(24 * 500);
    let decision = fixture.apply_and_check(CustomerCommand::Wake);
    assert_eq!(decision.history_removed, 1..1_001);
    assert!(decision.records_removed.contains(&1));
    let mut removed = 1_000;
    while fixture.customer.sections().head.first_input.0 <= 2_501 {
        fixture.at = saturating_add(fixture.at, SignedDuration::from_millis(1));
        let decision = fixture.apply_and_check(CustomerCommand::Wake);
        let count = decision.history_removed.end - decision.history_removed.start;
        assert!((1..=1_000).contains(&count), "{count} rows");
        removed += count;
    }
    let head = fixture.customer.sections().head;
    assert_eq!(head.first_input.0, removed + 1);
    let kept = (head.next_input.0 - head.first_input.0, head.next_record - head.first_record);
    assert_eq!(remaining(&fixture), (usize::try_from(kept.0).unwrap(), usize::try_from(kept.1).unwrap()));
    assert!(fixture.customer.history().is_empty());
}

/// An event that is removed within the deduplication period leaves its message id in a separate row.
#[test]
fn message_ids_of_removed_events_are_stored_until_they_expire() {
    let mut fixture = Fixture::new();
    let text = Value::String("x".repeat(1 << 20));
    let all: Vec<CustomerCommand> =
        (0..12).map(|_| fixture.event(EventKind::Track, "Seen", &[("text", text.clone())])).collect();
    for event in &all {
        fixture.apply_and_check(event.clone());
    }
    let ids = |fixture: &Fixture| {
        let number = |number| fixture.rows.get(&key::dedup_id(fixture.customer.id(), number)).unwrap().is_some();
        (0..12).filter(|at| number(*at)).count()
    };
    let kept = ids(&fixture);
    assert!(kept > 2, "only {kept} ids of removed events are stored");
    fixture.standby = CustomerRows::from_customer(&fixture.customer);
    assert_eq!(
        fixture.apply_and_check(all[0].clone()).response,
        CommandResponse::Ingest(IngestVerdict::Duplicate(None))
    );
    fixture.advance_hours(24 * 30);
    fixture.apply_and_check(CustomerCommand::Wake);
    assert_eq!(ids(&fixture), 0);
}

#[test]
fn timer_scan_respects_bounds_and_resumes_from_a_cursor() {
    let fixture = Fixture::new();
    let due = [Timestamp::MIN, from_millis(-1), from_millis(0), from_millis(0), from_millis(1), Timestamp::MAX];
    let armed = [TimerKey::Segments, TimerKey::Sends].into_iter().cycle().zip(due);
    let write = |(timer, due)| RowWrite {
        key: key::timer(due, fixture.customer.id(), timer),
        value: Some(Bytes::from_static(&[1])),
    };
    fixture.rows.write(&armed.map(write).collect::<Vec<_>>()).unwrap();
    let check = |after, until, limit, expected: &[Timestamp]| {
        let found = timers_between(fixture.rows.as_ref(), after, until, limit).unwrap();
        assert_eq!(found.into_iter().map(|(due, _, _)| due).collect::<Vec<_>>(), expected);
    };
    check(Timestamp::MIN, Timestamp::MAX, usize::MAX, &due);
    check(Timestamp::MIN, from_millis(0), usize::MAX, &due[..4]);
    check(from_millis(-1), from_millis(0), usize::MAX, &due[2..4]);
    check(from_millis(0), Timestamp::MAX, usize::MAX, &due[4..]);
    check(from_millis(-1), Timestamp::MAX, 1, &due[2..3]);
    check(from_millis(0), from_millis(0), usize::MAX, &[]);
    let mut found = Vec::new();
    let mut cursor = TimerCursor::Instant(Timestamp::MIN);
    for _ in &due {
        let next = timers_between(fixture.rows.as_ref(), cursor, Timestamp::MAX, 1).unwrap().remove(0);
        found.push(next.clone());
        cursor = TimerCursor::Timer(next);
    }
    assert_eq!(found, timers_between(fixture.rows.as_ref(), Timestamp::MIN, Timestamp::MAX, 10).unwrap());
}

/// An `update_profile` step can nest a trait inside itself repeatedly. The stored profile must stay decodable.
#[test]
fn self_nesting_trait_stops_at_the_depth_limit() {
    const WRAP: &str = "kind: Journey\nid: wrap\ncategory: transactional\nentry: {event: Wrap}\nsteps:\n  - \
        {id: wrap, update_profile: {set: {wrapped: '[customer.traits.wrapped]'}}}\n";
    let mut fixture = Fixture::new();
    let documents = baton_journey::parse(&SourceText::new("wrap.yaml", WRAP)).unwrap();
    let definitions = baton_journey::publish(&documents, DefinitionsVersion(2), "400d".parse().unwrap()).unwrap();
    fixture.library.insert(Arc::new(definitions));
    let first = fixture.event(EventKind::Identify, "identify", &[("wrapped", 1i64.into())]);
    fixture.apply_and_check(first);
    for _ in 0..Value::NESTING_MAX + 70 {
        let repeated = fixture.event(EventKind::Track, "Wrap", &[]);
        fixture.apply_and_check(repeated);
    }
    let wrapped = &fixture.customer.sections().profile.traits.get("wrapped").unwrap();
    assert!(wrapped.is_deeper_than(Value::NESTING_MAX - 1), "the trait must reach the depth limit");
    assert!(!wrapped.is_deeper_than(Value::NESTING_MAX), "the trait must not exceed the depth limit");
}
