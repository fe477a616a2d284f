//! Tests that a decision has no effect before its batch is applied, and none at all if the batch fails. A *permit* is
//! the decision that allows a delivery attempt. An *epoch* is one activation of the shard by a leader. The activation
//! is a log entry too, so `proposals()` is 1 before the first batch.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id), whose journey sends one message immediately and another after a day.

use baton_ports::events::{EventOutcome, RetryReason};

use super::fixture::{DOCUMENTS, Fixture, config, sleep_briefly};
use super::replica::BatchFault;
use crate::ActorsConfig;
use crate::shard::retry;

#[test]
fn responses_and_attempts_wait_until_the_batch_is_applied() {
    let fixture = Fixture::new();
    fixture.replica.pause_applying();
    let call = fixture.spawn_ingest(&[("ana", "m1")]);
    fixture.until("the batch is proposed", || fixture.replica.proposals() == 2);
    sleep_briefly();
    assert!(!call.is_finished() && fixture.courier.log().is_empty() && fixture.stored_customer("ana").is_none());
    fixture.replica.resume_applying();
    assert!(matches!(fixture.wait(call).unwrap()[..], [EventOutcome::Accepted(_)]));
    assert_eq!(fixture.until_attempts(1)[0].epoch, fixture.shard.status().epoch);
}

#[test]
fn a_permit_shares_the_first_batch_if_possible_and_always_precedes_the_attempt() {
    let fixture = Fixture::with(ActorsConfig { attempts_in_flight_max: 1, ..config() }, DOCUMENTS);
    fixture.courier.responding(false);
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    assert_eq!(fixture.replica.proposals(), 2);
    fixture.ingest(&[("bob", "m2")]);
    sleep_briefly();
    assert_eq!((fixture.replica.proposals(), fixture.courier.log().len()), (3, 1));

    fixture.replica.pause_applying();
    fixture.courier.responding(true);
    fixture.until("the end of the first attempt is proposed", || fixture.replica.proposals() == 4);
    fixture.replica.apply_buffered();
    fixture.until("the permit is proposed", || fixture.replica.proposals() == 5);
    sleep_briefly();
    assert_eq!(fixture.courier.log().len(), 1);
    fixture.replica.resume_applying();
    assert_eq!(fixture.until_attempts(2)[1].attempt, 1);
}

#[test]
fn a_duplicate_waits_for_the_batch_of_its_original() {
    let fixture = Fixture::new();
    fixture.replica.pause_applying();
    let original = fixture.spawn_ingest(&[("ana", "m1")]);
    fixture.until("the original is proposed", || fixture.replica.proposals() == 2);
    let retried = fixture.spawn_ingest(&[("ana", "m1")]);
    sleep_briefly();
    assert!(!retried.is_finished());
    fixture.replica.resume_applying();
    assert!(matches!(fixture.wait(original).unwrap()[..], [EventOutcome::Accepted(_)]));
    assert_eq!(fixture.wait(retried).unwrap(), [EventOutcome::Duplicate(None)]);
}

#[test]
fn a_refused_batch_and_later_ones_get_retry_and_the_next_epoch_accepts_them() {
    let fixture = Fixture::new();
    let first = fixture.shard.status().epoch;
    fixture.replica.inject_faults([BatchFault::NotAppended]);
    fixture.replica.pause_applying();
    let refused = fixture.spawn_ingest(&[("ana", "m1")]);
    fixture.until("the batch is proposed", || fixture.replica.proposals() == 2);
    let behind = fixture.spawn_ingest(&[("ana", "m1"), ("bob", "m2")]);
    sleep_briefly();
    fixture.replica.resume_applying();
    assert_eq!(fixture.wait(refused).unwrap(), [retry(RetryReason::NoLeader)]);
    assert_eq!(fixture.wait(behind).unwrap(), vec![retry(RetryReason::NoLeader); 2]);
    assert!(fixture.replica.batches().is_empty() && fixture.courier.log().is_empty());

    fixture.until_epoch_after(first);
    let results = fixture.ingest(&[("ana", "m1"), ("bob", "m2")]);
    assert!(
        results
            .iter()
            .all(|result| matches!(result, EventOutcome::Accepted(accepted) if accepted.position.epoch > first)),
        "{results:?}"
    );
}

#[test]
fn resending_an_event_resolves_an_unknown_outcome() {
    for (fault, again_is_duplicate) in [(BatchFault::AppliedUnconfirmed, true), (BatchFault::LostUnconfirmed, false)] {
        let fixture = Fixture::new();
        fixture.replica.inject_faults([fault]);
        let old = fixture.shard.status().epoch;
        assert_eq!(fixture.ingest(&[("ana", "m1")]), [EventOutcome::Unknown]);
        fixture.until_epoch_after(old);
        let retried = fixture.ingest(&[("ana", "m1")]);
        assert_eq!(retried == [EventOutcome::Duplicate(None)], again_is_duplicate, "{fault:?}: {retried:?}");
        let sends = fixture.until_attempts(1);
        assert!(sends.iter().all(|delivery| delivery.send_id == sends[0].send_id));
    }
}
