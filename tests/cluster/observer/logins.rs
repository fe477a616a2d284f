//! Customers on every shard who request login codes, and a watch on what health says while they wait.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::events::track;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::campaign::is_acknowledged;
use crate::fixture::{ClusterFixture, SHARDS};

/// Once a code has been missing for this long, the cluster must not be healthy.
const STALL_MAX: Duration = Duration::from_secs(15);

/// Generous, because the tests report the times instead of judging them.
pub(super) const RECOVERY_MAX: Duration = Duration::from_secs(90);

const DOCUMENTS: &str = "
{kind: Template, id: login, text: Your code}
---
{kind: Journey, id: login, category: transactional, entry: {event: Login}, steps: [{id: send, message: {channel: push, template: login}}]}
";

pub(super) struct LoginObserver {
    operator: TestCaller,
    client: Client,
    calls: JoinSet<Vec<Answer>>,
    /// When each customer whose code has not arrived requested it.
    waiting: BTreeMap<String, Instant>,
}

impl LoginObserver {
    /// Publishes the journey. All calls go to that node first.
    pub(super) async fn start(fixture: &ClusterFixture, node: usize) -> Self {
        fixture.publish("login.yaml", DOCUMENTS.to_owned()).await;
        let endpoint = fixture.cluster.node(node).endpoint();
        let client =
            Client::connect(ClientConfig { give_up_after: RECOVERY_MAX, ..ClientConfig::to([endpoint.clone()]) })
                .unwrap();
        Self { operator: TestCaller::new(endpoint), client, calls: JoinSet::new(), waiting: BTreeMap::new() }
    }

    /// Lets a new customer on each shard request a code, without waiting for the responses.
    pub(super) fn request_codes(&mut self, fixture: &mut ClusterFixture) {
        for shard in 0..SHARDS {
            let customer = fixture.new_customer_on(shard);
            let event = track(&customer, "login", "Login", &json!({}));
            let client = self.client.clone();
            self.calls.spawn(async move { client.ingest(vec![event]).await });
            self.waiting.insert(customer, Instant::now());
        }
    }

    /// Waits for a second, and checks that health admits a stall if there is one.
    pub(super) async fn watch(&mut self, fixture: &ClusterFixture) {
        sleep(Duration::from_secs(1)).await;
        let stall = self.longest_wait(fixture);
        assert!(stall < RECOVERY_MAX, "these customers got no code: {:?}", self.waiting.keys());
        if stall >= STALL_MAX
            && let Ok(health) = self.operator.try_run("cluster health").await
        {
            assert!(self.longest_wait(fixture) < stall, "a code has been missing for {stall:?}, but: {health}");
        }
    }

    /// Waits until every code has arrived.
    pub(super) async fn wait_for_codes(&mut self, fixture: &ClusterFixture) {
        while !self.waiting.is_empty() {
            self.watch(fixture).await;
        }
        while let Some(answers) = self.calls.join_next().await {
            assert!(answers.as_ref().unwrap().iter().all(is_acknowledged), "{answers:?}");
        }
    }

    fn longest_wait(&mut self, fixture: &ClusterFixture) -> Duration {
        let receipts = fixture.webhook.receipts();
        for send in receipts.send_ids() {
            let body: Value = serde_json::from_slice(&receipts.get(send).unwrap().body.unwrap()).unwrap();
            self.waiting.remove(body["data"]["customer_id"].as_str().unwrap());
        }
        self.waiting.values().map(Instant::elapsed).max().unwrap_or_default()
    }
}
