//! What an upgrade makes of the opt-outs, claims and documents that the release in `BATON_RELEASED` has stored.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::{curl, public_address};
use tests::events::{identify, track};
use tests::fake_http::{FakeHttpServer, FakeResponse};
use tests::waiting::{eventually, now};

use crate::Skipped;
use crate::released_binary::Launcher;

const PUBLIC: &str = "https://shop.example";

/// The release accepts a template whose copy would carry the customer's own link.
const DOCUMENTS: &str = "
{kind: Topic, id: offers, default: subscribed}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Channel, id: email, type: email, providers: [out]}
---
{kind: Template, id: offer, subject: Offer, text: '{{ unsubscribe_url }}', cc: boss@example.org}
---
{kind: Journey, id: offer, category: marketing, topic: offers, purpose: ads, entry: {event: Offer},
  steps: [{id: send, message: {channel: email, template: offer}}]}";

const WITHOUT_COPY: &str = "{kind: Template, id: offer, subject: Offer, text: '{{ unsubscribe_url }}'}";

/// The messages that a provider has received.
type Received = Arc<Mutex<Vec<Value>>>;

/// Starts a node of the release with default settings, and its provider.
async fn start(launcher: &Launcher) -> (LocalCluster, Received, FakeHttpServer) {
    let received = Received::default();
    let messages = Arc::clone(&received);
    let provider = FakeHttpServer::start(move |request| {
        let mut body: Value = serde_json::from_slice(&request.body).unwrap();
        messages.lock().unwrap().push(body["data"]["message"].take());
        FakeResponse::default()
    })
    .await;
    let mut config = LocalClusterConfig::new(launcher.path(), 1);
    config.every_node.settings = format!(
        "telemetry.json = true
        public = {{listen = '127.0.0.1:0', url = '{PUBLIC}'}}
        delivery.providers.out = {{type = 'webhook', url = '{}', secret = 'whsec_{}'}}",
        provider.origin(),
        "eHh4".repeat(8)
    )
    .parse()
    .unwrap();
    (LocalCluster::start(config).await.unwrap(), received, provider)
}

async fn upgrade(launcher: &Launcher, cluster: &mut LocalCluster) {
    launcher.upgrade(1);
    cluster.node_mut(1).restart().await.unwrap();
    cluster.wait_until_ready(Duration::from_mins(1)).await.unwrap();
}

pub(crate) async fn merging_begins() -> Result<String, Skipped> {
    let launcher = Launcher::new("")?;
    let (mut cluster, ..) = start(&launcher).await;
    let operator = TestCaller::new(cluster.node(1).endpoint());
    operator.apply(DOCUMENTS).await;
    let opt_out = json!({"topic": "offers", "status": "unsubscribed"});
    for (id, is_verified) in [("ada", json!(true)), ("ben", Value::Null)] {
        let email = format!("{id}@example.org");
        let import = json!({"contacts": [{"email": email, "subscribed": true}], "name": "list.csv", "by": "sam"});
        assert_eq!(operator.post("/baton.v1.ContactService/Import", &import.to_string()).await.status, 200);
        let traits = json!({"email": email, "email_verified": is_verified});
        operator.client().ingest(vec![identify(id, "traits", &traits)]).await;
    }
    operator.client().ingest(["v1", "v2"].map(|id| track(id, "no", "Subscription Changed", &opt_out)).into()).await;
    operator.run("customer erase v2 --reason asked").await;

    upgrade(&launcher, &mut cluster).await;
    let until_merged = async |alias, primary: &str| {
        eventually("the merge", async || customer(&operator, alias).await.filter(|it| it.customer_id == primary)).await
    };
    until_merged("ada@example.org", "ada").await;
    let pairs = operator.run("customer merge --subscribers --dry-run").await;
    assert!(pairs.contains("ben@example.org") && pairs.contains("would merge 0 of 0"), "{pairs}");

    // A visitor inherits what their plain id has said.
    operator.run("event send cleo --anonymous-id v1 --trait name=Cleo").await;
    assert_eq!(until_merged("anonymous:v1", "cleo").await.subscriptions[0].value, "unsubscribed");
    assert!(operator.try_run("event send anonymous:v2 Viewed").await.unwrap_err().contains("erased"));
    Ok("only the proven pair is merged".to_owned())
}

pub(crate) async fn they_protect_recipients() -> Result<String, Skipped> {
    let launcher = Launcher::new("")?;
    let (mut cluster, received, _provider) = start(&launcher).await;
    let operator = TestCaller::new(cluster.node(1).endpoint());
    operator.apply(DOCUMENTS).await;
    let consent = |id, status| track(id, status, "Consent Changed", &json!({"purpose": "ads", "status": status}));
    for (id, mailbox) in [("ada", "home"), ("ben", "home"), ("cleo", "cleo")] {
        let traits = identify(id, "traits", &json!({"email": format!("{mailbox}@example.org")}));
        operator.client().ingest(vec![traits, consent(id, "granted")]).await;
    }
    operator.client().ingest(vec![consent("ada", "denied")]).await;
    operator.run("event send cleo Offer").await;
    let next_message = async || eventually("a message", async || received.lock().unwrap().pop()).await;
    let origin = format!("http://{}", public_address(cluster.node(1).log()));
    let link = next_message().await["text"].as_str().unwrap().trim().replace(PUBLIC, &origin);
    assert_eq!(curl(&[&link, "--data", "List-Unsubscribe=One-Click"], b"").await.status, 200);
    assert_eq!(permission(&operator, "ben").await.purposes, ["ads"]);

    upgrade(&launcher, &mut cluster).await;
    eventually("the withdrawal is listed", async || {
        permission(&operator, "ben").await.purposes.is_empty().then_some(())
    })
    .await;
    let is_reversed = async || {
        let properties = json!({"topic": "offers", "status": "subscribed"});
        operator.client().ingest(vec![track("cleo", &now().to_string(), "Subscription Changed", &properties)]).await;
        permission(&operator, "cleo").await.topics.pop()
    };
    eventually("the unsubscribe has its author", is_reversed).await;

    // The release sends a message again if it stalls before it has stored the outcome.
    received.lock().unwrap().clear();
    operator.run("event send cleo Offer").await;
    let names_copies = async || {
        let (Ok(health) | Err(health)) = operator.try_run("cluster health").await;
        health.contains("its reader can unsubscribe them").then_some(())
    };
    eventually("health says why the message waits", names_copies).await;
    assert_eq!(received.lock().unwrap().pop(), None);
    operator.apply(WITHOUT_COPY).await;
    let message = next_message().await;
    assert!(!message.to_string().contains("boss@example.org"), "{message}");
    Ok("a withdrawal reaches the address, and a message waits until it has no copy".to_owned())
}

async fn customer(operator: &TestCaller, id: &str) -> Option<pb::Customer> {
    let request = pb::GetCustomerRequest { customer_id: id.to_owned(), ..Default::default() };
    operator.client().ask(request, async |node, request| node.customers().get(request).await).await.ok()
}

async fn permission(operator: &TestCaller, id: &str) -> pb::Permission {
    customer(operator, id).await.unwrap().permissions.remove(0)
}
