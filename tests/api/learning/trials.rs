//! The trial of a policy compares the customers whose messages it blocks with those for whom it is waived.

use serde_json::json;

use crate::experiments::{consents, event_for_each};
use crate::harness::track;
use crate::statistics::{StatsFixture, columns};

const DOCUMENTS: &str = "
{kind: Topic, id: news, default: subscribed}
---
{kind: Purpose, id: news, legal_basis: consent}
---
kind: Policy
id: few
applies_to: all
trial: {share: 0.5, goal: {event: Bought, within: 7d, value: event.properties.total}}
checks: [{frequency_cap: {scope: global, limit: 1, window: rolling 30d}}]
---
{kind: Journey, id: first, category: marketing, topic: news, purpose: news, entry: {event: Joined}, steps: [{id: tell, message: {channel: bell, template: note}}]}
---
{kind: Journey, id: offer, category: marketing, topic: news, purpose: news, entry: {event: Looked}, steps: [{id: tell, message: {channel: bell, template: note, on_capped: drop, cost: 2}}]}
";

#[tokio::test(flavor = "multi_thread")]
async fn only_customers_whom_a_cap_concerns_take_part_and_the_lift_is_found() {
    let shop = StatsFixture::open(3, DOCUMENTS).await;
    shop.ingest(consents(0..400).into_iter().chain(event_for_each(0..400, "Joined", &json!({})))).await;
    shop.advance_to("2024-01-02T00:00:00Z").await;
    shop.ingest(event_for_each(0..300, "Looked", &json!({}))).await;
    shop.advance_to("2024-01-03T00:00:00Z").await;
    let sent = shop.json("message list --journey offer --state accepted --limit 0").await["messages"].take();
    let waived: Vec<_> = sent.as_array().unwrap().iter().map(|it| it["customer_id"].as_str().unwrap()).collect();
    // The second message annoys most of those who get it.
    let buyers: Vec<_> = (0..400).map(|number| (number, format!("c{number}"))).collect();
    let buyers = buyers
        .iter()
        .filter(|(number, id)| if waived.contains(&id.as_str()) { number % 5 == 0 } else { number % 5 != 0 });
    shop.ingest(buyers.map(|(_, id)| track(id, "bought", "Bought", &json!({"total": 10})))).await;
    let arms = async || columns(&shop.json("trial few").await["trials"][0]["arms"], &["name", "units", "finding"]);
    assert_eq!(arms().await, json!([["waived", waived.len(), null], ["enforced", 300 - waived.len(), "too_early"]]));
    shop.advance_to("2024-01-12T00:00:00Z").await;
    assert_eq!(arms().await[1][2], "better");
    let verdict = async || shop.json("trial few").await["trials"][0]["arms"][1]["verdict"].take();
    assert_eq!(columns(&json!([verdict().await]), &["finding", "cost_lift"]), json!([["better", -2]]));
    let explained = shop.caller.run(&format!("customer explain {} --journey offer -v", waived[0])).await;
    assert!(explained.contains("waived for the customer"), "{explained}");

    shop.caller.apply(&DOCUMENTS.replace("share: 0.5", "share: 0.2")).await;
    assert_eq!(arms().await[1], json!(["enforced", 300 - waived.len(), "better"]), "a new share keeps the results");
    assert_eq!(verdict().await["finding"], "better");
    shop.caller.apply(&DOCUMENTS.replace("share: 0.5", "share: 0.5, seed: again")).await;
    assert_eq!(arms().await[1], json!(["enforced", 0, "too_early"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cap_that_gains_orders_but_loses_revenue_is_worse() {
    let shop = StatsFixture::open(1, DOCUMENTS).await;
    shop.ingest(consents(0..400).into_iter().chain(event_for_each(0..400, "Joined", &json!({})))).await;
    shop.advance_to("2024-01-02T00:00:00Z").await;
    shop.ingest(event_for_each(0..400, "Looked", &json!({}))).await;
    shop.advance_to("2024-01-03T00:00:00Z").await;
    let sent = shop.json("message list --journey offer --state accepted --limit 0").await["messages"].take();
    // With the offer, two in five buy for 100. Without it, four in five buy for 10.
    let order = |number: u64| {
        let id = format!("c{number}");
        let is_waived = sent.as_array().unwrap().iter().any(|message| message["customer_id"] == id);
        let (buyers, total) = if is_waived { (2, 100) } else { (4, 10) };
        (number % 5 < buyers).then(|| track(&id, "bought", "Bought", &json!({"total": total})))
    };
    shop.ingest((0..400).filter_map(order)).await;
    shop.advance_to("2024-01-12T00:00:00Z").await;
    let enforced = shop.json("trial few").await["trials"][0]["arms"][1].take();
    assert_eq!([&enforced["verdict"]["finding"], &enforced["finding"]], ["worse", "worse"], "{enforced}");
    assert!(enforced["verdict"]["lift"].as_f64() > Some(0.0), "{enforced}");
}
