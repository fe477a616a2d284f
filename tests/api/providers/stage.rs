//! A cluster with accounts at providers, and customers who get messages by them.

use std::time::Duration;

use baton_local_cluster::{Config, LocalCluster};
use baton_model::taxonomy::ChannelKind;
use baton_wire::json::to_struct;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::Caller;
use tests::curl::{Reply, curl, public_address};

use super::account::Account;
use super::credentials::Browser;
use crate::harness::{baton, eventually, get, identify, track};

/// As the world reaches the cluster.
pub(super) const PUBLIC: &str = "https://news.shop.example";

const TEMPLATE: &str = r#"
{kind: Topic, id: offers, default: subscribed}
---
{kind: Template, id: tea, subject: Your tea, text: 'Tea & <cake> for "Zoë" 🍰', html: <p>Tea</p>, vars: {cups: {}}}
"#;

pub(super) struct Stage {
    pub(super) cluster: LocalCluster,
    pub(super) operator: Caller,
    client: baton_client::Client,
}

impl Stage {
    /// `settings` follow the table of the last account.
    pub(super) async fn start(nodes: usize, accounts: &[Account], settings: &str) -> Self {
        let tables: String = accounts.iter().map(Account::settings).collect();
        let mut config = Config::new(baton(), nodes);
        let head = format!(
            "telemetry.json = true\npublic = {{listen = '127.0.0.1:0', url = '{PUBLIC}'}}\n[delivery]\nretry_wait_ms = 20\nattempts_max = 2"
        );
        config.shard_count = 3;
        config.every_node.settings = format!("{head}\n{tables}{settings}").parse().unwrap();
        let cluster = LocalCluster::start(config).await.unwrap();
        let operator = Caller::to(cluster.node(1).endpoint());
        operator.applies(&accounts.iter().fold(TEMPLATE.to_owned(), |all, account| all + &account.documents())).await;
        Self { client: operator.client(), operator, cluster }
    }

    /// Asks a node as the world does.
    pub(super) async fn visit(&self, node: usize, path: &str, words: &[&str]) -> Reply {
        let url = format!("http://{}{path}", public_address(self.cluster.node(node).log()));
        curl(&[&[url.as_str()], words].concat(), b"").await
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

    /// A customer whom the account reaches, at the addresses that all have unless `traits` say others.
    pub(super) async fn meet(&self, customer: &str, account: &Account, traits: &Value) {
        let device = match account.recipe.platforms.first().map(String::as_str) {
            Some("web") => Browser::new().subscription(&format!("{}/push/1", account.server.origin())),
            platform => json!({"token": format!("a/b {customer}"), "type": platform}),
        };
        let mut all = json!({"email": "ada@example.org", "phone": "+49 (0)151 1234-5678", "chat_id": 1_111_111});
        all.as_object_mut().unwrap().extend(traits.as_object().cloned().unwrap_or_default());
        self.ingest(vec![identify(customer, &fresh(), &all)]).await;
        if account.recipe.channel == ChannelKind::Push {
            self.see(customer, &device).await;
        }
    }

    /// The customer uses a device.
    pub(super) async fn see(&self, customer: &str, device: &Value) {
        let context = json!({"device": device}).as_object().map(to_struct);
        self.ingest(vec![pb::Event { context, ..track(customer, &fresh(), "Opened", &json!({})) }]).await;
    }

    /// Has a journey write to the customer.
    pub(super) async fn begin(&self, customer: &str, journey: &str) {
        self.ingest(vec![track(customer, &fresh(), journey, &json!({}))]).await;
    }

    /// The same, and gives the message once it is over.
    pub(super) async fn send(&self, customer: &str, journey: &str) -> pb::Message {
        self.begin(customer, journey).await;
        self.ended(customer).await
    }

    pub(super) async fn ended(&self, customer: &str) -> pb::Message {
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
    pub(super) async fn measures(&self, line: &str) {
        let has_it = |metrics: String| metrics.lines().any(|known| known == line).then_some(());
        eventually(line, async || has_it(get(self.cluster.node(1).http(), "/metrics").await.unwrap().body)).await;
    }
}

/// An id that nothing had before.
pub(super) fn fresh() -> String {
    static LAST: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(0);
    LAST.fetch_add(1, std::sync::atomic::Ordering::Relaxed).to_string()
}

/// The state of a message and its reason, as one text.
pub(super) fn fate(message: &pb::Message) -> String {
    format!("{} {}", message.state, message.reason).trim_end().to_owned()
}
