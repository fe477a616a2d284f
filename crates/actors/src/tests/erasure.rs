//! A recorded erasure completes under any leader, and nothing sends a message to the customer or brings them back.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_customer::{CustomerCommand, MergeCause, MergeClaim, MergeStep};
use baton_model::erasure::{RetainedState, RetentionExpiry, Tombstone};
use baton_model::history::InputNumber;
use baton_model::ids::DefinitionsVersion;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_ports::channel::Outcome;
use baton_ports::erasure::ErasureIds;
use baton_ports::events::{EventAnswer, IngestEvent, RetryReason, WhenParked};
use baton_ports::replica::Leadership;
use baton_shard_protocol::entry::{Batch, RowWrite};
use baton_storage::records::{self, erasures};
use futures::future::join;

use super::parking::{damaged_world, park};
use super::replica::Fare;
use super::world::{DOCUMENTS, Plain, START, World, config, named, sign_up};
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

/// The kinds of rows that an erasure removes. Provider ids and statistics are not among them.
const REMOVED_KINDS: [u8; 12] = [0x10, 0x11, 0x12, 0x14, 0x20, 0x21, 0x22, 0x23, 0x30, 0x31, 0x34, 0x37];

/// The kind of the row that records an erasure in progress.
const PENDING_KIND: u8 = 0x23;

fn id(customer: &str) -> CustomerId {
    CustomerId::new(customer).unwrap()
}

fn tombstone(customer: &str) -> Tombstone {
    Tombstone {
        id: Plain::default().erasure_id(&id(customer)).unwrap(),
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
fn erase(world: &World) {
    assert_eq!(world.wait(world.shard.erase(id(FINN), None, tombstone(FINN))), Ok(()));
}

/// Requests the erasure, and applies nothing until `meanwhile` has ended. The shard receives the request first.
#[track_caller]
fn erase_during(world: &World, meanwhile: impl Future<Output = ()>) -> Result<(), CommandError> {
    world.replica.hold();
    let then_release = async {
        meanwhile.await;
        world.replica.release();
    };
    world.wait(join(world.shard.erase(id(FINN), None, tombstone(FINN)), then_release)).0
}

#[track_caller]
fn accept(world: &World, events: Vec<IngestEvent>) {
    let answers = world.wait(world.shard.ingest(events, WhenParked::Store));
    assert!(answers.iter().all(|answer| matches!(answer, EventAnswer::Accepted(_))), "{answers:?}");
}

fn follow(world: &World) {
    world.replica.tell(Leadership::Following { leader: None });
    world.until("another node leads", || !world.shard.status().leading);
    // The status is published before the warm standby opens. This response comes after both.
    assert!(!world.wait(world.shard.adopt(DefinitionsVersion(1))));
}

fn lead(world: &World) {
    world.replica.tell(Leadership::Leading { term: 9 });
    world.until("the shard decides", || world.shard.status().leading);
}

/// Applies the batches of another leader.
fn apply(world: &World, batches: &[Batch]) {
    for batch in batches {
        world.replica.write(&batch.writes);
    }
}

fn names(bytes: &[u8], customer: &str) -> bool {
    bytes.windows(customer.len()).any(|part| part == customer.as_bytes())
}

/// Those of [`REMOVED_KINDS`] in which a key or a value names the customer.
fn stored_kinds(world: &World, customer: &str) -> BTreeSet<u8> {
    let rows = world.replica.rows().0.into_iter();
    let naming = rows.filter(|(key, value)| names(key, customer) || names(value, customer));
    naming.map(|(key, _)| key[0]).filter(|kind| REMOVED_KINDS.contains(kind)).collect()
}

/// The kinds of the rows that name the customer and were written (not deleted) after the first `known` batches.
fn written_kinds(world: &World, known: usize, customer: &str) -> BTreeSet<u8> {
    let writes = world.replica.batches().into_iter().skip(known).flat_map(|batch| batch.writes);
    let kind = |RowWrite { key, value }| {
        let value = value?;
        (names(&key, customer) || names(&value, customer)).then(|| key[0])
    };
    writes.filter_map(kind).collect()
}

/// Waits until the customer's rows are gone and their events are rejected. No event may be accepted before that.
#[track_caller]
fn until_erased(world: &World) {
    world.until("no row names the customer", || stored_kinds(world, FINN).is_empty());
    world.until("an event is rejected as erased", || match world.ingest(&[(FINN, "late")]).remove(0) {
        EventAnswer::Rejected { reason, .. } if reason.code == ReasonCode::Erased => true,
        EventAnswer::Retry { .. } => false,
        other => panic!("the event of an erased customer got {other:?}"),
    });
}

/// The batches of a customer with a timer, a pending send, index rows, and a history that takes two batches to remove.
fn long_history(documents: &str) -> Vec<Batch> {
    let world = World::with(config(), documents);
    world.until("the documents are adopted", || !world.shard.status().adopting);
    let mut first = sign_up(FINN, "m1");
    first.event.traits = Fields::from_iter([("email".to_owned(), "home@example.org".into())]);
    accept(&world, vec![first]);
    world.until_settled();
    let _rest = world.wait(world.shard.rest(Duration::ZERO)).unwrap();
    accept(&world, vec![named(FINN, "m2", "Asked")]);
    for start in (0..1_100).step_by(50) {
        accept(&world, (start..start + 50).map(|number| named(FINN, &format!("s{number}"), "Seen")).collect());
    }
    assert_eq!(Vec::from_iter(stored_kinds(&world, FINN)), [0x10, 0x11, 0x12, 0x14, 0x20, 0x21, 0x30, 0x31, 0x34]);
    world.replica.batches()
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
        let world = World::with(one_by_one, &documents);
        follow(&world);
        apply(&world, &history);
        // The pending send waits until the shard has the request.
        let rest = world.wait(world.shard.rest(Duration::ZERO)).unwrap();
        lead(&world);
        let epoch = world.shard.status().epoch;
        let known = world.replica.batches().len();

        world.replica.fares(std::iter::repeat_n(Fare::Offered, before).chain([Fare::AppliedUnheard]));
        let make_everything_due = async {
            let answers = world.shard.ingest(vec![sign_up(FINN, "m3")], WhenParked::Store).await;
            assert_eq!(answers, [retry(RetryReason::CustomerBusy)]);
            world.clock.step_to(NEXT_DAY);
            drop(rest);
        };
        assert_eq!(erase_during(&world, make_everything_due), Err(CommandError::Unknown), "after {step}");
        world.until_epoch_after(epoch);
        until_erased(&world);

        let batches = world.replica.batches();
        let interrupted: Vec<_> = batches[known..].iter().filter(|batch| batch.epoch == epoch).collect();
        assert_eq!(interrupted.len(), before + 1, "after {step}");
        let was_complete =
            interrupted[before].writes.iter().any(|row| row.key[0] == PENDING_KIND && row.value.is_none());
        assert_eq!(was_complete, before + 1 == STEPS.len(), "after {step}");
        // A permit or a timer would have written an input.
        let written = written_kinds(&world, known, FINN).into_iter().filter(|kind| REMOVED_KINDS.contains(kind));
        assert_eq!(written.collect::<Vec<_>>(), [PENDING_KIND], "after {step}");
        assert!(world.courier.log().is_empty(), "after {step}");
        check_counts(&world);
    }
}

#[test]
fn an_expiry_spares_a_customer_who_has_become_active_since_the_scan() {
    let world = World::with(config(), DOCUMENTS);
    let expiry = Some(RetentionExpiry { cutoff: START.parse().unwrap(), is_first: true });
    accept(&world, vec![sign_up(FINN, "m1")]);
    let before = stored_kinds(&world, FINN);

    // An erasure that somebody requests meanwhile must not count as done.
    world.replica.hold();
    let requested = async {
        let refused = world.shard.erase(id(FINN), None, tombstone(FINN)).await;
        world.replica.release();
        refused
    };
    let expiring = world.shard.erase(id(FINN), None, Tombstone { expiry, ..tombstone(FINN) });
    assert_eq!(world.wait(join(expiring, requested)), (Ok(()), Err(CommandError::Retry(RetryReason::CustomerBusy))));
    let after = stored_kinds(&world, FINN);
    assert!(after.contains(&0x10) && !after.contains(&PENDING_KIND), "{before:?} became {after:?}");
    accept(&world, vec![named(FINN, "m2", "Seen")]);
}

#[test]
fn an_erasure_is_refused_for_an_id_that_has_become_an_alias() {
    let world = World::with(config(), DOCUMENTS);
    accept(&world, vec![named(FINN, "m1", "Seen")]);
    let at = START.parse().unwrap();
    let cause = MergeCause::Event { is_live: true };
    let claim = MergeClaim { secondary: id(FINN), number: InputNumber(1), at, cause };
    let seal = CustomerCommand::Merge(Box::new(MergeStep::Seal { into: id("gwen"), claim, is_forced: false }));
    let erase = |alias_of| world.shard.erase(id(FINN), alias_of, tombstone(FINN));
    let refused = Err(CommandError::Retry(RetryReason::CustomerBusy));

    world.replica.hold();
    let meanwhile = async {
        let answer = erase(None).await;
        world.replica.release();
        answer
    };
    assert_eq!(world.wait(join(world.shard.command(id(FINN), seal), meanwhile)).1, refused);
    assert_eq!(world.wait(erase(None)), refused);
    assert_eq!(world.wait(erase(Some(id("gwen")))), Ok(()));
}

/// The erased customer was the only one, and has left the statistics and the segment exactly once.
#[track_caller]
fn check_counts(world: &World) {
    let rows = world.replica.rows();
    let library = world.library.read().unwrap();
    assert_eq!(records::recount(&rows, |customer| customer.gauges(&library)).unwrap().lacking, None);
    assert_eq!(records::segment_sizes(&rows).unwrap().into_values().collect::<Vec<_>>(), [0]);
}

#[test]
fn a_parked_customer_is_erased_with_their_stored_events() {
    for is_found_at_activation in [false, true] {
        let world = damaged_world();
        park(&world, FINN);
        accept(&world, vec![named(FINN, "s1", "Seen"), named(FINN, "s2", "Seen")]);
        assert!(stored_kinds(&world, FINN).is_superset(&BTreeSet::from([0x22, 0x37])));
        if is_found_at_activation {
            follow(&world);
            world.replica.write(&[erasures::pending_write(&id(FINN), &tombstone(FINN))]);
            lead(&world);
        } else {
            erase(&world);
        }
        until_erased(&world);
    }
}

#[test]
fn an_outcome_that_arrives_after_the_erasure_writes_no_row() {
    const PROVIDER_ID_KIND: u8 = 0x35;
    let world = World::new();
    world.courier.open(false);
    world.courier.outcomes(["p1", "p2"].map(|id| Outcome::Accepted { provider_message_id: Some(id.to_owned()) }));
    world.ingest(&[(FINN, "m1"), ("bob", "m1")]);
    world.until_attempts(2);
    erase(&world);
    let known = world.replica.batches().len();

    world.courier.open(true);
    assert!(world.wait(world.shard.rest(Duration::from_mins(1))).unwrap().all_ended);
    assert!(written_kinds(&world, known, "bob").contains(&PROVIDER_ID_KIND), "an outcome usually writes a provider id");
    assert_eq!(written_kinds(&world, known, FINN), BTreeSet::new());
    until_erased(&world);
}

#[test]
fn erasures_that_a_restore_has_written_come_before_overdue_timers() {
    let world = World::new();
    // More than a shard erases at once, so the timers of most come up while their erasures wait.
    let erased: Vec<String> = (0..40).map(|number| format!("{FINN}-{number}")).collect();
    accept(&world, erased.iter().map(String::as_str).chain(["bob"]).map(|customer| sign_up(customer, "m1")).collect());
    world.until_settled();
    follow(&world);
    for customer in &erased {
        world.replica.write(&[erasures::pending_write(&id(customer), &tombstone(customer))]);
    }
    let attempts = world.courier.log().len();
    let known = world.replica.batches().len();
    world.clock.step_to(NEXT_DAY);

    lead(&world);
    world.until("no row names any of them", || stored_kinds(&world, FINN).is_empty());
    let log = world.until_attempts(attempts + 1);
    assert_eq!(log[attempts..].iter().map(|attempt| attempt.customer_id.as_str()).collect::<Vec<_>>(), ["bob"]);
    assert!(written_kinds(&world, known, FINN).iter().all(|kind| !REMOVED_KINDS.contains(kind)), "a timer has fired");
    assert_eq!(erasures::tombstones(&world.replica.rows(), None).count(), erased.len());
}

#[test]
fn a_customer_is_allowed_again_only_once_the_erasure_is_complete() {
    let world = World::new();
    world.ingest(&[(FINN, "m1")]);
    world.until_settled();
    let allow = || {
        world.shard.command(id(FINN), CustomerCommand::Allow { at: START.parse().unwrap(), by: "eve".parse().unwrap() })
    };
    let too_early = async { assert_eq!(allow().await, Err(CommandError::Retry(RetryReason::CustomerBusy))) };
    assert_eq!(erase_during(&world, too_early), Ok(()));
    until_erased(&world);

    world.wait(allow()).unwrap();
    // The next leader has only the tombstone.
    world.change_leader();
    accept(&world, vec![sign_up(FINN, "m1")]);
    let attempts = world.until_attempts(2);
    assert_ne!(attempts[0].send_id, attempts[1].send_id, "a provider could discard a send id that it has seen");
}

/// A leader with two customers whose messages are settled.
fn with_finn_and_bob() -> World {
    let world = World::new();
    accept(&world, vec![sign_up(FINN, "m1"), sign_up("bob", "m1")]);
    world.until_settled();
    world
}

/// The batches with which another node would erase the customer after it has taken over.
fn erasure_by_successor(world: &World) -> Vec<Batch> {
    let successor = World::new();
    follow(&successor);
    apply(&successor, &world.replica.batches());
    lead(&successor);
    erase(&successor);
    successor.replica.batches()
}

/// Checks that the warm standby has only the other customer, and that the erasure holds once this node leads.
#[track_caller]
fn check_not_cached(world: &World) {
    world.until("only bob is cached", || {
        let status = world.shard.status();
        (status.standby_customers, status.customers_to_read) == (1, 0)
    });
    lead(world);
    until_erased(world);
}

#[test]
fn a_warm_standby_drops_a_customer_who_is_erased() {
    let world = World::new();
    let leader = with_finn_and_bob();
    world.replica.is_to_lead();
    follow(&world);
    apply(&world, &leader.replica.batches());
    world.until("both are cached", || world.shard.status().standby_customers == 2);
    apply(&world, &erasure_by_successor(&leader));
    check_not_cached(&world);
}

#[test]
fn the_actor_of_an_erased_customer_hands_nothing_off() {
    let world = with_finn_and_bob();
    erase(&world);
    world.transfer_leadership(async { world.replica.stands_by() }).unwrap();
    check_not_cached(&world);
}

#[test]
fn a_hand_off_that_arrives_after_the_erasure_is_dropped() {
    let world = with_finn_and_bob();
    let erasure = erasure_by_successor(&world);
    let transfer = async {
        apply(&world, &erasure);
        world.replica.stands_by();
    };
    world.transfer_leadership(transfer).unwrap();
    check_not_cached(&world);
}
