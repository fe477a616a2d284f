//! Tests of changes between *epochs*, the activations of a shard by a leader. Every command must get a response, and no
//! timer or send (outbound message) may be lost or duplicated.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id), whose journey sends one message immediately and another after a day.

use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::DefinitionsVersion;
use baton_ports::channel::{ProviderOutcome, RenderError};
use baton_ports::events::{EventOutcome, RetryReason};
use baton_ports::replica::ReplicaLeadership;
use tokio::sync::oneshot;

use super::fixture::{DOCUMENTS, Fixture, config, sleep_briefly};
use super::replica::BatchFault;
use crate::memory::MemoryShare;
use crate::shard::{RETRY_DURING_TRANSFER, retry};
use crate::{ActorsConfig, WorkStage};

const NEXT_DAY: &str = "2024-01-09T09:00:01Z";

#[test]
fn a_timer_fires_once_whatever_the_epoch() {
    let fixture = Fixture::new();
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_settled();
    fixture.change_leader();
    fixture.clock.step_to(NEXT_DAY);
    fixture.until_attempts(2);
    fixture.until_settled();
    fixture.change_leader();
    sleep_briefly();
    let sends = fixture.courier.log();
    assert_eq!(sends.len(), 2, "{sends:?}");
    assert_ne!(sends[0].send_id, sends[1].send_id);
}

#[test]
fn a_timer_whose_batch_was_refused_fires_in_the_next_epoch() {
    let fixture = Fixture::new();
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    fixture.until_settled();
    fixture.replica.inject_faults([BatchFault::NotAppended]);
    fixture.clock.step_to(NEXT_DAY);
    fixture.until_attempts(2);
    assert_eq!(fixture.courier.log().len(), 2);
}

#[test]
fn a_late_batch_result_of_an_older_epoch_is_harmless() {
    let fixture = Fixture::new();
    fixture.courier.responding(false);
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    let proposals = fixture.replica.proposals();
    fixture.replica.pause_applying();
    fixture.courier.responding(true);
    fixture.until("the outcome is proposed", || fixture.replica.proposals() > proposals);
    let old = fixture.shard.status().epoch;
    // The new term begins before the result of the old epoch's batch arrives.
    fixture.replica.set_leadership(ReplicaLeadership::Leading { term: 2 });
    sleep_briefly();
    fixture.replica.resume_applying();
    fixture.until_epoch_after(old);
    assert!(matches!(fixture.ingest(&[("bob", "m2")])[..], [EventOutcome::Accepted(_)]));
    let attempts = fixture.until_attempts(2);
    assert_ne!(attempts[0].send_id, attempts[1].send_id, "the first was settled");
    assert_eq!(attempts[1].epoch, fixture.shard.status().epoch);
}

#[test]
fn without_leadership_every_call_is_answered() {
    let fixture = Fixture::with(ActorsConfig { proposals_in_flight_max: 1, ..config() }, DOCUMENTS);
    fixture.replica.pause_applying();
    let in_flight = fixture.spawn_ingest(&[("ana", "m1")]);
    fixture.until("a batch is proposed", || fixture.replica.proposals() == 2);
    let queued = fixture.spawn_ingest(&[("bob", "m2"), ("cid", "m3")]);
    sleep_briefly();
    fixture.replica.set_leadership(ReplicaLeadership::Following { leader: None });
    assert_eq!(fixture.wait(queued).unwrap(), vec![retry(RetryReason::NoLeader); 2]);
    assert_eq!(fixture.ingest(&[("dan", "m4")]), [retry(RetryReason::NoLeader)]);
    fixture.replica.resume_applying();
    assert!(
        matches!(fixture.wait(in_flight).unwrap()[..], [EventOutcome::Accepted(_)]),
        "the proposed batch is still applied"
    );
}

#[test]
fn a_command_that_waits_in_its_customers_mailbox_is_answered_when_the_epoch_ends() {
    let fixture = Fixture::new();
    // The call races with the leadership change, so some commands are still undecided when the epoch ends.
    for round in 0..30 {
        let customers: Vec<String> = (0..20).map(|number| format!("c{round}-{number}")).collect();
        let events: Vec<(&str, &str)> =
            customers.iter().map(|customer| (customer.as_str(), customer.as_str())).collect();
        let call = fixture.spawn_ingest(&events);
        fixture.replica.set_leadership(ReplicaLeadership::Leading { term: round + 2 });
        assert_eq!(fixture.wait(call).unwrap().len(), 20);
        fixture.until("the next epoch", || fixture.shard.status().leading);
    }
}

#[test]
fn a_proposal_timeout_ends_the_epoch() {
    let config = ActorsConfig { proposal_timeout: Duration::from_millis(50), ..config() };
    let fixture = Fixture::with(config, DOCUMENTS);
    fixture.replica.pause_applying();
    let call = fixture.spawn_ingest(&[("ana", "m1")]);
    fixture.until("the epoch ends", || !fixture.shard.status().leading);
    assert!(!call.is_finished(), "it may yet be applied");
    fixture.replica.resume_applying();
    assert!(matches!(fixture.wait(call).unwrap()[..], [EventOutcome::Accepted(_)]));
    fixture.until("the next epoch", || fixture.shard.status().leading);
}

#[test]
fn a_permit_whose_batch_never_ends_is_given_back_to_the_next_leader() {
    let fixture = Fixture::with(ActorsConfig { proposal_timeout: Duration::from_millis(500), ..config() }, DOCUMENTS);
    fixture.ingest(&[("bob", "m0")]);
    fixture.until_attempts(1);
    fixture.until_settled();
    let epoch = fixture.shard.status().epoch;
    fixture.replica.pause_applying();
    assert_eq!(fixture.ingest(&[("ana", "m1")]), [EventOutcome::Unknown]);
    let attempts = fixture.wait(fixture.shard.unsettled_attempts(epoch)).unwrap();
    assert!(matches!(&attempts[..], [attempt] if attempt.end.is_some()), "{attempts:?}");
}

#[test]
fn commands_and_due_timers_stall_until_their_batch_is_applied() {
    let fixture = Fixture::with(ActorsConfig { proposal_timeout: Duration::from_mins(1), ..config() }, DOCUMENTS);
    let since = |stage| fixture.shard.status().stalled_since.get(&stage).copied();
    fixture.ingest(&[("ana", "m1")]);
    fixture.until_attempts(1);
    fixture.until_settled();
    fixture.replica.pause_applying();
    fixture.clock.step_to(NEXT_DAY);
    fixture.until("the timer waits", || since(WorkStage::Timers).is_some());
    let began = [WorkStage::Events, WorkStage::Timers].map(since);
    std::thread::sleep(Duration::from_secs(1));
    assert_eq!([WorkStage::Events, WorkStage::Timers].map(since), began);
    fixture.replica.resume_applying();
    fixture.until("both move", || since(WorkStage::Timers).is_none() && since(WorkStage::Events) > began[0]);
}

#[test]
fn throttled_tries_do_not_count_towards_the_attempt_limit() {
    let fixture = Fixture::with(ActorsConfig { attempts_max: 3, ..config() }, DOCUMENTS);
    let throttled =
        || ProviderOutcome::NotAttempted { reason: "the provider's rate is used up".to_owned(), after: None };
    fixture.courier.next_outcomes(std::iter::repeat_with(throttled).take(5));
    fixture.ingest(&[("ana", "m1")]);
    let attempts = fixture.until_attempts(6);
    assert!(attempts.iter().all(|attempt| attempt.attempt == 1), "throttled tries keep the attempt number");
    fixture.until_settled();
    let ana = fixture.stored_customer("ana").unwrap();
    let states: Vec<&str> = ana.sections().ledger.sends().iter().map(|send| send.state.name()).collect();
    assert_eq!(states, ["accepted"]);
}

#[test]
fn a_send_waits_while_its_version_cannot_be_loaded() {
    let fixture = Fixture::with(ActorsConfig { attempts_max: 3, ..config() }, DOCUMENTS);
    *fixture.services.errors.lock().unwrap() = vec![RenderError::UnknownVersion { version: DefinitionsVersion(1) }; 5];
    fixture.ingest(&[("ana", "m1")]);
    assert_eq!(fixture.until_attempts(1)[0].attempt, 1);
    assert!(fixture.services.errors.lock().unwrap().is_empty());
}

#[test]
fn a_send_is_retried_until_the_provider_accepts_it() {
    let fixture = Fixture::new();
    let busy = || ProviderOutcome::RetryLater { reason: "busy".to_owned(), after: None };
    fixture.courier.next_outcomes([busy(), ProviderOutcome::Unknown { reason: "cut off".to_owned() }]);
    fixture.ingest(&[("ana", "m1")]);
    let attempts = fixture.until_attempts(3);
    assert!(attempts.iter().all(|attempt| attempt.send_id == attempts[0].send_id));
    assert_eq!(attempts.iter().map(|attempt| attempt.attempt).collect::<Vec<_>>(), [1, 2, 3]);
    fixture.until_settled();
}

#[test]
fn events_get_a_short_retry_wait_during_a_leadership_transfer() {
    let fixture = Fixture::new();
    let shard = fixture.shard.clone();
    let (end, ended) = oneshot::channel::<()>();
    let (began, has_begun) = oneshot::channel();
    let transfer = fixture.spawn(async move {
        let transferring = async {
            began.send(()).unwrap();
            ended.await
        };
        let pause = shard.pause_delivery(Duration::ZERO).await.unwrap();
        shard.transfer_leadership(pause, transferring).await
    });
    fixture.wait(has_begun).unwrap();
    let soon = EventOutcome::Retry { reason: RetryReason::NoLeader, after: RETRY_DURING_TRANSFER };
    assert_eq!(fixture.ingest(&[("ana", "m1")]), [soon]);
    end.send(()).unwrap();
    assert_eq!(fixture.wait(transfer).unwrap(), Some(Ok(())));
    fixture.until("the shard decides again", || {
        matches!(fixture.ingest(&[("ana", "m1")])[..], [EventOutcome::Accepted(_)])
    });
}

#[test]
fn nothing_is_tried_again_while_leadership_is_transferred() {
    let fixture = Fixture::new();
    fixture.courier.next_outcomes([ProviderOutcome::RetryLater { reason: "busy".to_owned(), after: None }]);
    let proposals = fixture.replica.proposals();
    fixture.ingest(&[("ana", "m1")]);
    fixture.until("the outcome is proposed", || fixture.replica.proposals() >= proposals + 2);
    fixture.courier.responding(false);
    let transfer = async {
        let proposals = fixture.replica.proposals();
        sleep_briefly();
        assert_eq!(fixture.replica.proposals(), proposals);
    };
    fixture.transfer_leadership(transfer).unwrap();
    fixture.courier.responding(true);
    fixture.until_settled();
}

#[test]
fn losing_leadership_frees_the_memory_of_active_customers() {
    const MEMORY: usize = 1 << 30;
    let fixture = Fixture::with_memory_limit(MEMORY, config(), DOCUMENTS);
    let customers: Vec<String> = (0..40).map(|number| format!("customer-{number}")).collect();
    let events: Vec<(&str, &str)> = customers.iter().map(|customer| (customer.as_str(), "m1")).collect();
    fixture.ingest(&events);
    fixture.until_settled();
    let all_is_free = || MemoryShare::for_standby(Arc::clone(&fixture.memory)).report_usage(MEMORY) == 0;
    fixture.until("the customers use memory", || !all_is_free());
    fixture.replica.set_leadership(ReplicaLeadership::Following { leader: None });
    fixture.until("their memory is freed", all_is_free);
}
