//! The fixture of the provider tests: a cluster that delivers to fake provider accounts.

use std::time::Duration;

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_model::taxonomy::ChannelKind;
use baton_wire::json::to_struct;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::{CurlResponse, curl, public_address};

use super::account::FakeAccount;
use super::credentials::FakeBrowser;
use crate::harness::{baton, eventually, get, identify, track};

pub(super) const PUBLIC_URL: &str = "https://news.shop.example";

const TEMPLATE: &str = r#"
{kind: Topic, id: offers, default: subscribed}
---
{kind: Template, id: tea, subject: Your tea, text: 'Tea & <cake> for "Zoë" 🍰', html: <p>Tea</p>, vars: {cups: {}}}
"#;

pub(super) struct ProviderFixture {
    pub(super) cluster: LocalCluster,
    pub(super) operator: TestCaller,
    client: baton_client::Client,
}

impl ProviderFixture {
    /// `settings` follow the table of the last account.
    pub(super) async fn start(nodes: usize, accounts: &[FakeAccount], settings: &str) -> Self {
        let fixture = Self::empty(nodes, accounts, settings).await;
        let documents = accounts.iter().fold(TEMPLATE.to_owned(), |all, account| all + &account.documents());
        fixture.operator.apply(&documents).await;
        fixture
    }

    /// The same without documents.
    pub(super) async fn empty(nodes: usize, accounts: &[FakeAccount], settings: &str) -> Self {
        let tables: String = accounts.iter().map(FakeAccount::settings).collect();
        let mut config = LocalClusterConfig::temporary(baton(), nodes);
        let head = format!(
            "telemetry.json = true\npublic = {{listen = '127.0.0.1:0', url = '{PUBLIC_URL}'}}\n[delivery]\nretry_wait_ms = 20\nattempts_max = 2"
        );
        config.shard_count = 3;
        config.every_node.settings = format!("{head}\n{tables}{settings}").parse().unwrap();
        let cluster = LocalCluster::start(config).await.unwrap();
        let operator = TestCaller::new(cluster.node(1).endpoint());
        Self { client: operator.client(), operator, cluster }
    }

    /// Sends a request to a node's public listener.
    pub(super) async fn visit(&self, node: usize, path: &str, args: &[&str]) -> CurlResponse {
        let url = format!("http://{}{path}", public_address(self.cluster.node(node).log()));
        curl(&[&[url.as_str()], args].concat(), b"").await
    }

    pub(super) async fn crash(&mut self) {
        let node = self.cluster.node_mut(1);
        node.kill().await.unwrap();
        node.start().unwrap();
        node.wait_until_ready(Duration::from_secs(30)).await.unwrap();
    }

    pub(super) async fn ingest(&self, events: Vec<pb::Event>) {
        let answers = self.client.ingest(events).await;
        assert!(answers.iter().all(|answer| matches!(answer, baton_client::Answer::Accepted(_))), "{answers:?}");
    }

    /// Creates a customer whom the account can reach. `traits` override the default addresses, which all customers
    /// share.
    pub(super) async fn add_customer(&self, customer: &str, account: &FakeAccount, traits: &Value) {
        let device = match account.recipe.platforms.first().map(String::as_str) {
            Some("web") => FakeBrowser::new().subscription(&format!("{}/push/1", account.server.origin())),
            platform => json!({"token": format!("a/b {customer}"), "type": platform}),
        };
        let mut all = json!({"email": "ada@example.org", "phone": "+49 (0)151 1234-5678", "chat_id": 1_111_111});
        all.as_object_mut().unwrap().extend(traits.as_object().cloned().unwrap_or_default());
        self.ingest(vec![identify(customer, &unique_id(), &all)]).await;
        if account.recipe.channel == ChannelKind::Push {
            self.register_device(customer, &device).await;
        }
    }

    /// Registers a push device for the customer.
    pub(super) async fn register_device(&self, customer: &str, device: &Value) {
        let context = json!({"device": device}).as_object().map(to_struct);
        self.ingest(vec![pb::Event { context, ..track(customer, &unique_id(), "Opened", &json!({})) }]).await;
    }

    /// Sends the event that starts `journey` for the customer.
    pub(super) async fn trigger(&self, customer: &str, journey: &str) {
        self.ingest(vec![track(customer, &unique_id(), journey, &json!({}))]).await;
    }

    /// Triggers the journey, and returns its message once delivery has ended.
    pub(super) async fn send(&self, customer: &str, journey: &str) -> pb::Message {
        self.trigger(customer, journey).await;
        self.wait_for_outcome(customer).await
    }

    pub(super) async fn wait_for_outcome(&self, customer: &str) -> pb::Message {
        let is_over = |message: &pb::Message| !["released", "attempting"].contains(&message.state.as_str());
        eventually(customer, async || Some(self.newest(customer).await).filter(is_over)).await
    }

    pub(super) async fn newest(&self, customer: &str) -> pb::Message {
        let request = pb::ListMessagesRequest { customer_id: customer.to_owned(), ..Default::default() };
        let listed = self.client.ask(request, async |node, request| node.messages().list(request).await).await;
        listed.unwrap().messages.into_iter().next().unwrap_or_else(|| panic!("{customer} has no message"))
    }

    /// The properties of the customer's replies, the newest first.
    pub(super) async fn replies(&self, customer: &str) -> Vec<Value> {
        let timeline = self
            .operator
            .post("/baton.v1.CustomerService/Timeline", &json!({"customer_id": customer}).to_string())
            .await
            .json();
        let events = timeline["entries"].as_array().unwrap().iter().map(|entry| &entry["event"]);
        events.filter(|event| event["name"] == "Message Received").map(|event| event["properties"].clone()).collect()
    }

    /// Waits until the metrics of the first node have that line.
    pub(super) async fn wait_for_metric(&self, line: &str) {
        let has_it = |metrics: String| metrics.lines().any(|known| known == line).then_some(());
        eventually(line, async || has_it(get(self.cluster.node(1).http(), "/metrics").await.unwrap().body)).await;
    }
}

/// Returns an id that no earlier call has returned.
pub(super) fn unique_id() -> String {
    static LAST: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(0);
    LAST.fetch_add(1, std::sync::atomic::Ordering::Relaxed).to_string()
}

/// Formats a message's state and reason as one string.
pub(super) fn state_and_reason(message: &pb::Message) -> String {
    format!("{} {}", message.state, message.reason).trim_end().to_owned()
}
