//! A secured cluster with work for an operator: approvals, dead letters, and a customer who is parked after repeated
//! failures. Another customer's strings contain markup, scripts and a formula, to test escaping.

use std::sync::atomic::{AtomicUsize, Ordering};

use baton_client::Answer;
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use serde_json::json;

use crate::binary::baton;
use crate::caller::TestCaller;
use crate::events::{identify, track};
use crate::fake_http::{FakeHttpServer, FakeResponse};
use crate::waiting::eventually;

/// The id, the name and a trait of the customer who tests escaping.
pub const HOSTILE_STRINGS: [&str; 3] = [
    "../<i>\"&",
    "<img src=x onerror=alert(1)> ليلى",
    "=HYPERLINK(\"https://a.example\")</dd><script>alert(2)</script>",
];

const DOCUMENTS: &str = r#"
{kind: Channel, id: email, type: email, providers: [mail]}
---
{kind: Channel, id: app, type: webhook, providers: [app]}
---
kind: Template
id: receipt
subject: "Thank you, {{ customer.name | default: 'dear customer' }}"
text: "{{ customer.note | default: 'Your tea is on its way.' }}"
html: "<h1>Thank you, {{ customer.name | default: 'dear customer' }}</h1><script>document.write('it runs')</script>{% raw %}<img alt='' src='/console/icon.svg'>{% endraw %}"
---
{kind: Journey, id: receipt, category: transactional, entry: {event: Paid}, steps: [{id: tell, message: {channel: email, template: receipt}}]}
---
{kind: Journey, id: shipped, category: transactional, entry: {event: Shipped}, steps: [{id: tell, message: {channel: app, template: receipt}}]}
---
{kind: Journey, id: review, category: service, entry: {event: Paid}, steps: [{id: a-month, delay: {for: 30d}}]}
---
kind: Journey
id: refund
category: service
entry: {event: Returned}
steps:
  - {id: above-limit, approval: {who: billing, show: {amount: context.amount, note: context.note}, on_reject: kept}}
  - {id: refunded, exit: refunded}
  - {id: kept, exit: kept}
---
kind: Journey
id: habit
category: service
entry: {event: Paid}
holdout: {share: 0.01}
goal: {event: Reviewed, within: 30d}
limits: {max_visits: 3}
steps:
  - {id: week, name: "</text><script>alert(3)</script>", wait_for: {event: Reviewed, then: thanked}, timeout: 7d}
  - {id: ask, message: {channel: email, template: receipt}, next: week}
  - {id: thanked, exit: thanked}
---
kind: Journey
id: gift
category: service
entry: {event: Birthday}
steps:
  - {id: pick, recommend: {model: shop, candidates: [tea, cake], output: gift, fallback: tea, timeout: 1d}}
  - {id: which, branch: {cases: [{when: 'context.gift == "cake"', then: cake}], else: tea}}
  - {id: cake, exit: cake}
  - {id: tea, exit: tea}
"#;

/// A journey that makes every decision about that event panic in a debug build. Three such events park a customer.
pub fn panicking_journey(event: &str) -> String {
    format!(
        "{{kind: Journey, id: inject-panic, category: service, entry: {{event: {event}}}, steps: [{{id: a, exit: a}}]}}\n"
    )
}

/// The cluster. `ada` and `ben` have a dead letter and an approval each, `cleo` is parked, and a gift is to be chosen
/// for `dan`.
pub struct ConsoleFixture {
    /// The cluster, which has three shards.
    pub cluster: LocalCluster,
    /// An admin caller for the first node.
    pub admin: TestCaller,
    _providers: [FakeHttpServer; 2],
}

impl ConsoleFixture {
    /// Starts so many nodes.
    pub async fn start(nodes: usize) -> Self {
        Self::with_spare(nodes, 0).await
    }

    /// Like `start`, with `later` more nodes that are not started yet.
    pub async fn with_spare(nodes: usize, later: usize) -> Self {
        let received = AtomicUsize::new(0);
        let app = FakeHttpServer::start(move |_| FakeResponse {
            status: if received.fetch_add(1, Ordering::SeqCst) < 2 { 503 } else { 200 },
            ..FakeResponse::default()
        })
        .await;
        let mail = FakeHttpServer::start(|_| FakeResponse { status: 200, ..FakeResponse::default() }).await;
        let providers = [app, mail];
        let [hook, mail] = providers.each_ref().map(|provider| {
            format!("{{type = 'webhook', url = '{}', secret = 'whsec_{}'}}", provider.origin(), "a".repeat(32))
        });
        let settings = format!("delivery = {{attempts_max = 1, providers = {{app = {hook}, mail = {mail}}}}}");
        let mut config = LocalClusterConfig {
            shard_count: 3,
            late_nodes: later,
            secured: true,
            elections: Some(ElectionTimeouts::RELAXED),
            ..LocalClusterConfig::temporary(baton(), nodes + later)
        };
        config.every_node.settings = settings.parse().unwrap();
        let cluster = LocalCluster::start(config).await.unwrap();
        let admin = TestCaller::admin(&cluster, 1);
        admin.apply(&format!("{DOCUMENTS}---\n{}", panicking_journey("Asked"))).await;

        let client = admin.client();
        let [id, name, note] = HOSTILE_STRINGS;
        let mut events = vec![
            identify(
                "ada",
                "is",
                &json!({
                    "first_name": "Ada",
                    "last_name": "Lovelace",
                    "email": "ada@example.org",
                    "phone": "+44 20 7946 0000",
                    "plan": "pro",
                }),
            ),
            identify(
                "ben",
                "is",
                &json!({"name": "Ben", "email": "ben@example.org", "plan": "free", "note": "pro bono"}),
            ),
            identify(id, "is", &json!({"name": name, "email": "odd@example.org", "note": note, name: "a key"})),
            track(id, "paid", "Paid", &json!({"note": note})),
            track(id, "odd", name, &json!({})),
            track("dan", "birthday", "Birthday", &json!({})),
        ];
        for customer in ["ada", "ben"] {
            events.extend(["Paid", "Shipped"].map(|name| track(customer, name, name, &json!({}))));
            events.push(track(customer, "returned", "Returned", &json!({"amount": 640, "note": note})));
        }
        events.push(track("cleo", "visited", "Visited", &json!({})));
        assert!(client.ingest(events).await.iter().all(|answer| matches!(answer, Answer::Accepted(_))));
        client
            .ingest((0..3).map(|number| track("cleo", &format!("asked-{number}"), "Asked", &json!({}))).collect())
            .await;
        let are_dead = async || admin.run("message list --state dead").await.matches("shipped").count() == 2;
        eventually("two dead letters", async || are_dead().await.then_some(())).await;
        Self { cluster, admin, _providers: providers }
    }

    /// Returns the URL of a node's console.
    pub fn console(&self, node: usize) -> String {
        format!("https://{}/console", self.cluster.node(node).http())
    }
}
