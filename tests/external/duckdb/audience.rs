//! The query for who may get a topic finds exactly the customers to whom Baton then sends it.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::events::{identify, track};

use crate::harness::NodeProcess;

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: email}
---
{kind: Topic, id: news, default: subscribed}
---
{kind: Topic, id: offers, default: subscribed}
---
{kind: Purpose, id: marketing, legal_basis: consent}
---
{kind: Template, id: news, subject: News, text: '{{ unsubscribe_url }}'}
---
{kind: Journey, id: news, category: marketing, topic: news, purpose: marketing, entry: {event: Published},
 steps: [{id: send, message: {channel: app, template: news}}]}
";

const CUSTOMERS: [&str; 12] =
    ["stays", "offers", "lifted", "primary", "alias", "news", "all", "denies", "listed", "moves", "paused", "erased"];

pub(super) async fn compare(directory: &Path, sql: &str) {
    let node =
        NodeProcess::with_test_clock(2, "2026-03-02T12:00:00Z", "public.url = 'https://news.shop.example'").await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    let client = caller.client();
    let consent = |id, status| track(id, status, "Consent Changed", &json!({"purpose": "marketing", "status": status}));
    let leaves =
        |id, topic| track(id, "leaves", "Subscription Changed", &json!({"topic": topic, "status": "unsubscribed"}));
    let export = format!("export {}/export", directory.display());
    caller.apply(DOCUMENTS).await;
    for id in CUSTOMERS {
        client
            .ingest(vec![identify(id, "is", &json!({"email": format!("{id}@example.org")})), consent(id, "granted")])
            .await;
    }
    caller.run("suppression add lifted@example.org").await;
    caller.run(&export).await;

    client
        .ingest(vec![
            leaves("offers", "offers"),
            leaves("news", "news"),
            leaves("all", "*"),
            consent("denies", "denied"),
        ])
        .await;
    for command in [
        "suppression lift lifted@example.org --reason asked",
        "suppression add Listed@example.org",
        "suppression add moves@example.org",
        "event send moves -t email=moved@example.org",
        "customer merge alias primary --reason same",
        "customer pause paused --reason asked",
        "customer erase erased --reason asked",
        &export,
    ] {
        caller.run(command).await;
    }

    client.ingest(CUSTOMERS.map(|id| track(id, "published", "Published", &json!({}))).into()).await;
    caller.run("cluster advance-clock 2026-03-02T12:01:00Z").await;
    let sink = std::fs::read_to_string(node.sink()).unwrap();
    let sent: BTreeSet<_> = sink
        .lines()
        .map(|line| line.parse::<Value>().unwrap())
        .map(|sent| format!("{} {}", sent["customer_id"], sent["message"]["to"]))
        .collect();
    let found: BTreeSet<_> = super::query(directory, sql)
        .await
        .iter()
        .map(|row| format!("{} {}", row["customer_id"], row["address"]))
        .collect();
    assert_eq!(found, sent);
    assert_eq!(found.len(), 4, "{found:?}");
}
