//! A node with offers, receipts and login codes on each channel, and a provider that records what it accepts.

use std::sync::atomic::{AtomicU16, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_client::{Answer, Client};
use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::{CurlResponse, curl, public_address};
use tests::events::{identify, track};
use tests::fake_http::{FakeHttpServer, FakeResponse};
use tests::waiting::eventually;

const CHANNELS: [&str; 5] = ["email", "sms", "whatsapp", "chat", "push"];

pub(super) const SHARD_COUNT: u32 = 3;

/// In place of a status: the provider accepts nothing, and responds too late.
pub(super) const TIMEOUT: u16 = 504;

const PUBLIC: &str = "https://shop.example";

const DOCUMENTS: &str = "
{kind: Topic, id: offers, default: subscribed}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Template, id: offer, subject: Offer, text: '{{ context.mark }} {{ unsubscribe_url }}'}
---
{kind: Template, id: note, subject: Note, text: '{{ context.mark }} {{ customer.name | default: customer.id }}'}
---
{kind: Journey, id: code, category: transactional, entry: {api: true, key: event.properties.idempotency_key},
  steps: [{id: send, message: {channel: email, template: note}}]}
";

/// A message as the provider got it.
#[derive(Debug, Clone)]
pub(super) struct DeliveredMessage {
    pub id: String,
    pub to: String,
    pub text: String,
    pub cc: Value,
}

pub(super) struct RecipientFixture {
    pub operator: TestCaller,
    pub client: Client,
    pub cluster: LocalCluster,
    received: Arc<Mutex<Vec<DeliveredMessage>>>,
    status: Arc<AtomicU16>,
    config: LocalClusterConfig,
    _provider: FakeHttpServer,
}

impl RecipientFixture {
    /// The events `offer-CHANNEL` and `receipt-CHANNEL` each send one message, which begins with their property `mark`.
    pub async fn start(documents: &str) -> Self {
        Self::with_settings("", documents).await
    }

    pub async fn with_settings(settings: &str, documents: &str) -> Self {
        Self::with_config(LocalClusterConfig::new(tests::binary::baton(), 1), settings, documents).await
    }

    pub async fn with_config(mut config: LocalClusterConfig, settings: &str, documents: &str) -> Self {
        let received: Arc<Mutex<Vec<DeliveredMessage>>> = Arc::default();
        let status = Arc::new(AtomicU16::new(200));
        let provider = provider(Arc::clone(&received), Arc::clone(&status)).await;
        config.shard_count = SHARD_COUNT;
        config.every_node.settings = format!(
            "{settings}
            telemetry.json = true
            public = {{listen = '127.0.0.1:0', url = '{PUBLIC}'}}
            delivery.retry_wait_ms = 100
            delivery.retry_wait_max_ms = 200
            delivery.providers.out = {{type = 'webhook', url = '{}', secret = 'whsec_{}', timeout_seconds = 3}}",
            provider.origin(),
            "eHh4".repeat(8)
        )
        .parse()
        .unwrap();
        let cluster = LocalCluster::start(config.clone()).await.unwrap();
        let operator = TestCaller::new(cluster.node(1).endpoint());
        operator.apply(&[DOCUMENTS, &CHANNELS.map(channel_documents).concat(), documents].concat()).await;
        Self { client: operator.client(), operator, cluster, received, status, config, _provider: provider }
    }

    pub fn respond_with(&self, status: u16) {
        self.status.store(status, Ordering::SeqCst);
    }

    pub async fn crash(&mut self) {
        self.cluster.node_mut(1).kill().await.unwrap();
        self.start_again().await;
    }

    pub async fn start_again(&mut self) {
        let node = self.cluster.node_mut(1);
        node.start().unwrap();
        node.wait_until_ready(Duration::from_mins(1)).await.unwrap();
    }

    /// Loses the node with its disk, and starts an empty one with the same configuration and that many shards.
    pub async fn replace(&mut self, shard_count: u32) {
        self.cluster.node_mut(1).kill().await.unwrap();
        self.cluster = LocalCluster::start(LocalClusterConfig { shard_count, ..self.config.clone() }).await.unwrap();
        self.operator = TestCaller::new(self.cluster.node(1).endpoint());
        self.client = self.operator.client();
        // The provider must not hide a message that is sent again under the same id.
        self.received.lock().unwrap().clear();
    }

    /// Removes the setting `cluster.format_max`, for the node's next start and for its replacement.
    pub fn allow_newest_format(&mut self) {
        self.config.every_node.settings.remove("cluster");
        let path = self.cluster.directory().join("node-1.toml");
        let mut settings: toml::Table = std::fs::read_to_string(&path).unwrap().parse().unwrap();
        settings["cluster"].as_table_mut().unwrap().remove("format_max").unwrap();
        std::fs::write(path, settings.to_string()).unwrap();
    }

    /// Replaces the node, and restores its archive.
    pub async fn restore(&mut self, options: &str) {
        let archive = self.operator.until_archived().await;
        self.replace(self.config.shard_count).await;
        self.operator.run(format!("restore {archive} {options}").trim()).await;
    }

    /// Returns the reasons of the warnings.
    pub async fn ingest(&self, events: impl Into<Vec<pb::Event>>) -> Vec<String> {
        let warnings = |(answer, warnings)| match answer {
            Answer::Accepted(_) | Answer::Duplicate => warnings,
            other => panic!("{other:?}"),
        };
        let results = self.client.ingest_with_warnings(events.into()).await;
        results.into_iter().flat_map(warnings).map(|warning: pb::EventWarning| warning.reason).collect()
    }

    /// A customer who has consented, with the address `ID@example.org`.
    pub async fn join(&self, customer: &str) {
        self.ingest([
            traits(customer, &json!({"email": format!("{customer}@example.org")})),
            consent(customer, "granted"),
        ])
        .await;
    }

    pub async fn sign_in(&self, customer: &str, browser: &str) {
        self.ingest([pb::Event { anonymous_id: browser.to_owned(), ..traits(customer, &json!({})) }]).await;
        self.until_merged(&format!("anonymous:{browser}"), customer).await;
    }

    pub async fn until_merged(&self, alias: &str, primary: &str) {
        eventually("the merge", async || self.customer(alias).await.filter(|known| known.customer_id == primary)).await;
    }

    pub async fn customer(&self, id: &str) -> Option<pb::Customer> {
        let request = pb::GetCustomerRequest { customer_id: id.to_owned(), ..Default::default() };
        self.client.ask(request, async |node, request| node.customers().get(request).await).await.ok()
    }

    pub async fn erase(&self, id: &str) -> pb::EraseCustomerResponse {
        let request = pb::EraseCustomerRequest {
            customer_id: id.to_owned(),
            by: "sam".to_owned(),
            reason: "asked".to_owned(),
            ..Default::default()
        };
        self.client.ask(request, async |node, request| node.customers().erase(request).await).await.unwrap()
    }

    /// Calls a method such as `Customer/Merge`, which must succeed.
    pub async fn call(&self, method: &str, request: &Value) -> Value {
        let reply =
            self.operator.post(&format!("/baton.v1.{}", method.replace('/', "Service/")), &request.to_string()).await;
        assert_eq!(reply.status, 200, "{method}: {}", reply.body);
        reply.json()
    }

    /// Sends a login code whose idempotency key is also its mark, and returns its id.
    pub async fn code(&self, customer: &str, mark: &str, email: &str) -> String {
        let request = json!({"customer_id": customer, "template": "note", "idempotency_key": mark,
            "properties": {"mark": mark}, "traits": {"email": email}});
        self.call("Message/Send", &request).await["message_id"].as_str().unwrap().to_owned()
    }

    /// Sends an event, and returns the messages that it causes.
    pub async fn trigger(&self, customer: &str, name: &str) -> Vec<DeliveredMessage> {
        let mark = unique();
        self.ingest([event(customer, name, &json!({"mark": mark}))]).await;
        self.received(customer, &mark).await
    }

    /// The messages with a mark, once the customer has none pending.
    pub async fn received(&self, customer: &str, mark: &str) -> Vec<DeliveredMessage> {
        eventually(customer, async || self.customer(customer).await.filter(|known| known.pending_messages.is_empty()))
            .await;
        self.received_so_far(mark)
    }

    pub fn received_so_far(&self, mark: &str) -> Vec<DeliveredMessage> {
        let beginning = format!("{mark} ");
        self.received.lock().unwrap().iter().filter(|message| message.text.starts_with(&beginning)).cloned().collect()
    }

    /// Opens the link at the end of a message, or posts a form to it. Returns the page.
    pub async fn follow(&self, message: &DeliveredMessage, form: Option<&str>) -> String {
        let reply = self.try_follow(message, form).await;
        assert_eq!(reply.status, 200, "{}", reply.body);
        reply.body
    }

    pub async fn try_follow(&self, message: &DeliveredMessage, form: Option<&str>) -> CurlResponse {
        let origin = format!("http://{}", public_address(self.cluster.node(1).log()));
        let url = message.text.split_whitespace().last().unwrap().replace(PUBLIC, &origin);
        let mut words = vec![url.as_str()];
        words.extend(form.into_iter().flat_map(|form| ["--data", form]));
        curl(&words, b"").await
    }
}

/// The settings of a node that archives to a directory every second.
pub(super) fn archive_settings(directory: &tempfile::TempDir) -> String {
    format!("archive = {{location = '{}', interval_seconds = 1}}", directory.path().display())
}

pub(super) fn recipients(messages: &[DeliveredMessage]) -> Vec<&str> {
    messages.iter().map(|message| message.to.as_str()).collect()
}

pub(super) fn event(customer: &str, name: &str, properties: &Value) -> pb::Event {
    track(customer, &unique(), name, properties)
}

pub(super) fn traits(customer: &str, traits: &Value) -> pb::Event {
    identify(customer, &unique(), traits)
}

pub(super) fn with_traits(event: pb::Event, traits: &Value) -> pb::Event {
    pb::Event { traits_json: traits.to_string(), ..event }
}

pub(super) fn consent(customer: &str, status: &str) -> pb::Event {
    event(customer, "Consent Changed", &json!({"purpose": "ads", "status": status}))
}

pub(super) fn subscription(customer: &str, topic: &str, status: &str) -> pb::Event {
    event(customer, "Subscription Changed", &json!({"topic": topic, "status": status}))
}

/// Seven digits that no earlier call has returned.
pub(super) fn unique() -> String {
    static NEXT: AtomicU32 = AtomicU32::new(2_000_000);
    NEXT.fetch_add(1, Ordering::Relaxed).to_string()
}

fn channel_documents(channel: &str) -> String {
    let address = if channel == "chat" { ", trait: chat_id" } else { "" };
    format!(
        "---
{{kind: Channel, id: {channel}, type: {channel}, providers: [out]{address}}}
---
{{kind: Journey, id: offer-{channel}, category: marketing, topic: offers, purpose: ads, entry: {{event: offer-{channel}}},
  steps: [{{id: send, message: {{channel: {channel}, template: offer}}}}]}}
---
{{kind: Journey, id: receipt-{channel}, category: transactional, entry: {{event: receipt-{channel}}},
  steps: [{{id: send, message: {{channel: {channel}, template: note}}}}]}}
"
    )
}

async fn provider(received: Arc<Mutex<Vec<DeliveredMessage>>>, status: Arc<AtomicU16>) -> FakeHttpServer {
    FakeHttpServer::start(move |request| {
        let status = status.load(Ordering::SeqCst);
        let body: Value = serde_json::from_slice(&request.body).unwrap();
        let message = &body["data"]["message"];
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let id = text(&body["data"]["send_id"]);
        let mut received = received.lock().unwrap();
        // The id is the idempotency key.
        if status == 200 && received.iter().all(|known| known.id != id) {
            received.push(DeliveredMessage {
                id,
                to: text(&message["to"]),
                text: text(&message["text"]) + &text(&message["body"]),
                cc: message["cc"].clone(),
            });
        }
        FakeResponse {
            status,
            delay: Duration::from_secs(if status == TIMEOUT { 4 } else { 0 }),
            ..FakeResponse::default()
        }
    })
    .await
}
