//! Tests that a recorded erasure completes under any leader, and that nothing sends a message to the customer or
//! restores them.
//!
//! An erasure replaces a customer's rows with a *tombstone*. An *expiry* is an erasure by retention, and an *alias* is
//! an id that was merged into another customer. The *warm standby* is a follower's cache of customers, to which a
//! former leader *hands off* its own. A merge *seals* a customer to make them an alias. A customer is *parked* after
//! repeated failed decisions: their events are stored, but not processed.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id), whose journey sends one message immediately and another after a day.

use std::time::Duration;

use baton_customer::{CustomerCommand, MergeCause, MergeClaim, MergeStep};
use baton_model::erasure::{RetainedState, RetentionExpiry, Tombstone};
use baton_model::history::InputNumber;
use baton_model::ids::DefinitionsVersion;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_ports::channel::ProviderOutcome;
use baton_ports::erasure::ErasureIds;
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy, RetryReason};
use baton_ports::replica::ReplicaLeadership;
use baton_shard_protocol::entry::{RowBatch, RowWrite};
use baton_storage::records::kinds::RowKind;
use baton_storage::records::{self, erasures};
use futures::future::join;

use super::fixture::{DOCUMENTS, FakeServices, Fixture, START, config, named_event, sign_up};
use super::parking::{damaged_fixture, park};
use super::replica::BatchFault;
use crate::shard::retry;
use crate::{ActorsConfig, CommandError};

/// Together with `DOCUMENTS`, these give a customer a row in each index.
const MORE_DOCUMENTS: &str = "---
{kind: Segment, id: known, rule: {did: {event: Signed Up}}}
---
kind: Journey
id: reply
category: transactional
entry: {event: Asked}
steps:
  - {id: tell, message: {channel: app, template: note}}
---
kind: Journey
id: review
category: transactional
entry: {event: Asked}
steps:
  - {id: ask, approval: {who: care, timeout: 3d}}
  - {id: tell, message: {channel: app, template: note}}
";

/// The customer who is erased.
const FINN: &str = "finn";

const NEXT_DAY: &str = "2024-01-09T09:00:01Z";

/// The kinds of rows (first byte of the key) that an erasure deletes: the customer's state, history, pending work and
/// index entries. Provider ids and statistics are not among them.
const REMOVED_KINDS: [RowKind; 12] = [
    RowKind::Customer,
    RowKind::Decision,
    RowKind::RenderInputs,
    RowKind::State,
    RowKind::Timer,
    RowKind::Outbox,
    RowKind::Backlog,
    RowKind::PendingErasure,
    RowKind::Member,
    RowKind::Approval,
    RowKind::Address,
    RowKind::Attention,
];

fn id(customer: &str) -> CustomerId {
    CustomerId::new(customer).unwrap()
}

fn tombstone(customer: &str) -> Tombstone {
    Tombstone {
        id: FakeServices::default().erasure_id(&id(customer)).unwrap(),
        erased_at: START.parse().unwrap(),
        by: "dpo".parse().unwrap(),
        reason: "ticket 7".to_owned(),
        allowed: None,
        suppressed_at: None,
        kept: RetainedState::default(),
        addresses: Vec::new(),
        tokens: Vec::new(),
        expiry: None,
    }
}

#[track_caller]
fn erase(fixture: &Fixture) {
    assert_eq!(fixture.wait(fixture.shard.erase(id(FINN), None, tombstone(FINN))), Ok(()));
}

/// Requests the erasure, and applies nothing until `meanwhile` has ended. The shard receives the request first.
#[track_caller]
fn erase_during(fixture: &Fixture, meanwhile: impl Future<Output = ()>) -> Result<(), CommandError> {
    fixture.replica.pause_applying();
    let then_release = async {
        meanwhile.await;
        fixture.replica.resume_applying();
    };
    fixture.wait(join(fixture.shard.erase(id(FINN), None, tombstone(FINN)), then_release)).0
}

/// Ingests events, and checks that all are accepted.
#[track_caller]
fn accept(fixture: &Fixture, events: Vec<IngestEvent>) {
    let results = fixture.wait(fixture.shard.ingest(events, ParkedEventPolicy::Store));
    assert!(results.iter().all(|result| matches!(result, EventOutcome::Accepted(_))), "{results:?}");
}

fn become_follower(fixture: &Fixture) {
    fixture.replica.set_leadership(ReplicaLeadership::Following { leader: None });
    fixture.until("another node leads", || !fixture.shard.status().leading);
    // The status is published before the warm standby opens, so wait until the shard has handled one more request.
    // `adopt` serves only as that barrier, and returns `false` on a follower.
    assert!(!fixture.wait(fixture.shard.adopt(DefinitionsVersion(1))));
}

fn become_leader(fixture: &Fixture) {
    fixture.replica.set_leadership(ReplicaLeadership::Leading { term: 9 });
    fixture.until("this node leads", || fixture.shard.status().leading);
}

/// Applies the batches of another leader.
fn apply(fixture: &Fixture, batches: &[RowBatch]) {
    for batch in batches {
        fixture.replica.write(&batch.writes);
    }
}

fn kind_of(key: &[u8]) -> RowKind {
    RowKind::from_key(key).unwrap()
}

fn contains_id(bytes: &[u8], customer: &str) -> bool {
    bytes.windows(customer.len()).any(|part| part == customer.as_bytes())
}

/// Returns those [`REMOVED_KINDS`] that have a row whose key or value contains the customer's id.
fn stored_kinds(fixture: &Fixture, customer: &str) -> Vec<RowKind> {
    let rows = fixture.replica.rows().into_iter();
    let naming = rows.filter(|(key, value)| contains_id(key, customer) || contains_id(value, customer));
    let found: Vec<_> = naming.filter_map(|(key, _)| RowKind::from_key(&key)).collect();
    REMOVED_KINDS.into_iter().filter(|kind| found.contains(kind)).collect()
}

/// Returns the kinds of the rows that contain the customer's id and were written (not deleted) after the first
/// `earlier_batches` batches.
fn written_kinds(fixture: &Fixture, earlier_batches: usize, customer: &str) -> Vec<RowKind> {
    let writes = fixture.replica.batches().into_iter().skip(earlier_batches).flat_map(|batch| batch.writes);
    let kind = |RowWrite { key, value }| {
        let value = value?;
        (contains_id(&key, customer) || contains_id(&value, customer)).then(|| kind_of(&key))
    };
    let found: Vec<_> = writes.filter_map(kind).collect();
    RowKind::ALL.iter().copied().filter(|kind| found.contains(kind)).collect()
}

/// Waits until the customer's rows are gone and their events are rejected. No event may be accepted before that.
#[track_caller]
fn until_erased(fixture: &Fixture) {
    fixture.until("no row names the customer", || stored_kinds(fixture, FINN).is_empty());
    fixture.until("an event is rejected as erased", || match fixture.ingest(&[(FINN, "late")]).remove(0) {
        EventOutcome::Rejected { reason, .. } if reason.code == ReasonCode::Erased => true,
        EventOutcome::Retry { .. } => false,
        other => panic!("the event of an erased customer got {other:?}"),
    });
}

/// Returns batches that create a customer with a timer, a pending message, index rows, and a history that takes two
/// batches to delete.
fn long_history(documents: &str) -> Vec<RowBatch> {
    let fixture = Fixture::with(config(), documents);
    fixture.until("the documents are adopted", || !fixture.shard.status().adopting);
    let mut first = sign_up(FINN, "m1");
    first.event.traits = Fields::from_iter([("email".to_owned(), "home@example.org".into())]);
    accept(&fixture, vec![first]);
    fixture.until_settled();
    let _pause = fixture.wait(fixture.shard.pause_delivery(Duration::ZERO)).unwrap();
    accept(&fixture, vec![named_event(FINN, "m2", "Asked")]);
    for start in (0..1_100).step_by(50) {
        accept(&fixture, (start..start + 50).map(|number| named_event(FINN, &format!("s{number}"), "Seen")).collect());
    }
    assert_eq!(
        stored_kinds(&fixture, FINN),
        [
            RowKind::Customer,
            RowKind::Decision,
            RowKind::RenderInputs,
            RowKind::State,
            RowKind::Timer,
            RowKind::Outbox,
            RowKind::Member,
            RowKind::Approval,
            RowKind::Address
        ]
    );
    fixture.replica.batches()
}

#[test]
fn the_next_leader_completes_an_erasure_whichever_batch_was_the_last() {
    const STEPS: [&str; 4] = ["the request", "the decision", "the first removal", "the last removal"];
    let documents = format!("{DOCUMENTS}{MORE_DOCUMENTS}");
    let history = long_history(&documents);
    for (before, step) in STEPS.into_iter().enumerate() {
        let proposal_timeout = Duration::from_mins(1);
        let one_by_one =
            ActorsConfig { batch_decisions_max: 1, proposals_in_flight_max: 1, proposal_timeout, ..config() };
        let fixture = Fixture::with(one_by_one, &documents);
        become_follower(&fixture);
        apply(&fixture, &history);
        // Pause delivery, so that the pending message is not sent before the erasure is requested.
        let pause = fixture.wait(fixture.shard.pause_delivery(Duration::ZERO)).unwrap();
        become_leader(&fixture);
        let epoch = fixture.shard.status().epoch;
        let earlier_batches = fixture.replica.batches().len();

        fixture
            .replica
            .inject_faults(std::iter::repeat_n(BatchFault::Healthy, before).chain([BatchFault::AppliedUnconfirmed]));
        let make_everything_due = async {
            let results = fixture.shard.ingest(vec![sign_up(FINN, "m3")], ParkedEventPolicy::Store).await;
            assert_eq!(results, [retry(RetryReason::CustomerBusy)]);
            fixture.clock.step_to(NEXT_DAY);
            drop(pause);
        };
        assert_eq!(erase_during(&fixture, make_everything_due), Err(CommandError::Unknown), "after {step}");
        fixture.until_epoch_after(epoch);
        until_erased(&fixture);

        let batches = fixture.replica.batches();
        let interrupted: Vec<_> = batches[earlier_batches..].iter().filter(|batch| batch.epoch == epoch).collect();
        assert_eq!(interrupted.len(), before + 1, "after {step}");
        let was_complete = interrupted[before]
            .writes
            .iter()
            .any(|row| kind_of(&row.key) == RowKind::PendingErasure && row.value.is_none());
        assert_eq!(was_complete, before + 1 == STEPS.len(), "after {step}");
        // A delivery attempt or a fired timer would have written a history row.
        let written =
            written_kinds(&fixture, earlier_batches, FINN).into_iter().filter(|kind| REMOVED_KINDS.contains(kind));
        assert_eq!(written.collect::<Vec<_>>(), [RowKind::PendingErasure], "after {step}");
        assert!(fixture.courier.log().is_empty(), "after {step}");
        check_counts(&fixture);
    }
}

#[test]
fn an_expiry_spares_a_customer_who_has_become_active_since_the_scan() {
    let fixture = Fixture::with(config(), DOCUMENTS);
    // `is_first`: the id has no earlier tombstone.
    let expiry = Some(RetentionExpiry { cutoff: START.parse().unwrap(), is_first: true });
    accept(&fixture, vec![sign_up(FINN, "m1")]);
    let before = stored_kinds(&fixture, FINN);

    // An erasure that is requested during the expiry must not be reported as done.
    fixture.replica.pause_applying();
    let requested = async {
        let refused = fixture.shard.erase(id(FINN), None, tombstone(FINN)).await;
        fixture.replica.resume_applying();
        refused
    };
    let expiring = fixture.shard.erase(id(FINN), None, Tombstone { expiry, ..tombstone(FINN) });
    assert_eq!(fixture.wait(join(expiring, requested)), (Ok(()), Err(CommandError::Retry(RetryReason::CustomerBusy))));
    let after = stored_kinds(&fixture, FINN);
    assert!(
        after.contains(&RowKind::Customer) && !after.contains(&RowKind::PendingErasure),
        "{before:?} became {after:?}"
    );
    accept(&fixture, vec![named_event(FINN, "m2", "Seen")]);
}

#[test]
fn an_erasure_is_refused_for_an_id_that_has_become_an_alias() {
    let fixture = Fixture::with(config(), DOCUMENTS);
    accept(&fixture, vec![named_event(FINN, "m1", "Seen")]);
    let at = START.parse().unwrap();
    let cause = MergeCause::Event { is_live: true };
    let claim = MergeClaim { secondary: id(FINN), number: InputNumber(1), at, cause };
    let seal = CustomerCommand::Merge(Box::new(MergeStep::Seal { into: id("gwen"), claim, is_forced: false }));
    let erase = |alias_of| fixture.shard.erase(id(FINN), alias_of, tombstone(FINN));
    let refused = Err(CommandError::Retry(RetryReason::CustomerBusy));

    fixture.replica.pause_applying();
    let meanwhile = async {
        let result = erase(None).await;
        fixture.replica.resume_applying();
        result
    };
    assert_eq!(fixture.wait(join(fixture.shard.command(id(FINN), seal), meanwhile)).1, refused);
    assert_eq!(fixture.wait(erase(None)), refused);
    assert_eq!(fixture.wait(erase(Some(id("gwen")))), Ok(()));
}

/// Checks that the erased customer, who was the only one, was subtracted from the statistics and the segment exactly
/// once.
#[track_caller]
fn check_counts(fixture: &Fixture) {
    let rows = fixture.replica.rows();
    let library = fixture.library.read().unwrap();
    assert_eq!(records::recount(&rows, |customer| customer.gauges(&library)).unwrap().correction, None);
    assert_eq!(records::segment_sizes(&rows).unwrap().into_values().collect::<Vec<_>>(), [0]);
}

#[test]
fn a_parked_customer_is_erased_with_their_stored_events() {
    for is_left_by_former_leader in [false, true] {
        // Decisions panic in this fixture, which is how `park` parks the customer.
        let fixture = damaged_fixture();
        park(&fixture, FINN);
        accept(&fixture, vec![named_event(FINN, "s1", "Seen"), named_event(FINN, "s2", "Seen")]);
        let stored = stored_kinds(&fixture, FINN);
        assert!(stored.contains(&RowKind::Backlog) && stored.contains(&RowKind::Attention), "{stored:?}");
        if is_left_by_former_leader {
            become_follower(&fixture);
            fixture.replica.write(&[erasures::pending_write(&id(FINN), &tombstone(FINN))]);
            become_leader(&fixture);
        } else {
            erase(&fixture);
        }
        until_erased(&fixture);
    }
}

#[test]
fn an_outcome_that_arrives_after_the_erasure_writes_no_row() {
    let fixture = Fixture::new();
    fixture.courier.responding(false);
    fixture
        .courier
        .next_outcomes(["p1", "p2"].map(|id| ProviderOutcome::Accepted { provider_message_id: Some(id.to_owned()) }));
    fixture.ingest(&[(FINN, "m1"), ("bob", "m1")]);
    fixture.until_attempts(2);
    erase(&fixture);
    let earlier_batches = fixture.replica.batches().len();

    fixture.courier.responding(true);
    assert!(fixture.wait(fixture.shard.pause_delivery(Duration::from_mins(1))).unwrap().all_settled);
    assert!(
        written_kinds(&fixture, earlier_batches, "bob").contains(&RowKind::ProviderId),
        "an outcome usually writes a provider id"
    );
    assert_eq!(written_kinds(&fixture, earlier_batches, FINN), []);
    until_erased(&fixture);
}

#[test]
fn erasures_that_a_restore_has_written_come_before_overdue_timers() {
    let fixture = Fixture::new();
    // More customers than a shard erases at once, so most of their timers become due while their erasures are queued.
    let erased: Vec<String> = (0..40).map(|number| format!("{FINN}-{number}")).collect();
    accept(
        &fixture,
        erased.iter().map(String::as_str).chain(["bob"]).map(|customer| sign_up(customer, "m1")).collect(),
    );
    fixture.until_settled();
    become_follower(&fixture);
    for customer in &erased {
        fixture.replica.write(&[erasures::pending_write(&id(customer), &tombstone(customer))]);
    }
    let attempts = fixture.courier.log().len();
    let earlier_batches = fixture.replica.batches().len();
    fixture.clock.step_to(NEXT_DAY);

    become_leader(&fixture);
    fixture.until("no row names any of them", || stored_kinds(&fixture, FINN).is_empty());
    let log = fixture.until_attempts(attempts + 1);
    assert_eq!(log[attempts..].iter().map(|attempt| attempt.customer_id.as_str()).collect::<Vec<_>>(), ["bob"]);
    assert!(
        written_kinds(&fixture, earlier_batches, FINN).iter().all(|kind| !REMOVED_KINDS.contains(kind)),
        "a timer has fired"
    );
    assert_eq!(erasures::tombstones(&fixture.replica.rows(), None).count(), erased.len());
}

#[test]
fn a_customer_is_allowed_again_only_once_the_erasure_is_complete() {
    let fixture = Fixture::new();
    fixture.ingest(&[(FINN, "m1")]);
    fixture.until_settled();
    let allow = || {
        fixture
            .shard
            .command(id(FINN), CustomerCommand::Allow { at: START.parse().unwrap(), by: "eve".parse().unwrap() })
    };
    let too_early = async { assert_eq!(allow().await, Err(CommandError::Retry(RetryReason::CustomerBusy))) };
    assert_eq!(erase_during(&fixture, too_early), Ok(()));
    until_erased(&fixture);

    fixture.wait(allow()).unwrap();
    // The next leader has only the tombstone.
    fixture.change_leader();
    accept(&fixture, vec![sign_up(FINN, "m1")]);
    let attempts = fixture.until_attempts(2);
    assert_ne!(attempts[0].send_id, attempts[1].send_id, "a provider could discard a send id that it has seen");
}

/// Returns a leader with two customers whose first messages have been delivered.
fn with_finn_and_bob() -> Fixture {
    let fixture = Fixture::new();
    accept(&fixture, vec![sign_up(FINN, "m1"), sign_up("bob", "m1")]);
    fixture.until_settled();
    fixture
}

/// Returns the batches with which another node would erase the customer after taking over.
fn erasure_by_successor(fixture: &Fixture) -> Vec<RowBatch> {
    let successor = Fixture::new();
    become_follower(&successor);
    apply(&successor, &fixture.replica.batches());
    become_leader(&successor);
    erase(&successor);
    successor.replica.batches()
}

/// Checks that the warm standby has only the other customer, and that the erasure holds once this node leads.
#[track_caller]
fn check_not_cached(fixture: &Fixture) {
    fixture.until("only bob is cached", || {
        let status = fixture.shard.status();
        (status.standby_customers, status.customers_to_read) == (1, 0)
    });
    become_leader(fixture);
    until_erased(fixture);
}

#[test]
fn a_warm_standby_drops_a_customer_who_is_erased() {
    let fixture = Fixture::new();
    let leader = with_finn_and_bob();
    fixture.replica.become_leader_candidate();
    become_follower(&fixture);
    apply(&fixture, &leader.replica.batches());
    fixture.until("both are cached", || fixture.shard.status().standby_customers == 2);
    apply(&fixture, &erasure_by_successor(&leader));
    check_not_cached(&fixture);
}

#[test]
fn the_actor_of_an_erased_customer_hands_nothing_off() {
    let fixture = with_finn_and_bob();
    erase(&fixture);
    fixture.transfer_leadership(async { fixture.replica.become_standby() }).unwrap();
    check_not_cached(&fixture);
}

#[test]
fn a_hand_off_that_arrives_after_the_erasure_is_dropped() {
    let fixture = with_finn_and_bob();
    let erasure = erasure_by_successor(&fixture);
    let transfer = async {
        apply(&fixture, &erasure);
        fixture.replica.become_standby();
    };
    fixture.transfer_leadership(transfer).unwrap();
    check_not_cached(&fixture);
}
