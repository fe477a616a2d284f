//! Tests merges and broadcasts that are interrupted, for example by a restore from a backup.
//!
//! In a merge, a *primary* customer claims a *secondary*, seals it against changes, and absorbs it. After a restore, a
//! *catch-up* decides the work that has become due since the backup, and can drop messages that the lost cluster may
//! have sent. `Fixture` is one in-memory customer with published documents and a manual clock.

use baton_model::catch_up::{CatchUpFinish, CatchUpPhase};
use baton_model::history::InputNumber;

use super::*;
use crate::{MergeCause, MergeClaim, MergeStep, catch_up};

const GREETING: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: note, text: Hello}
---
{kind: Journey, id: greet, category: service, entry: {event: Signed Up}, steps: [{id: note, message: {channel: app, template: note}}]}
";

/// Takes catch-up steps until the response is `Unknown`, which means that none is left.
#[track_caller]
fn run_catch_up(fixture: &mut Fixture) {
    let mut responses = (0..10).map(|_| fixture.apply(CustomerCommand::CatchUp { next: None }).response);
    assert!(responses.any(|response| response == CommandResponse::Unknown), "the catch-up did not finish");
}

#[test]
fn a_catch_up_drops_a_message_that_was_waiting_for_a_merge() {
    let mut fixture = Fixture::new();
    fixture.library.insert(Arc::new(publish(GREETING, 2)));
    let secondary = CustomerId::new("old").unwrap();
    // `is_live` means that a current event began the merge, not an imported one.
    let cause = MergeCause::Event { is_live: true };
    fixture.apply(CustomerCommand::Merge(Box::new(MergeStep::Claim { secondary, cause })));
    assert!(fixture.apply(sign_up("m1")).outbox.is_empty());

    let backup_at = fixture.now;
    let now = fixture.now + SignedDuration::from_hours(1);
    let finish = Some(CatchUpFinish { at: now, drop_before: Some(now) });
    fixture.now = now;
    fixture.settings.catch_up = Some(CatchUpPhase { backup_at, since: now, finish });
    assert!(catch_up::is_behind(&fixture.customer, now, &fixture.settings));
    run_catch_up(&mut fixture);
    let sends = fixture.customer.sections().ledger.sends();
    assert_eq!((sends.pending().len(), sends.ended().len()), (0, 1));
}

#[test]
fn a_merge_claim_expires_if_the_primary_stops_retrying() {
    let mut fixture = Fixture::new();
    fixture.library.insert(Arc::new(publish(GREETING, 2)));
    let [OutboxChange::Release(send)] = fixture.apply(sign_up("m1")).outbox[..] else { panic!("expected one send") };
    fixture.apply(CustomerCommand::Permit { send, epoch: Epoch(1) });
    let secondary = fixture.customer.id().clone();
    let cause = MergeCause::Event { is_live: true };
    let claim = MergeClaim { secondary, number: InputNumber(1), at: fixture.now, cause };
    let into = CustomerId::new("known").unwrap();
    // The attempt in flight delays the seal, so the customer only records that a primary is waiting.
    fixture.apply(CustomerCommand::Merge(Box::new(MergeStep::Seal { into, claim, is_forced: false })));
    fixture.apply(settle_as_accepted(send));
    assert!(fixture.customer.sections().identity.claimed_by.is_some());

    fixture.now += SignedDuration::from_hours(2);
    fixture.apply(CustomerCommand::Wake);
    assert_eq!(fixture.customer.sections().identity.claimed_by, None);
}

#[test]
fn a_catch_up_drops_a_broadcast_that_had_not_reached_the_customer() {
    const SALE: &str = "{kind: Journey, id: sale, category: service, entry: {schedule: {at: now}}, \
        steps: [{id: note, message: {channel: app, template: note}}]}";
    let mut fixture = Fixture::new();
    fixture.apply(CustomerCommand::Ingest(Box::new(event("m1", EventKind::Track, "Visited"))));
    let mut definitions = publish(&format!("{GREETING}---\n{SALE}"), 2);
    definitions.scheduled_since.insert("sale".parse().unwrap(), fixture.now);
    fixture.library.insert(Arc::new(definitions));
    let backup_at = fixture.now;
    fixture.now += SignedDuration::from_hours(1);
    let finish = Some(CatchUpFinish { at: fixture.now, drop_before: Some(backup_at + SignedDuration::from_secs(5)) });
    fixture.settings.catch_up = Some(CatchUpPhase { backup_at, since: fixture.now, finish });
    // The lost cluster was still rolling this version out to its customers.
    fixture.settings.unadopted_version = DefinitionsVersion(2);
    assert!(catch_up::is_behind(&fixture.customer, fixture.now, &fixture.settings));
    run_catch_up(&mut fixture);
    let ledger = fixture.customer.sections().ledger;
    assert_eq!((ledger.sends().iter().count(), ledger.pending().count()), (1, 0));
}
