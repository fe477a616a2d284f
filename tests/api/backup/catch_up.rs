//! A restored cluster catches up: resent events and overdue timers are applied in time order, and nothing is sent until
//! the operator releases it.

mod kill_switches;
mod refusals;

use std::path::PathBuf;

use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::{curl, public_address};
use tests::fake_http::{FakeHttpServer, FakeResponse};

use super::{back_up, refusal, run};
use crate::harness::{NodeProcess, accepted, apply, eventually, identify, ingest, read_timeline, track};

const DOCUMENTS: &str = r#"
{kind: Channel, id: app, type: email}
---
{kind: Template, id: hello, subject: Hello, text: Hello}
---
{kind: Template, id: cart, subject: Cart, text: You forgot your cart}
---
{kind: Template, id: receipt, subject: Receipt, text: "Paid {{ context.total }}"}
---
kind: Journey
id: cart
category: transactional
entry: {event: Cart Updated}
steps:
  - {id: wait, wait_for: {branches: [{event: Order Completed, then: done}], timeout: 4h}}
  - {id: remind, message: {channel: app, template: cart}}
  - {id: done, exit: done}
---
kind: Journey
id: welcome
category: transactional
entry: {event: Signed Up}
steps:
  - {id: greet, message: {channel: app, template: hello}}
  - {id: wait, wait_for: {branches: [{event: Order Completed, then: done}], timeout: 2h}}
  - {id: remind, message: {channel: app, template: cart}}
  - {id: done, exit: done}
---
kind: Journey
id: browse
category: transactional
entry: {event: Browsed}
exit: [{event: Left, reason: left}]
steps:
  - {id: pause, delay: {for: 1h}}
  - {id: remind, message: {channel: app, template: cart, guard: {not: {did: {event: Order Completed, within: 3h}}}}}
---
kind: Journey
id: receipt
category: transactional
entry: {event: Paid}
steps:
  - {id: tell, message: {channel: app, template: receipt}}
---
kind: Source
id: till
webhook: {}
events: [{customer: {trait: email, is: item.email}, event: Order Completed, id: item.id, timestamp: item.at}]
"#;

/// The backup is of 09:00 on the first day, and the restore happens on the second.
const BACKUP: &str = "2026-01-01T09:00:00Z";
const RESTORE: &str = "2026-01-02T08:00:00Z";

/// The old cluster has failed right after the backup, or five hours later.
const EARLY_FAILURE: &str = "2026-01-01T09:00:01Z";
const LATE_FAILURE: &str = "2026-01-01T14:00:00Z";

#[tokio::test(flavor = "multi_thread")]
async fn resent_events_are_applied_in_time_order_before_anything_is_sent() {
    let (_old, mut new) = restored(&["ada", "ben", "opted-out"]).await;
    advance(&new, "2026-01-02T13:00:00Z").await;
    let mut events = vec![at("10:00", "ada", "Order Completed"), at("09:00", "ben", "Cart Updated")];
    for (customer, story) in [
        ("cleo", &[("11:00", "Order Completed"), ("10:00", "Signed Up")][..]),
        ("dan", &[("10:30", "Order Completed"), ("10:00", "Browsed")]),
        ("eve", &[("15:00", "Left"), ("10:00", "Browsed")]),
        ("finn", &[("12:00", "Paid"), ("11:00", "Paid")]),
        ("gus", &[("10:00", "Cart Updated")]),
    ] {
        events.extend(story.iter().map(|(time, name)| at(time, customer, name)).chain([known(customer, "09:30")]));
    }
    // A request that is replayed from a log, and one that was too old to trigger anything when the backup was taken.
    events[0].sent_at = "2026-01-01T10:00:01Z".to_owned();
    events.push(pb::Event { timestamp: "2025-12-20T09:00:00Z".to_owned(), ..at("09:00", "ben", "Paid") });
    events.extend([at("10:00", "ada", "Order Completed"), at("10:00", "ada", "Journey Started")]);
    let answers = ingest(new.connection(), events).await.unwrap();
    let others: Vec<_> = answers.iter().filter(|answer| !matches!(answer, EventResult::Accepted(_))).collect();
    assert!(
        matches!(others[..], [EventResult::Duplicate(_), EventResult::Duplicate(_), EventResult::Rejected(_)]),
        "{others:?}"
    );
    new.kill().await;
    new.start_again().await;
    order_at_the_till(&new, "gus@example.com").await;
    assert_eq!(run(&new, &["suppression", "add", "opted-out@example.com"]).await.0, 0);

    let (code, health) = run(&new, &["cluster", "health"]).await;
    assert!(code == 7 && health.to_string().contains("is catching up after its restore"), "{health}");
    assert_eq!(
        preview(&new, &[]).await,
        json!([["cart", "remind", 1, 0], ["receipt", "tell", 2, 0], ["welcome", "greet", 1, 0]])
    );
    assert_eq!(sent(&new), [""; 0]);

    release(&new, EARLY_FAILURE).await;
    assert_eq!(sent(&new), ["ben: You forgot your cart", "cleo: Hello", "finn: Paid 11:00", "finn: Paid 12:00"]);
    let ids: Vec<String> = read_timeline(new.connection(), "finn").await.message_ids().map(str::to_owned).collect();
    assert_eq!(ids, ["known", "Paid 11:00", "Paid 12:00"]);
    assert_eq!(texts(&new, "finn").await, ["Paid 12:00", "Paid 11:00"]);
    assert_eq!((run(&new, &["cluster", "check"]).await.0, run(&new, &["cluster", "health"]).await.0), (0, 0));
    assert!(refusal(&new, &["cluster", "catch-up"]).await.contains("the cluster is not catching up"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preview_has_a_broadcast_that_was_published_meanwhile() {
    let old = node(2, BACKUP).await;
    apply(&old, DOCUMENTS).await;
    accepted(old.connection(), vec![known("ada", "09:00")]).await;
    back_up(&old, &backups(&old), &[]).await;
    let new = node(3, RESTORE).await;
    restore(&old, &new).await;
    let steps = "[{id: tell, message: {channel: app, template: hello}}]";
    let news =
        format!("{{kind: Journey, id: news, category: service, entry: {{schedule: {{at: now}}}}, steps: {steps}}}");
    apply(&new, &news).await;
    advance(&new, "2026-01-02T09:00:00Z").await;
    assert_eq!(preview(&new, &[]).await, json!([["news", "tell", 1, 0]]));
    release(&new, EARLY_FAILURE).await;
    assert_eq!(sent(&new), ["ada: Hello"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_that_were_due_before_the_failure_can_be_dropped() {
    let (_old, new) = restored(&["ada"]).await;
    let events = vec![known("ben", "09:30"), at("10:00", "ben", "Paid"), at("13:30", "ben", "Signed Up")];
    accepted(new.connection(), events).await;
    let expected = json!([
        ["cart", "remind", 0, 1],
        ["receipt", "tell", 0, 1],
        ["welcome", "greet", 0, 1],
        ["welcome", "remind", 1, 0]
    ]);
    assert_eq!(preview(&new, &["--drop-before", LATE_FAILURE]).await, expected);
    let release_at = |time| ["cluster", "release", "--failed-at", time, "--yes"];
    assert!(refusal(&new, &release_at("2099-01-01T00:00:00Z")).await.contains("is in the future"));

    release(&new, LATE_FAILURE).await;
    assert_eq!(sent(&new), ["ben: You forgot your cart"]);
    assert!(refusal(&new, &release_at("2026-01-01T20:00:00Z")).await.contains("not waiting for a release"));
    assert_eq!(texts(&new, "ben").await, ["You forgot your cart", "Hello", "Paid 10:00"]);
    let dropped = run(&new, &["message", "list", "--customer", "ben", "--state", "unknown"]).await.1;
    let receipt = dropped["messages"][1]["id"].as_str().unwrap();
    assert_eq!(run(&new, &["message", "resend", "ben", receipt, "--reason", "lost"]).await.0, 0);
    eventually("it is sent", async || sent(&new).contains(&"ben: Paid 10:00".to_owned()).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_is_taken_during_a_catch_up_continues_it() {
    let (_old, new) = restored(&["ada", "ben"]).await;
    accepted(new.connection(), vec![at("10:00", "ada", "Order Completed")]).await;
    let backups = backups(&new);
    back_up(&new, &backups, &[]).await;
    let third = node(1, RESTORE).await;
    assert_eq!(run(&third, &["restore", backups.to_str().unwrap()]).await.1["catching_up"], true);
    release(&third, EARLY_FAILURE).await;
    assert_eq!(sent(&third), ["ben: You forgot your cart"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_overdue_message_keeps_its_place_under_a_cap_and_yields_to_an_opt_out() {
    let (_old, new) = restored(&["ada"]).await;
    let offer = |name: &str, priority: u8| {
        let steps = "[{id: tell, message: {channel: app, template: hello, on_capped: drop}}]";
        format!(
            "---\n{{kind: Journey, id: {name}, category: marketing, topic: offers, purpose: ads, priority: {priority}, entry: {{event: {name}}}, steps: {steps}}}\n"
        )
    };
    let cap = "{kind: Policy, id: cap, applies_to: all, \
        checks: [{frequency_cap: {scope: global, limit: 1, window: rolling 2h}}]}\n";
    let terms =
        "---\n{kind: Topic, id: offers, default: subscribed}\n---\n{kind: Purpose, id: ads, legal_basis: consent}\n";
    apply(&new, &[cap, terms, &offer("low", 10), &offer("high", 90)].concat()).await;
    let with =
        |event: pb::Event, properties| pb::Event { properties: track("", "", "", &properties).properties, ..event };
    let mut events =
        vec![with(at("12:00", "cleo", "Subscription Changed"), json!({"topic": "offers", "status": "unsubscribed"}))];
    for customer in ["ben", "cleo"] {
        let consent = with(at("09:30", customer, "Consent Changed"), json!({"purpose": "ads", "status": "granted"}));
        events.extend([at("11:00", customer, "high"), at("10:00", customer, "low"), known(customer, "09:30"), consent]);
    }
    accepted(new.connection(), events).await;
    assert_eq!(preview(&new, &[]).await, json!([["cart", "remind", 1, 0], ["low", "tell", 1, 0]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_is_made_after_the_catch_up_instead_of_timing_out() {
    let crm =
        FakeHttpServer::start(|_| FakeResponse { status: 200, body: "{}".to_owned(), ..FakeResponse::default() }).await;
    let provider = format!(
        "[delivery.providers.crm]\ntype = 'call'\nhosts = ['{}']\n[delivery.channels.call]\nproviders = ['crm']",
        crm.origin()
    );
    let old = with_carts(&[]).await;
    let new = NodeProcess::with_test_clock(1, RESTORE, &provider).await;
    restore(&old, &new).await;
    let call = format!("{{id: ask, call: {{url: '{}/paid', timeout: 1m, on_timeout: done}}}}", crm.origin());
    let steps = format!("[{call}, {{id: tell, message: {{channel: app, template: hello}}}}, {{id: done, exit: done}}]");
    apply(
        &new,
        &format!("{{kind: Journey, id: ask, category: transactional, entry: {{event: Asked}}, steps: {steps}}}"),
    )
    .await;
    accepted(new.connection(), vec![known("ben", "09:30"), at("10:00", "ben", "Asked")]).await;
    release(&new, LATE_FAILURE).await;
    assert_eq!(sent(&new), ["ben: Hello"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inbox_message_is_never_dropped() {
    let (_old, new) = restored(&[]).await;
    let steps = "[{id: tell, message: {channel: bell, template: hello}}]";
    let journey =
        format!("{{kind: Journey, id: ring, category: transactional, entry: {{event: Paid}}, steps: {steps}}}");
    apply(&new, &format!("{{kind: Channel, id: bell, type: inbox}}\n---\n{journey}")).await;
    accepted(new.connection(), vec![known("ben", "09:30"), at("10:00", "ben", "Paid")]).await;
    let expected = json!([["receipt", "tell", 0, 1], ["ring", "tell", 1, 0]]);
    assert_eq!(preview(&new, &["--drop-before", LATE_FAILURE]).await, expected);
}

/// More customers than a shard reads at once, of whom some are only in the backup and some only in stored events.
#[tokio::test(flavor = "multi_thread")]
async fn every_customer_of_a_large_shard_catches_up() {
    let names: Vec<String> = (0..1_200).map(|number| format!("c{number}")).collect();
    let old = with_carts(&names.iter().step_by(2).map(String::as_str).collect::<Vec<_>>()).await;
    let new = node(1, RESTORE).await;
    restore(&old, &new).await;
    let buys = |name: &String| [at("11:00", name, "Order Completed"), at("10:00", name, "Paid"), known(name, "09:00")];
    for some in names.chunks(300) {
        ingest(new.connection(), some.iter().step_by(3).flat_map(buys).collect()).await.unwrap();
    }
    release(&new, "2026-01-01T12:00:00Z").await;
    let reminded = names.iter().enumerate().filter(|(number, _)| number % 2 == 0 && number % 3 != 0);
    let mut expected: Vec<String> = reminded.map(|(_, name)| format!("{name}: You forgot your cart")).collect();
    expected.sort();
    assert_eq!(sent(&new), expected);
}

/// A node of a cluster of its own, whose test clock starts at that time.
pub(super) async fn node(shard_count: u32, now: &str) -> NodeProcess {
    NodeProcess::with_test_clock(shard_count, now, "").await
}

pub(super) fn backups(node: &NodeProcess) -> PathBuf {
    node.sink().with_file_name("backups")
}

pub(super) async fn advance(node: &NodeProcess, to: &str) {
    assert_eq!(run(node, &["cluster", "advance-clock", to]).await.0, 0);
}

/// What the file provider has received.
pub(super) fn deliveries(node: &NodeProcess) -> Vec<Value> {
    let lines = std::fs::read_to_string(node.sink()).unwrap_or_default();
    lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

/// The texts of a customer's messages as `baton message show` prints them, the newest first.
pub(super) async fn texts(node: &NodeProcess, customer: &str) -> Vec<String> {
    let listed = run(node, &["message", "list", "--customer", customer]).await.1;
    let mut texts = Vec::new();
    for message in listed["messages"].as_array().unwrap() {
        let shown = run(node, &["message", "show", customer, message["id"].as_str().unwrap()]).await.1;
        texts.push(shown["text"].as_str().unwrap_or_else(|| panic!("{shown}")).to_owned());
    }
    texts
}

/// A node with a backup in which these customers have a cart.
async fn with_carts(customers: &[&str]) -> NodeProcess {
    let old = node(2, BACKUP).await;
    apply(&old, DOCUMENTS).await;
    for some in customers.chunks(200) {
        let events = some.iter().flat_map(|customer| [known(customer, "09:00"), at("09:00", customer, "Cart Updated")]);
        accepted(old.connection(), events.collect()).await;
    }
    back_up(&old, &backups(&old), &[]).await;
    old
}

/// That node, and one that has restored its backup.
async fn restored(customers: &[&str]) -> (NodeProcess, NodeProcess) {
    let old = with_carts(customers).await;
    let new = node(3, RESTORE).await;
    restore(&old, &new).await;
    (old, new)
}

async fn restore(old: &NodeProcess, new: &NodeProcess) {
    assert_eq!(run(new, &["restore", backups(old).to_str().unwrap()]).await.1["catching_up"], true);
}

/// Finishes the catch-up, and waits until everything is delivered.
async fn release(node: &NodeProcess, failed_at: &str) {
    assert_eq!(run(node, &["cluster", "release", "--failed-at", failed_at, "--yes"]).await.0, 0);
    advance(node, "2026-01-02T14:00:00Z").await;
}

/// Journey, step, and how many messages would be sent and dropped.
async fn preview(node: &NodeProcess, options: &[&str]) -> Value {
    let preview = run(node, &[&["cluster", "catch-up"], options].concat()).await.1;
    let count = |count: &Value| count.as_u64().unwrap_or(0);
    let row = |of: &Value| json!([of["journey"], of["step"], count(&of["send"]), count(&of["drop"])]);
    preview["messages"].as_array().unwrap().iter().map(row).collect()
}

/// A source finds the customer by an address that only a stored event has.
async fn order_at_the_till(node: &NodeProcess, email: &str) {
    let operator = TestCaller::new(format!("unix:{}", node.sink().with_file_name("data/admin.sock").display()));
    let key = format!("authorization: Bearer {}", operator.run("key create till --role ingest").await);
    let url = format!("http://{}/in/till", public_address(&node.sink().with_file_name("node.log")));
    let body = json!({"email": email, "id": "o1", "at": "2026-01-01T11:00:00Z"}).to_string();
    let post = async || {
        Some(curl(&[&url, "-H", &key, "--data-binary", "@-"], body.as_bytes()).await).filter(|it| it.status == 200)
    };
    assert_eq!(eventually("the webhook is answered", post).await.json()["events"], 1);
}

fn sent(node: &NodeProcess) -> Vec<String> {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let line = |sent: &Value| format!("{}: {}", text(&sent["customer_id"]), text(&sent["message"]["text"]));
    let mut sent: Vec<String> = deliveries(node).iter().map(line).collect();
    sent.sort();
    sent
}

fn known(customer: &str, clock: &str) -> pb::Event {
    let timestamp = format!("2026-01-01T{clock}:00Z");
    pb::Event { timestamp, ..identify(customer, "known", &json!({"email": format!("{customer}@example.com")})) }
}

/// An event at that time of the first day.
fn at(clock: &str, customer: &str, name: &str) -> pb::Event {
    let timestamp = format!("2026-01-01T{clock}:00Z");
    pb::Event { timestamp, ..track(customer, &format!("{name} {clock}"), name, &json!({"total": clock})) }
}
