//! A merge or a broadcast that is in progress when a backup is taken.

use baton_model::catch_up::{CatchUpFinish, CatchUpPhase};
use baton_model::history::InputNumber;

use super::*;
use crate::{Claim, MergeCause, MergeStep, catch_up};

const GREETING: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: note, text: Hello}
---
{kind: Journey, id: greet, category: service, entry: {event: Signed Up}, steps: [{id: note, message: {channel: app, template: note}}]}
";

#[test]
fn a_catch_up_drops_a_message_that_was_waiting_for_a_merge() {
    let mut bench = Bench::new();
    bench.library.insert(Arc::new(publish(GREETING, 2)));
    let secondary = CustomerId::new("old").unwrap();
    let cause = MergeCause::Event { is_live: true };
    bench.apply(Command::Merge(Box::new(MergeStep::Claim { secondary, cause })));
    assert!(bench.apply(sign_up("m1")).outbox.is_empty());

    let backup_at = bench.now;
    let now = bench.now + SignedDuration::from_hours(1);
    let finish = Some(CatchUpFinish { at: now, drop_before: Some(now) });
    (bench.now, bench.settings.catch_up) = (now, Some(CatchUpPhase { backup_at, since: now, finish }));
    assert!(catch_up::is_behind(&bench.customer, now, &bench.settings));
    assert!((0..10).any(|_| bench.apply(Command::CatchUp { next: None }).answer == Answer::Unknown));
    let sends = bench.customer.sections().ledger.sends();
    assert_eq!((sends.pending().len(), sends.ended().len()), (0, 1));
}

#[test]
fn a_primary_that_stopped_retrying_is_forgotten() {
    let mut bench = Bench::new();
    bench.library.insert(Arc::new(publish(GREETING, 2)));
    let [OutboxChange::Release(send)] = bench.apply(sign_up("m1")).outbox[..] else { panic!("one message") };
    bench.apply(Command::Permit { send, epoch: Epoch(1) });
    let secondary = bench.customer.id().clone();
    let cause = MergeCause::Event { is_live: true };
    let claim = Claim { secondary, number: InputNumber(1), at: bench.now, cause };
    let into = CustomerId::new("known").unwrap();
    bench.apply(Command::Merge(Box::new(MergeStep::Seal { into, claim, is_forced: false })));
    bench.apply(settled(send));
    assert!(bench.customer.sections().identity.claimed_by.is_some());

    bench.now += SignedDuration::from_hours(2);
    bench.apply(Command::Wake);
    assert_eq!(bench.customer.sections().identity.claimed_by, None);
}

#[test]
fn a_catch_up_drops_a_broadcast_that_had_not_reached_the_customer() {
    const SALE: &str = "{kind: Journey, id: sale, category: service, entry: {schedule: {at: now}}, \
        steps: [{id: note, message: {channel: app, template: note}}]}";
    let mut bench = Bench::new();
    bench.apply(Command::Ingest(Box::new(event("m1", EventKind::Track, "Visited"))));
    let mut definitions = publish(&format!("{GREETING}---\n{SALE}"), 2);
    definitions.scheduled_since.insert("sale".parse().unwrap(), bench.now);
    bench.library.insert(Arc::new(definitions));
    let backup_at = bench.now;
    bench.now += SignedDuration::from_hours(1);
    let finish = Some(CatchUpFinish { at: bench.now, drop_before: Some(backup_at + SignedDuration::from_secs(5)) });
    bench.settings.catch_up = Some(CatchUpPhase { backup_at, since: bench.now, finish });
    bench.settings.unadopted_version = DefinitionsVersion(2);
    assert!(catch_up::is_behind(&bench.customer, bench.now, &bench.settings));
    assert!((0..10).any(|_| bench.apply(Command::CatchUp { next: None }).answer == Answer::Unknown));
    let ledger = bench.customer.sections().ledger;
    assert_eq!((ledger.sends().iter().count(), ledger.pending().count()), (1, 0));
}
