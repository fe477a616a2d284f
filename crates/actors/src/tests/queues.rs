//! The queues of the outbox: a campaign that is stuck, and more than memory holds, keeps no other message waiting.

use std::time::Duration;

use baton_model::format::DataFormat;
use baton_ports::channel::Outcome;

use super::world::{World, a_while, config, named};
use crate::ActorsConfig;

/// A campaign and receipts on one channel, and a campaign on another. Nobody needs to consent to them.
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

fn world() -> World {
    let bounds = ActorsConfig { attempts_in_flight_max: IN_FLIGHT_MAX, queued_sends_max: QUEUED_MAX, ..config() };
    World::with(bounds, DOCUMENTS)
}

/// So many customers have that event, and are named after it.
fn happen(world: &World, event: &str, customers: usize) {
    world.ingest_all((0..customers).map(|number| named(&format!("{event}-{number}"), "m1", event)).collect());
}

/// Begins a campaign of which no attempt ends.
fn hang_campaign(world: &World) {
    world.courier.open(false);
    happen(world, "News", CAMPAIGN);
    check_attempts(world, [IN_FLIGHT_MAX, 0, 0]);
}

/// So many attempts were made for news, tips and receipts, and no more follow.
#[track_caller]
fn check_attempts(world: &World, expected: [usize; 3]) {
    world.until_attempts(expected.iter().sum());
    a_while();
    let log = world.courier.log();
    let count = |event: &str| log.iter().filter(|attempt| attempt.customer_id.as_str().starts_with(event)).count();
    assert_eq!(["News", "Tip", "Paid"].map(count), expected);
}

/// Lets attempts end. All messages go out, each once.
#[track_caller]
fn check_all_sent(world: &World, expected: [usize; 3]) {
    world.courier.open(true);
    world.until_settled();
    check_attempts(world, expected);
}

#[test]
fn a_campaign_that_hangs_holds_up_no_other_category_and_no_other_channel() {
    let world = world();
    hang_campaign(&world);
    let proposals = world.replica.proposals();
    happen(&world, "Paid", 1);
    check_attempts(&world, [IN_FLIGHT_MAX, 0, 1]);
    assert_eq!(world.replica.proposals(), proposals + 1, "the permit came with the release");
    happen(&world, "Tip", 3);
    check_attempts(&world, [IN_FLIGHT_MAX, IN_FLIGHT_MAX, 1]);
    world.until("the rest of the campaign is on disk", || world.shard.status().outbox == QUEUED_MAX + 3 + 1);
    check_all_sent(&world, [CAMPAIGN, 3, 1]);
}

#[test]
fn the_next_leader_finds_every_queue_among_the_rows_of_a_campaign() {
    let world = world();
    hang_campaign(&world);
    let rest = world.wait(world.shard.rest(Duration::ZERO)).unwrap();
    happen(&world, "Paid", 5);
    happen(&world, "Tip", 1);
    world.change_leader();
    drop(rest);
    // The attempts of the epoch before still count for the campaign.
    check_attempts(&world, [IN_FLIGHT_MAX, 1, IN_FLIGHT_MAX]);
    check_all_sent(&world, [CAMPAIGN, 1, 5]);
}

#[test]
fn receipts_are_read_from_disk_while_a_throttled_campaign_fills_its_memory() {
    let world = world();
    let throttled = || Outcome::RetryLater { reason: "slow down".to_owned(), after: Some(Duration::from_hours(1)) };
    world.courier.outcomes((0..QUEUED_MAX).map(|_| throttled()));
    happen(&world, "News", CAMPAIGN);
    check_attempts(&world, [QUEUED_MAX, 0, 0]);
    happen(&world, "Paid", 2 * QUEUED_MAX);
    check_attempts(&world, [QUEUED_MAX, 0, 2 * QUEUED_MAX]);
}

#[test]
fn sends_of_an_earlier_format_share_one_queue_and_go_out_under_the_next() {
    let world = world();
    world.restart_at(DataFormat(DataFormat::OUTBOX_QUEUES.0 - 1));
    hang_campaign(&world);
    happen(&world, "Tip", 1);
    world.set_format(DataFormat::OUTBOX_QUEUES);
    happen(&world, "Paid", 1);
    check_attempts(&world, [IN_FLIGHT_MAX, 0, 1]);
    check_all_sent(&world, [CAMPAIGN, 1, 1]);
}

#[test]
fn a_walk_empties_every_queue() {
    let world = world();
    let rest = world.wait(world.shard.rest(Duration::ZERO)).unwrap();
    for event in ["News", "Tip", "Paid"] {
        happen(&world, event, CAMPAIGN);
    }
    let shard = world.shard.clone();
    let walk = world.spawn(async move { shard.advance_clock("2024-01-09T00:00:00Z".parse().unwrap()).await });
    a_while();
    drop(rest);
    assert!(world.wait(walk).unwrap());
    assert_eq!(world.courier.log().len(), 3 * CAMPAIGN);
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
    let world = World::with(
        ActorsConfig { attempts_in_flight_max: IN_FLIGHT_MAX, queued_sends_max: QUEUED_MAX, ..config() },
        documents,
    );
    happen(&world, "Invoiced", CAMPAIGN);
    happen(&world, "Paid", 1);
    check_attempts(&world, [0, 0, 1]);
}
