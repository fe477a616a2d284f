//! Tests that every released data format stays readable, and that its bytes never change.
//!
//! A golden file has one row per line: `key value`, in hex. Files are written once. A changed format gets a new version
//! and a new file, and the old file is still read.

mod analytics;
mod authorship;
mod catch_up;
mod codes;
mod conversations;
mod deliveries;
mod erasures;
mod fan_outs;
mod feed;
mod golden;
mod lifecycle;
mod merges;
mod messages;
mod origins;
mod outbox;
mod providers;
mod released;
mod render_inputs;
mod reports;
mod revenue;
mod rules;
mod samples;
mod section_rows;
mod sources;
mod statistics;
mod subscribers;
mod suppression_list;

use baton_customer::{
    AttemptOutcome, Customer, Decision, DedupEntry, Enrolments, HistoryInput, HistoryRow, ProviderReply, SectionSet,
    StoredCustomer, StoredSections, TimerKey,
};
use baton_governance::DetachedSend;
use baton_model::history::InputNumber;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId};
use baton_model::kill_switch::{KillSwitch, KillSwitchScope, KillSwitches, LiftedSwitch};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::suppression::SuppressionCause;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{CustomerId, Owner};
use baton_ports::record_store::{Keyspace, KeyspaceName, RecordStore};
use baton_shard_protocol::entry::{GroupEntry, RowBatch, RowWrite};
use baton_storage::engine::fjall::FjallStore;
use baton_storage::{entry, records};
use jiff::Timestamp;

use golden::golden;
use samples::{earliest_customer, full_customer, published_document};
use section_rows::{new_section_rows, section_rows};

/// The rows of a customer's first decision.
fn decision_writes(customer: &Customer, decision: &Decision) -> Vec<RowWrite> {
    records::decision_writes(&mut customer.clone(), decision)
}

/// The rows of everything a customer can have, and of a document.
fn rows() -> Vec<RowWrite> {
    let (customer, decision) = full_customer();
    let mut rows = decision_writes(&customer, &decision);
    rows.push(records::document_write(&published_document()));
    rows
}

/// The rows of a golden file.
fn golden_rows(name: &str) -> Vec<RowWrite> {
    golden(name, &[]).iter().map(|line| row(line)).collect()
}

/// Returns the input of a delivery attempt that called no provider. It was added after `records-1.txt` was written.
fn attempt_without_provider() -> HistoryRow {
    let reason = Reason::new(ReasonCode::Provider, "busy");
    let input = HistoryInput::Outcome { send: samples::RELEASED, outcome: AttemptOutcome::NotAttempted(reason) };
    HistoryRow {
        number: InputNumber(2_000),
        at: Timestamp::UNIX_EPOCH,
        version: DefinitionsVersion(1),
        format: None,
        input,
    }
}

fn text(row: &RowWrite) -> String {
    let value = row.value.as_ref().map_or_else(|| "-".to_owned(), |value| format!("{value:x}"));
    format!("{:x} {value}", row.key)
}

fn row(line: &str) -> RowWrite {
    let bytes = |digits: &str| bytes::Bytes::from(hex::decode(digits).unwrap());
    let (key, value) = line.split_once(' ').unwrap();
    RowWrite { key: bytes(key), value: (value != "-").then(|| bytes(value)) }
}

/// The rows of a cluster, its nodes and its shards.
fn cluster_rows() -> Vec<RowWrite> {
    let mut rows = vec![records::cluster_write(&samples::cluster())];
    rows.extend(samples::nodes().iter().map(records::node_write));
    rows.extend(samples::shards().iter().map(records::shard_write));
    rows
}

/// A keyspace with the rows of a golden file.
fn stored(directory: &tempfile::TempDir, name: &str) -> std::sync::Arc<dyn Keyspace> {
    let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
    let keyspace = store.open(&KeyspaceName::new("golden").unwrap()).unwrap();
    keyspace.write(&golden_rows(name)).unwrap();
    keyspace
}

#[test]
fn rows_match_golden_bytes() {
    for (name, rows) in [("records-5.txt", rows()), ("cluster-1.txt", cluster_rows())] {
        let written: Vec<String> = rows.iter().map(text).collect();
        let golden = golden(name, &written);
        for (at, (written, golden)) in written.iter().zip(&golden).enumerate() {
            assert_eq!(written, golden, "{name}: row {at}");
        }
        assert_eq!(written.len(), golden.len(), "{name}");
    }
}

/// The rows of something that joined the formats later.
fn added(add: impl FnOnce(&mut Decision)) -> Vec<String> {
    let (customer, mut decision) = full_customer();
    add(&mut decision);
    new_section_rows(&customer, &decision)
}

#[test]
fn message_id_that_outlives_its_event_matches_golden_bytes() {
    let message_id = baton_model::text_id::MessageId::new("m-1").unwrap();
    let seen = DedupEntry { number: InputNumber(300), message_id, received_at: Timestamp::UNIX_EPOCH };
    let written = added(|decision| decision.dedup_entries = vec![seen]);
    assert_eq!(written, golden("seen-1.txt", &written));
}

#[test]
fn unsigned_values_match_golden_bytes() {
    use baton_model::profile::{Profile, UnsignedValues};
    let (known, mut decision) = full_customer();
    let unsigned = UnsignedValues { traits: ["plan".to_owned()].into(), locale: true };
    let restated_addresses = [("email".to_owned(), Timestamp::UNIX_EPOCH)].into_iter().collect();
    let profile = Profile { unsigned, restated_addresses, ..known.sections().profile.clone() };
    let sections = StoredSections { profile: profile.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.sections = SectionSet::PROFILE;
    decision.history = Vec::new();
    let written = new_section_rows(&customer, &decision);
    assert_eq!(written, golden("profile-3.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let loaded = records::load_customer(stored(&directory, "profile-3.txt").as_ref(), known.id()).unwrap().unwrap();
    assert_eq!(*loaded.sections().profile, profile);
}

#[test]
fn authorities_and_former_addresses_match_golden_bytes() {
    use baton_model::permission::{Preference, StatementBasis};
    use baton_model::profile::{Consent, FormerAddress, Guest, StatedFact};

    let (known, mut decision) = full_customer();
    let mut profile = known.sections().profile.clone();
    let at = Timestamp::UNIX_EPOCH;
    profile.guest =
        Some(Box::new(Guest { visitor: "anonymous:v7".parse().unwrap(), traits: profile.traits.clone(), until: at }));
    profile.add_former_address(FormerAddress {
        kind: ChannelKind::Sms,
        address: "0301".to_owned(),
        country: "DE".to_owned(),
        until: at,
    });
    for (purpose, authority) in [
        ("a", StatementBasis::Dated),
        ("b", StatementBasis::Step(EnrolmentId(7))),
        ("c", StatementBasis::Undated),
        ("d", StatementBasis::Visitor),
    ] {
        profile.record(StatedFact {
            authority,
            ..StatedFact::new(Preference::Consent(purpose.parse().unwrap(), Consent::Granted), at, "")
        });
    }
    let sections = StoredSections { profile: profile.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.sections = SectionSet::PROFILE;
    decision.history.clear();
    let known_rows = rows();
    let written = decision_writes(&customer, &decision);
    let written: Vec<_> = written.iter().filter(|row| !known_rows.contains(row)).map(text).collect();
    assert_eq!(written, golden("profile-4.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(records::profile_of(stored(&directory, "profile-4.txt").as_ref(), known.id()).unwrap(), profile);
}

#[test]
fn schedule_and_rule_progress_matches_golden_bytes() {
    let (known, mut decision) = full_customer();
    let served = [("cart".parse().unwrap(), jiff::civil::date(2024, 1, 8).at(9, 0, 0, 123_000_000))];
    let enrolments = Enrolments { served: served.into(), has_stale_rules: true, ..known.sections().enrolments.clone() };
    let sections = StoredSections { enrolments: enrolments.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.sections = SectionSet::ENROLMENTS;
    decision.history = Vec::new();
    let written = new_section_rows(&customer, &decision);
    assert_eq!(written, golden("schedules-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "schedules-1.txt");
    let loaded = records::load_customer(keyspace.as_ref(), known.id()).unwrap().unwrap();
    assert_eq!(*loaded.sections().enrolments, enrolments);
}

#[test]
fn attempt_without_a_provider_matches_golden_bytes() {
    let customer = full_customer().0;
    let written = added(|decision| decision.history = vec![attempt_without_provider()]);
    assert_eq!(written, golden("not-asked-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "not-asked-1.txt");
    assert_eq!(
        records::inputs(keyspace.as_ref(), customer.id(), u64::MAX, usize::MAX).unwrap(),
        [attempt_without_provider()]
    );
}

#[test]
fn outcome_applied_only_to_its_message_matches_golden_bytes() {
    let customer = full_customer().0;
    let input = HistoryInput::OutcomeNoted { send: samples::RELEASED, outcome: AttemptOutcome::Accepted };
    let row = HistoryRow { input, ..attempt_without_provider() };
    let written = added(|decision| decision.history = vec![row.clone()]);
    assert_eq!(written, golden("outcome-noted-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "outcome-noted-1.txt");
    assert_eq!(records::inputs(keyspace.as_ref(), customer.id(), u64::MAX, usize::MAX).unwrap(), [row]);
}

#[test]
fn provider_responses_match_golden_bytes() {
    let customer = full_customer().0;
    let provider_reply =
        ProviderReply { provider: "relay".to_owned(), response: "250 2.0.0 queued as 4F1".to_owned(), extra_parts: 0 };
    let input = |outcome, only_noted| {
        let provider_reply = provider_reply.clone();
        HistoryInput::Attempted { send: samples::RELEASED, outcome, provider_reply, only_noted }
    };
    let refused = AttemptOutcome::Refused(Reason::new(ReasonCode::Provider, "550 5.1.1 no such user"));
    let inputs = [input(refused, false), input(AttemptOutcome::Accepted, true)];
    let rows: Vec<_> = (2_000..)
        .zip(inputs)
        .map(|(number, input)| HistoryRow { number: InputNumber(number), input, ..attempt_without_provider() })
        .collect();
    let written = added(|decision| decision.history = rows.clone());
    assert_eq!(written, golden("attempted-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "attempted-1.txt");
    let mut read = records::inputs(keyspace.as_ref(), customer.id(), u64::MAX, usize::MAX).unwrap();
    read.reverse();
    assert_eq!(read, rows);
}

#[test]
fn the_cause_of_a_refusal_matches_golden_bytes() {
    let outcome = AttemptOutcome::Refused(Reason::suppressed(SuppressionCause::Complaint, "marked as spam"));
    let provider_reply = ProviderReply::default();
    let input = HistoryInput::Attempted { send: samples::RELEASED, outcome, provider_reply, only_noted: false };
    let rows = vec![HistoryRow { number: InputNumber(2_000), input, ..attempt_without_provider() }];
    let written = added(|decision| decision.history = rows.clone());
    assert_eq!(written, golden("refusal-cause-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "refusal-cause-1.txt");
    let (customer, _) = full_customer();
    assert_eq!(records::inputs(keyspace.as_ref(), customer.id(), u64::MAX, usize::MAX).unwrap(), rows);
}

#[test]
fn support_actions_match_golden_bytes() {
    let (known, mut decision) = full_customer();
    let sections = known.sections();
    let enrolment_data = sections.enrolments.live.values().next().unwrap().render_data();
    let send = SendId(4);
    let new_send = SendId(300);
    let resends = [(SendId(1), Some(enrolment_data.clone())), (new_send, None)];
    let resends = resends.map(|(id, enrolment_data)| (id, DetachedSend { origin: send, enrolment_data })).into();
    let ledger = sections.ledger.clone().with_detached(resends);
    let sections = StoredSections { ledger: ledger.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    let by: Owner = "ops".parse().unwrap();
    let reason = "it never came".to_owned();
    let journey = "cart".parse().unwrap();
    let key = Some("cart-1".parse().unwrap());
    let inputs = [
        HistoryInput::Resent { send, new_send, enrolment_data, by: by.clone(), reason: reason.clone() },
        HistoryInput::JourneyEnded { journey, key, by, reason },
    ];
    decision.history = (2_000..)
        .map(InputNumber)
        .zip(inputs)
        .map(|(number, input)| HistoryRow { number, input, ..attempt_without_provider() })
        .collect();
    decision.sections = SectionSet::LEDGER;
    let written = new_section_rows(&customer, &decision);
    assert_eq!(written, golden("support-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "support-1.txt");
    let mut read = records::inputs(keyspace.as_ref(), known.id(), u64::MAX, usize::MAX).unwrap();
    read.reverse();
    assert_eq!(read, decision.history);
    assert_eq!(*records::load_customer(keyspace.as_ref(), known.id()).unwrap().unwrap().sections().ledger, ledger);
}

#[test]
fn rows_of_every_format_are_readable() {
    rows_are_read("records-1.txt", earliest_customer());
    rows_are_read("records-2.txt", earliest_customer());
    rows_are_read("records-3.txt", full_customer());
    rows_are_read("records-4.txt", full_customer());
}

#[test]
fn golden_base_and_delta_are_readable() {
    rows_are_read("records-5.txt", full_customer());

    let (mut known, mut decision) = full_customer();
    let mut rows = records::decision_writes(&mut known, &decision);
    let mut profile = known.sections().profile.clone();
    profile.unsigned.locale = true;
    let sections = StoredSections { profile: profile.clone(), ..StoredSections::default() };
    let mut changed = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    changed.state_rows = known.state_rows.clone();
    decision.sections = SectionSet::PROFILE;
    rows.extend(records::decision_writes(&mut changed, &decision));
    let of_part =
        |part| text(rows.iter().find(|row| records::customer_row(&row.key).is_some_and(|it| it.1 == part)).unwrap());
    // Another release of the compressor may choose other bytes, so these are only read.
    golden("delta-1.txt", &[records::CustomerPart::Base, records::CustomerPart::Delta].map(of_part));
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(records::profile_of(stored(&directory, "delta-1.txt").as_ref(), known.id()).unwrap(), profile);
}

#[track_caller]
fn rows_are_read(name: &str, (customer, decision): (Customer, Decision)) {
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, name);
    let id = customer.id();

    let loaded = records::load_customer(keyspace.as_ref(), id).unwrap().unwrap();
    assert_eq!(format!("{:?}", loaded.sections()), format!("{:?}", customer.sections()));
    assert_eq!(loaded.history(), customer.history());
    let known = |customer: &Customer| -> Vec<_> {
        let events = customer.event_entries(0..u64::MAX);
        events
            .map(|event| {
                (event.number, event.message_id_hash, event.received_at, event.fields_weight, event.is_visible_to_rules)
            })
            .collect()
    };
    let at_rest = records::load_customer_lazily(keyspace.as_ref(), id).unwrap().unwrap();
    assert_eq!(known(&at_rest), known(&customer));

    let mut inputs = records::inputs(keyspace.as_ref(), id, u64::MAX, usize::MAX).unwrap();
    inputs.reverse();
    assert_eq!(inputs, decision.history);

    let mut found: Vec<_> = records::decision_records(keyspace.as_ref(), id).map(Result::unwrap).collect();
    found.reverse();
    assert_eq!(found, decision.records);

    let timers = records::timers_between(keyspace.as_ref(), Timestamp::MIN, Timestamp::MAX, usize::MAX).unwrap();
    let expected: Vec<(Timestamp, CustomerId, TimerKey)> = samples::armed(id);
    assert_eq!(timers, expected);

    let released = records::outbox(keyspace.as_ref(), usize::MAX).unwrap();
    assert_eq!(released, [(samples::RELEASED, id.clone())]);
    assert_eq!(records::documents_at(keyspace.as_ref(), published_document().version).unwrap(), [published_document()]);
}

#[test]
fn a_cluster_of_version_1_is_read() {
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "cluster-1.txt");
    assert_eq!(records::cluster(keyspace.as_ref()).unwrap(), Some(samples::cluster()));
    assert_eq!(records::nodes(keyspace.as_ref()).unwrap(), samples::nodes());
    assert_eq!(records::shards(keyspace.as_ref()).unwrap(), samples::shards());
}

#[test]
fn replica_moves_match_golden_bytes() {
    let (placement, operation, restriction) = samples::move_in_progress();
    let rows = [
        records::placement_write(&placement),
        records::operation_write(&operation),
        records::node_restriction_write(restriction.node, Some(&restriction)),
    ];
    let written: Vec<String> = rows.iter().map(text).collect();
    assert_eq!(written, golden("placement-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "placement-1.txt");
    assert_eq!(records::placement(keyspace.as_ref()).unwrap(), placement);
    assert_eq!(records::operations(keyspace.as_ref()).unwrap(), [operation]);
    assert_eq!(records::node_restrictions(keyspace.as_ref()).unwrap(), [restriction]);
}

#[test]
fn admin_records_match_golden_bytes() {
    let (balancer, entry) = samples::admin_records();
    let rows = [records::balancer_write(&balancer), records::audit_write(&entry)];
    let written: Vec<String> = rows.iter().map(text).collect();
    assert_eq!(written, golden("audit-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "audit-1.txt");
    assert_eq!(records::balancer(keyspace.as_ref()).unwrap(), balancer);
    assert_eq!(records::audit(keyspace.as_ref(), None, 1).unwrap(), [entry]);
}

#[test]
fn restore_origin_of_a_shard_matches_golden_bytes() {
    let written = [text(&records::restored_write("b1"))];
    assert_eq!(written.as_slice(), golden("restored-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "restored-1.txt");
    assert_eq!(records::restored_backup_id(keyspace.as_ref()).unwrap().as_deref(), Some("b1"));
    assert!(!records::has_customers(keyspace.as_ref()).unwrap(), "that alone is no customer");
}

#[test]
fn shard_segment_and_document_state_matches_golden_bytes() {
    let vip = "vip".parse().unwrap();
    let ana = "ana".parse().unwrap();
    let adoption = records::AdoptionProgress {
        adopted_by_all: DefinitionsVersion(2),
        reached: Some((DefinitionsVersion(300), ana)),
    };
    let rows = [records::segment_size_write(&vip, 300), records::adoption_write(&adoption)];
    let written: Vec<String> = rows.iter().map(text).collect();
    assert_eq!(written, golden("segments-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "segments-1.txt");
    assert_eq!(records::segment_sizes(keyspace.as_ref()).unwrap(), [(vip, 300)].into());
    assert_eq!(records::adoption(keyspace.as_ref()).unwrap(), adoption);
}

#[test]
fn kill_switches_match_golden_bytes() {
    let hold = |scope| KillSwitch { scope, hold: samples::pause() };
    let switches = KillSwitches {
        on: vec![
            hold(KillSwitchScope::Everything),
            hold(KillSwitchScope::Journey("cart".parse().unwrap())),
            hold(KillSwitchScope::Channel("email".parse().unwrap())),
        ],
        lifted: vec![LiftedSwitch { at: Timestamp::UNIX_EPOCH, until: Timestamp::UNIX_EPOCH }],
        ..KillSwitches::default()
    };
    let written = [text(&records::kill_switches_write(&switches))];
    assert_eq!(written.as_slice(), golden("kill-switches-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "kill-switches-1.txt");
    assert_eq!(records::kill_switches(keyspace.as_ref()).unwrap(), switches);

    let delivery = |provider| KillSwitchScope::Delivery { journey: "cart".parse().unwrap(), provider };
    let cleared = [(delivery(None), Timestamp::UNIX_EPOCH)].into();
    let switches = KillSwitches { on: vec![hold(delivery(Some("relay".to_owned())))], cleared, ..switches };
    let written = [text(&records::kill_switches_write(&switches))];
    assert_eq!(written.as_slice(), golden("kill-switches-2.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(records::kill_switches(stored(&directory, "kill-switches-2.txt").as_ref()).unwrap(), switches);
}

#[test]
fn join_token_matches_golden_bytes() {
    let token = records::JoinTokenRecord { token: "s3cret".repeat(4) };
    let written = [text(&records::join_token_write(&token))];
    assert_eq!(written.as_slice(), golden("join-token-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "join-token-1.txt");
    assert_eq!(records::join_token(keyspace.as_ref()).unwrap(), Some(token));
}

#[test]
fn keys_match_golden_bytes() {
    use baton_model::access::{ApiKey, BrowserKeySettings, KeyHash, Keyring, Role, SigningSecret};
    let at = |second| Timestamp::from_second(second).unwrap();
    let key = ApiKey {
        name: "shop".parse().unwrap(),
        roles: vec![Role::Ingest, Role::Read, Role::Author, Role::Approver, Role::Operator, Role::Admin],
        hash: KeyHash(vec![1; 32]),
        previous: Some((KeyHash(vec![2; 32]), at(20))),
        issued_at: at(10),
        expires_at: Some(at(40)),
        rate: Some(300),
        last_used: Some(at(30)),
        browser: None,
    };
    let browser = BrowserKeySettings {
        origins: vec!["https://*.shop.example".parse().unwrap()],
        signing: SigningSecret("new".to_owned()),
        previous_signing: Some(SigningSecret("old".to_owned())),
    };
    let mut keyring = Keyring::default();
    keyring
        .create(ApiKey { name: "site".parse().unwrap(), roles: Vec::new(), browser: Some(browser), ..key.clone() })
        .unwrap();
    keyring.create(key).unwrap();
    keyring.secure();
    let written = [text(&records::keyring_write(&keyring))];
    assert_eq!(written.as_slice(), golden("keyring-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(records::keyring(stored(&directory, "keyring-1.txt").as_ref()).unwrap(), keyring);
}

#[test]
fn log_entries_match_golden_bytes() {
    let batch = GroupEntry::Batch(RowBatch {
        epoch: baton_model::ids::Epoch(300),
        seq: baton_model::ids::Seq(1),
        definitions_version: DefinitionsVersion(2),
        at: Timestamp::from_millisecond(-1).unwrap(),
        writes: golden_rows("records-1.txt"),
    });
    let bytes = entry::encode(&batch);
    let line = text(&RowWrite { key: bytes::Bytes::new(), value: Some(bytes) });
    let golden = golden("entry-1.txt", std::slice::from_ref(&line));
    assert_eq!(golden, [line]);
    let read = entry::decode(&row(&golden[0]).value.unwrap()).unwrap();
    assert_eq!(read, batch);
}
