//! A paced broadcast that is lost half way continues after the restore, unless its channel forbids duplicates.

use std::collections::BTreeSet;
use std::fs;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::fake_http::{FakeHttpServer, FakeResponse};
use tests::waiting::now;

use crate::harness::{NodeProcess, accepted, eventually, identify};

const RECIPIENTS: usize = 600;

/// At this rate, the broadcast would take a minute.
const RATE: &str = "per_second = 10";

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook, providers: [paced], cost: 1}
---
{kind: Template, id: news, text: News}
---
{kind: Segment, id: readers, rule: has(customer.traits.reads)}
";

const BROADCAST: &str = "
kind: Journey
id: news
category: service
budget: {amount: 10000, per: calendar month}
entry: {schedule: {at: now, audience: {segment: readers}}}
steps: [{id: send, message: {channel: app, template: news}}]
";

/// A restored cluster that waits for its release.
struct LostBroadcast {
    node: NodeProcess,
    /// The customer and the send id of each request to the provider.
    received: Arc<Mutex<Vec<[String; 2]>>>,
    /// The command that previews the release.
    release: String,
    _provider: FakeHttpServer,
    _archive: tempfile::TempDir,
}

/// Loses a cluster with these documents during its broadcast.
async fn lose_broadcast(documents: &str) -> LostBroadcast {
    let received = Arc::new(Mutex::new(Vec::new()));
    let provider = FakeHttpServer::start({
        let received = Arc::clone(&received);
        move |request| {
            let body: Value = serde_json::from_slice(&request.body).unwrap();
            received
                .lock()
                .unwrap()
                .push([&body["data"]["customer_id"], &body["data"]["send_id"]].map(Value::to_string));
            FakeResponse { status: 200, ..FakeResponse::default() }
        }
    })
    .await;
    let count = || received.lock().unwrap().len();
    let directory = tempfile::tempdir().unwrap();
    let location = directory.path().display();
    let settings = format!(
        "[archive]\nlocation = '{location}'\ninterval_seconds = 1\n[delivery.providers.paced]\ntype = 'webhook'\n\
         url = '{}'\nsecret = 'whsec_{}'\n{RATE}",
        provider.origin(),
        "c2Vj".repeat(8),
    );
    let mut old = NodeProcess::start_gated(&settings).await;
    let operator = TestCaller::new(old.endpoint().to_owned());
    operator.apply(documents).await;
    let readers = (0..RECIPIENTS).map(|number| identify(&format!("c{number}"), "1", &json!({"reads": true})));
    accepted(old.connection(), readers.collect()).await;
    operator.apply(BROADCAST).await;
    eventually("the broadcast has begun", async || (count() > 0).then_some(())).await;
    operator.until_archived().await;
    let archived = count();
    eventually("more have left", async || (count() > archived + 5).then_some(())).await;
    old.kill().await;
    let release = format!("cluster release --failed-at {}", now());

    let node = NodeProcess::start_gated(&settings).await;
    TestCaller::new(node.endpoint().to_owned()).run(&format!("restore {location}")).await;
    LostBroadcast { node, received, release, _provider: provider, _archive: directory }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_continued_broadcast_reaches_everybody_with_no_more_duplicates_than_the_preview_states() {
    let mut lost = lose_broadcast(DOCUMENTS).await;
    let LostBroadcast { node, received, release, .. } = &mut lost;
    let preview = json_output(node, release).await;
    let stated = usize::try_from(preview["duplicates_max"]["news"].as_u64().unwrap()).unwrap();
    assert!(preview["messages"][0]["send"].as_u64() > Some(stated as u64), "the rate gives a bound: {preview}");
    assert_eq!(preview["continued"], json!(["news"]));
    let released = TestCaller::new(node.endpoint().to_owned()).run(&format!("{release} --yes")).await;
    assert!(released.contains("news continues") && !released.contains("charges"), "{released}");

    // The rest need not take that long.
    node.stop().await;
    let config = node.sink().with_file_name("node.toml");
    fs::write(&config, fs::read_to_string(&config).unwrap().replace(RATE, "")).unwrap();
    node.start_again().await;

    let distinct = || received.lock().unwrap().iter().cloned().collect::<BTreeSet<_>>();
    let reached = || distinct().into_iter().map(|[customer, _]| customer).collect::<BTreeSet<_>>().len();
    eventually("everybody is reached", async || (reached() == RECIPIENTS).then_some(())).await;
    assert_eq!(distinct().len(), RECIPIENTS, "a duplicate has its original id");
    let requests = received.lock().unwrap().len();
    assert!(requests - RECIPIENTS <= stated, "{requests} requests; {preview}");
    assert!(json_output(node, "cluster audit").await.to_string().contains("continued after the restore"));
    assert_counted_once(node).await;
    // The failure and the restart each leave a small portion of the budget unspent.
    let is_charged_once = async || (600.0..664.0).contains(&budget_used(node).await).then_some(());
    eventually("each message is charged once", is_charged_once).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broadcast_is_dropped_if_its_channel_forbids_duplicates() {
    let lost = lose_broadcast(&DOCUMENTS.replace("cost: 1", "cost: 1, at_most_once: true")).await;
    let LostBroadcast { node, received, release, .. } = &lost;
    let operator = TestCaller::new(node.endpoint().to_owned());
    assert!(operator.run(release).await.contains("To send them all, add --continue news"));
    assert!(operator.try_run(&format!("{release} --continue nwes --yes")).await.unwrap_err().contains("`nwes`"));
    assert_eq!(json_output(node, &format!("{release} --continue news")).await["continued"], json!(["news"]));

    let used_before = budget_used(node).await;
    let before = received.lock().unwrap().len();
    let released = json_output(node, &format!("{release} --yes")).await;
    assert_eq!(released["continued"], json!([]));
    assert!(released["messages"][0]["drop"].as_u64() > Some(RECIPIENTS as u64 / 2), "{released}");
    assert_counted_once(node).await;
    assert_eq!(received.lock().unwrap().len(), before);
    let stated = released["duplicates_max"]["news"].as_f64().unwrap();
    let charged = budget_used(node).await - used_before;
    assert!(charged > 0.0 && charged <= stated, "{charged}; {released}");
}

async fn assert_counted_once(node: &NodeProcess) {
    let has_ended = async || {
        let stats = json_output(node, "journey stats news").await;
        let row = &stats["rows"][0];
        (stats["is_partial"] == false && row["waiting"].as_u64().unwrap_or(0) == 0).then(|| row["entered"].clone())
    };
    assert_eq!(eventually("the broadcast has ended", has_ended).await, RECIPIENTS);
}

async fn budget_used(node: &NodeProcess) -> f64 {
    json_output(node, "insights").await["budgets"][0]["used"].as_f64().unwrap()
}

async fn json_output(node: &NodeProcess, command: &str) -> Value {
    TestCaller::new(node.endpoint().to_owned()).run(&format!("{command} -o json")).await.parse().unwrap()
}
