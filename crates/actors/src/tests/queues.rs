//! Tests that the outbox queues, one per channel and category, are independent: a campaign that is stuck or does not
//! fit in memory delays no other message. `Fixture` runs one shard with a fake replica, clock and provider (`courier`).

use std::time::Duration;

use baton_model::queue::{QueueId, QueueSet};
use baton_ports::channel::ProviderOutcome;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records;

use super::fixture::{Fixture, config, named_event, sleep_briefly};
use crate::ActorsConfig;

/// A campaign (`news`) and receipts (`paid`) on one channel, and a campaign (`tips`) on another. None needs consent.
const DOCUMENTS: &str = "{kind: Channel, id: app, type: webhook}
---
{kind: Channel, id: chat, type: webhook}
---
{kind: Template, id: note, subject: Hello, text: Hello}
---
{kind: Journey, id: news, category: service, entry: {event: News}, steps: [{id: tell, message: {channel: app, template: note}}]}
---
{kind: Journey, id: tips, category: service, entry: {event: Tip}, steps: [{id: tell, message: {channel: chat, template: note}}]}
---
{kind: Journey, id: paid, category: transactional, entry: {event: Paid}, steps: [{id: tell, message: {channel: app, template: note}}]}
";

const IN_FLIGHT_MAX: usize = 2;
const QUEUED_MAX: usize = 4;
const CAMPAIGN: usize = 3 * QUEUED_MAX;

fn small_queues() -> Fixture {
    let limits = ActorsConfig { attempts_in_flight_max: IN_FLIGHT_MAX, queued_sends_max: QUEUED_MAX, ..config() };
    Fixture::with(limits, DOCUMENTS)
}

/// Ingests `event` for that many customers, whose ids start with the event's name.
fn ingest_for_customers(fixture: &Fixture, event: &str, customers: usize) {
    fixture.ingest_all((0..customers).map(|number| named_event(&format!("{event}-{number}"), "m1", event)).collect());
}

/// Starts the `news` campaign, and keeps the provider from responding.
fn hang_campaign(fixture: &Fixture) {
    fixture.courier.responding(false);
    ingest_for_customers(fixture, "News", CAMPAIGN);
    check_attempts(fixture, [IN_FLIGHT_MAX, 0, 0]);
}

/// Checks the number of attempts for news, tips and receipts, and that no more follow.
#[track_caller]
fn check_attempts(fixture: &Fixture, expected: [usize; 3]) {
    fixture.until_attempts(expected.iter().sum());
    sleep_briefly();
    let log = fixture.courier.log();
    let count = |event: &str| log.iter().filter(|attempt| attempt.customer_id.as_str().starts_with(event)).count();
    assert_eq!(["News", "Tip", "Paid"].map(count), expected);
}

/// Lets the provider respond, and checks that every message is sent once.
#[track_caller]
fn check_all_sent(fixture: &Fixture, expected: [usize; 3]) {
    fixture.courier.responding(true);
    fixture.until_settled();
    check_attempts(fixture, expected);
}

#[test]
fn a_campaign_that_hangs_holds_up_no_other_category_and_no_other_channel() {
    let fixture = small_queues();
    hang_campaign(&fixture);
    let proposals = fixture.replica.proposals();
    ingest_for_customers(&fixture, "Paid", 1);
    check_attempts(&fixture, [IN_FLIGHT_MAX, 0, 1]);
    assert_eq!(
        fixture.replica.proposals(),
        proposals + 1,
        "one batch both creates the message and permits its attempt"
    );
    ingest_for_customers(&fixture, "Tip", 3);
    check_attempts(&fixture, [IN_FLIGHT_MAX, IN_FLIGHT_MAX, 1]);
    fixture.until("the sends on disk are counted", || fixture.shard.status().outbox == CAMPAIGN + 3 + 1);
    check_all_sent(&fixture, [CAMPAIGN, 3, 1]);
}

#[test]
fn the_next_leader_finds_every_queue_among_the_rows_of_a_campaign() {
    let fixture = small_queues();
    hang_campaign(&fixture);
    let pause = fixture.wait(fixture.shard.pause_delivery(Duration::ZERO)).unwrap();
    ingest_for_customers(&fixture, "Paid", 5);
    ingest_for_customers(&fixture, "Tip", 1);
    fixture.change_leader();
    drop(pause);
    // The attempts from before the leader change still count towards the campaign's limit.
    check_attempts(&fixture, [IN_FLIGHT_MAX, 1, IN_FLIGHT_MAX]);
    check_all_sent(&fixture, [CAMPAIGN, 1, 5]);
}

#[test]
fn receipts_are_read_from_disk_while_a_throttled_campaign_fills_its_memory() {
    let fixture = small_queues();
    let throttled =
        || ProviderOutcome::RetryLater { reason: "slow down".to_owned(), after: Some(Duration::from_hours(1)) };
    fixture.courier.next_outcomes((0..QUEUED_MAX).map(|_| throttled()));
    ingest_for_customers(&fixture, "News", CAMPAIGN);
    check_attempts(&fixture, [QUEUED_MAX, 0, 0]);
    ingest_for_customers(&fixture, "Paid", 2 * QUEUED_MAX);
    check_attempts(&fixture, [QUEUED_MAX, 0, 2 * QUEUED_MAX]);
}

#[test]
fn sends_whose_rows_name_no_queue_share_one_and_delay_no_other() {
    let fixture = small_queues();
    let pause = fixture.wait(fixture.shard.pause_delivery(Duration::ZERO)).unwrap();
    ingest_for_customers(&fixture, "News", CAMPAIGN);
    // Layout version 1 of an outbox row has only the customer's id.
    for (send, customer) in records::outbox(&fixture.replica.rows(), usize::MAX).unwrap() {
        let key = [&[0x21, 0, 0][..], &send.0.to_be_bytes()].concat();
        let value = [&[1, u8::try_from(customer.as_str().len()).unwrap()], customer.as_str().as_bytes()].concat();
        fixture.replica.write(&[RowWrite { key: key.into(), value: Some(value.into()) }]);
    }
    let queues = records::queued_sends(&fixture.replica.rows(), &QueueSet::All, 1).unwrap();
    assert_eq!(queues.into_keys().collect::<Vec<_>>(), [QueueId::Unnamed]);
    fixture.courier.responding(false);
    fixture.change_leader();
    drop(pause);
    check_attempts(&fixture, [IN_FLIGHT_MAX, 0, 0]);
    ingest_for_customers(&fixture, "Paid", 1);
    check_attempts(&fixture, [IN_FLIGHT_MAX, 0, 1]);
    check_all_sent(&fixture, [CAMPAIGN, 0, 1]);
}

#[test]
fn a_clock_step_empties_every_queue() {
    let fixture = small_queues();
    let pause = fixture.wait(fixture.shard.pause_delivery(Duration::ZERO)).unwrap();
    for event in ["News", "Tip", "Paid"] {
        ingest_for_customers(&fixture, event, CAMPAIGN);
    }
    let shard = fixture.shard.clone();
    let step = fixture.spawn(async move { shard.advance_clock("2024-01-09T00:00:00Z".parse().unwrap()).await });
    sleep_briefly();
    drop(pause);
    assert!(fixture.wait(step).unwrap());
    assert_eq!(fixture.courier.log().len(), 3 * CAMPAIGN);
}

#[test]
fn downloads_that_hang_hold_up_no_message_without_attachments() {
    let documents = "{kind: Channel, id: email, type: email}
---
{kind: Template, id: note, subject: Hello, text: Hello}
---
{kind: Template, id: invoice, subject: Hello, text: Hello, attachments: [{url: 'https://example.org/1', name: a.pdf, provider: files}]}
---
{kind: Journey, id: invoice, category: transactional, entry: {event: Invoiced},
  steps: [{id: tell, message: {channel: email, to: \"'a@example.org'\", template: invoice}}]}
---
{kind: Journey, id: paid, category: transactional, entry: {event: Paid},
  steps: [{id: tell, message: {channel: email, to: \"'a@example.org'\", template: note}}]}";
    let fixture = Fixture::with(
        ActorsConfig { attempts_in_flight_max: IN_FLIGHT_MAX, queued_sends_max: QUEUED_MAX, ..config() },
        documents,
    );
    ingest_for_customers(&fixture, "Invoiced", CAMPAIGN);
    ingest_for_customers(&fixture, "Paid", 1);
    check_attempts(&fixture, [0, 0, 1]);
}
