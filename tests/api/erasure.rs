//! Exporting and erasing customers. In most tests Finn is erased, and Gwen shows that other customers are not affected.

mod export;
mod opt_outs;
mod removal;
mod requests;
mod restores;
mod returning;
mod scrubs;

use std::cell::Cell;

use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::public_address;

use crate::harness::{NodeProcess, apply, identify, read_timeline, track};

pub(crate) const MONDAY: &str = "2026-03-02T09:00:00Z";
pub(crate) const TUESDAY: &str = "2026-03-03T09:00:00Z";
const THURSDAY: &str = "2026-03-05T09:00:00Z";

/// By then the reminders for Monday's `Browsed` events are due.
pub(crate) const FRIDAY: &str = "2026-03-06T18:00:00Z";

/// The beginning of the links in messages.
pub(crate) const PUBLIC_URL: &str = "https://news.shop.example";

pub(crate) const DOCUMENTS: &str = "
{kind: Channel, id: app, type: email}
---
{kind: Topic, id: offers, default: subscribed}
---
{kind: Topic, id: news, default: subscribed}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Purpose, id: research, legal_basis: consent}
---
{kind: Segment, id: pro, rule: customer.traits.plan == 'pro'}
---
{kind: Policy, id: mornings, checks: [{quiet_hours: {from: '08:00', to: '12:00'}}]}
---
{kind: Template, id: hello, subject: Hello, text: Hello}
---
{kind: Template, id: reminder, subject: Reminder, text: You forgot your cart}
---
{kind: Template, id: news, subject: News, text: New teas}
---
{kind: Template, id: offer, subject: Offer, text: '{{ unsubscribe_url }}'}
---
kind: Journey
id: welcome
category: transactional
entry: {event: Joined}
reentry: {policy: never}
steps: [{id: greet, message: {channel: app, template: hello}}]
---
kind: Journey
id: cart
category: transactional
entry: {event: Browsed}
reentry: {on_duplicate_key: ignore}
steps: [{id: wait, delay: {for: 4d}}, {id: remind, message: {channel: app, template: reminder}}]
---
kind: Journey
id: offer
category: service
topic: offers
entry: {event: Asked}
steps: [{id: tell, message: {channel: app, template: offer}}]
---
kind: Journey
id: news
category: service
topic: news
policies: [mornings]
entry: {event: Published}
steps: [{id: tell, message: {channel: app, template: news}}, {id: rest, delay: {for: 30d}}]
---
kind: Journey
id: refund
category: service
entry: {event: Complained}
steps: [{id: ask, approval: {who: billing, timeout: 30d}}, {id: done, exit: refunded}]
";

/// A node with a test clock, which delivers into a file.
pub(crate) struct CustomerFixture {
    pub(crate) node: NodeProcess,
    pub(crate) now: Cell<Timestamp>,
}

impl CustomerFixture {
    /// A cluster of two shards on Monday, with the documents.
    async fn start() -> Self {
        let fixture = Self::empty(2, MONDAY).await;
        apply(&fixture.node, DOCUMENTS).await;
        fixture
    }

    /// A new cluster without documents.
    async fn empty(shard_count: u32, now: &str) -> Self {
        Self::configured(shard_count, now, "").await
    }

    /// The same with more configuration.
    pub(crate) async fn configured(shard_count: u32, now: &str, settings: &str) -> Self {
        let node =
            NodeProcess::with_test_clock(shard_count, now, &format!("public.url = '{PUBLIC_URL}'\n{settings}")).await;
        let fixture = Self { node, now: Cell::new(now.parse().unwrap()) };
        fixture.operator().until_settled().await;
        fixture
    }

    pub(crate) fn operator(&self) -> TestCaller {
        TestCaller::new(self.node.endpoint().to_owned())
    }

    /// The path of a file in the node's directory.
    pub(crate) fn file(&self, name: &str) -> String {
        self.node.sink().with_file_name(name).display().to_string()
    }

    /// The URL of a path at the public listener.
    pub(crate) fn public(&self, path: &str) -> String {
        format!("http://{}{path}", public_address(&self.node.sink().with_file_name("node.log")))
    }

    /// The output of a command that must succeed.
    pub(crate) async fn run(&self, words: &str) -> String {
        self.operator().run(words).await
    }

    /// The same as JSON.
    pub(crate) async fn json(&self, words: &str) -> Value {
        self.run(&format!("{words} -o json")).await.parse().unwrap()
    }

    /// The output of a command that must fail.
    pub(crate) async fn refusal(&self, words: &str) -> String {
        self.operator().try_run(words).await.expect_err(words)
    }

    /// The JSON output of a command, or `None` if it exits with "not found".
    async fn lookup(&self, words: &str) -> Option<String> {
        let output = self.node.command(&words.split(' ').collect::<Vec<_>>()).await;
        assert!(matches!(output.status.code(), Some(0 | 4)), "{words}: {output:?}");
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
    }

    pub(crate) async fn exists(&self, customer: &str) -> bool {
        self.lookup(&format!("customer get {customer}")).await.is_some()
    }

    /// Runs `baton customer erase` with a reason.
    pub(crate) async fn erase(&self, arguments: &str) -> Value {
        self.json(&format!("customer erase {arguments} --reason ticket-1")).await
    }

    pub(crate) async fn advance(&self, to: &str) {
        self.run(&format!("cluster advance-clock {to}")).await;
        self.now.set(to.parse().unwrap());
    }

    /// Advances the clock by a second, which delivers every message that is due.
    pub(crate) async fn settle(&self) {
        self.advance(&(self.now.get() + SignedDuration::from_secs(1)).to_string()).await;
    }

    /// Sends events that must all be accepted, and delivers the messages that they cause.
    pub(crate) async fn ingest(&self, events: impl IntoIterator<Item = pb::Event>) {
        let answers = self.node.connection().client().ingest(events.into_iter().collect()).await;
        assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "{answers:?}");
        self.settle().await;
    }

    /// Sends an event for the customer, which must be rejected as `erased`.
    pub(crate) async fn assert_rejects(&self, customer: &str) {
        self.assert_rejects_event(did(customer, "Synced")).await;
    }

    async fn assert_rejects_event(&self, event: pb::Event) {
        let answers = self.node.connection().client().ingest(vec![event.clone()]).await;
        let is_rejected = matches!(&answers[..], [Answer::Rejected(rejected)] if rejected.reason == "erased");
        assert!(is_rejected, "{event:?}: {answers:?}");
    }

    /// Creates a customer who has the address, and returns the outcome of their first message.
    async fn first_outcome(&self, customer: &str, email: &str, event: &str) -> String {
        self.ingest([with_email(customer, email), did(customer, event)]).await;
        self.outcome(customer).await
    }

    /// The state of the customer's newest message, followed by its reason if it has one.
    pub(crate) async fn outcome(&self, customer: &str) -> String {
        let listed = self.json(&format!("message list --customer {customer}")).await;
        let words = ["state", "reason"].into_iter().filter_map(|field| listed["messages"][0][field].as_str());
        words.collect::<Vec<_>>().join(" ")
    }

    /// The message ids of the events in the customer's timeline, oldest first.
    pub(crate) async fn history(&self, customer: &str) -> Vec<String> {
        read_timeline(self.node.connection(), customer).await.message_ids().map(str::to_owned).collect()
    }

    /// The topics that the customer has made a statement about, each with that statement.
    pub(crate) async fn subscriptions(&self, customer: &str) -> Value {
        columns(&self.json(&format!("customer get {customer}")).await["subscriptions"], &["subject", "value"])
    }

    /// What the provider has received, oldest first.
    pub(crate) fn deliveries(&self) -> Vec<Value> {
        let lines = std::fs::read_to_string(self.node.sink()).unwrap();
        lines.lines().map(|line| line.parse().unwrap()).collect()
    }

    /// The same as sorted lines of the form `customer: subject`.
    pub(crate) fn sent(&self) -> Vec<String> {
        let line = |sent: &Value| format!("{}: {}", text(&sent["customer_id"]), text(&sent["message"]["subject"]));
        let mut sent: Vec<String> = self.deliveries().iter().map(line).collect();
        sent.sort();
        sent
    }
}

/// Gives the customer the address `ID@example.org`.
pub(crate) fn with_default_email(customer: &str) -> pb::Event {
    with_email(customer, &format!("{customer}@example.org"))
}

/// The address is also the message id.
pub(crate) fn with_email(customer: &str, email: &str) -> pb::Event {
    identify(customer, email, &json!({"email": email}))
}

/// The name is also the message id.
pub(crate) fn did(customer: &str, name: &str) -> pb::Event {
    track(customer, name, name, &json!({}))
}

pub(crate) fn subscription(customer: &str, topic: &str, status: &str) -> pb::Event {
    track(customer, &format!("{status} {topic}"), "Subscription Changed", &json!({"topic": topic, "status": status}))
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("{value} is not a string"))
}

/// The items of a list. The JSON output omits most lists that are empty.
fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[][..], Vec::as_slice)
}

/// Those fields of each item of a list; null where an item lacks one.
fn columns(list: &Value, names: &[&str]) -> Value {
    items(list).iter().map(|item| names.iter().map(|name| item[name].clone()).collect::<Value>()).collect()
}
