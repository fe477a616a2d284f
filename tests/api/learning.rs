//! Splits learn their weights, guardrails stop variants, and fits take effect only as their model says.

mod classifiers;
mod engagement;
mod recommenders;
mod scores;
mod trials;

use std::ops::Range;

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use crate::experiments::event_for_each;
use crate::harness::{eventually, identify, track};
use crate::statistics::{StatsFixture, columns};

/// The message of the variant `voucher` costs 6.
const OFFER: &str = "
{kind: Segment, id: vip, rule: customer.traits.vip == true}
---
kind: Journey
id: offer
owner: sales
category: service
entry: {event: Looked}
goal: {event: Bought, within: 2d, value: event.properties.total, outcome: value}
steps:
  - {id: think, delay: {for: 1h}}
  - id: which
    split:
      experiment: offer
      learn: {every: 7d, by: [vip], approve: automatic}
      guardrails: {unsubscribed: 0.01}
      variants: [{id: nothing, weight: 0.5, then: done}, {id: voucher, weight: 0.5, then: tell}]
  - {id: tell, message: {channel: bell, template: note, cost: 6}}
  - {id: done, exit: done}
";

/// Every other customer is a VIP.
async fn enter(shop: &StatsFixture, customers: Range<u64>) {
    let traits = |number: u64| identify(&format!("c{number}"), "is", &json!({"vip": number.is_multiple_of(2)}));
    shop.ingest(customers.clone().map(traits).chain(event_for_each(customers, "Looked", &json!({})))).await;
}

/// A third of the customers buy for 10. With a voucher, all of them do, but only a VIP spends enough to pay for it.
async fn shop_with_results(nodes: usize, documents: &str) -> StatsFixture {
    let shop = StatsFixture::open(nodes, documents).await;
    enter(&shop, 0..500).await;
    shop.advance_to("2024-01-02T00:00:00Z").await;
    let with_voucher: Vec<_> = shop.messages().await.into_iter().map(|message| message.customer_id).collect();
    let order = |number: u64| {
        let id = format!("c{number}");
        let total = match (with_voucher.contains(&id), number % 2) {
            (true, 0) => 30,
            (true, _) => 7,
            (false, _) => number.is_multiple_of(3).then_some(10)?,
        };
        Some(track(&id, "bought", "Bought", &json!({"total": total})))
    };
    shop.ingest((0..500).filter_map(order)).await;
    shop
}

async fn weights(shop: &StatsFixture) -> Value {
    let model = shop.json("model show offer/offer").await;
    let percent = |weight: &Value| format!("{:.0}", 100.0 * weight["weight"].as_f64().unwrap());
    model["weights"].as_array().unwrap().iter().map(percent).collect::<Vec<_>>().join(" ").into()
}

async fn replay(shop: &StatsFixture, customer: &str) -> Vec<pb::DecisionRecord> {
    let request = pb::SimulateRequest { customer_id: customer.to_owned(), as_decided: true, ..Default::default() };
    let call = async |node: baton_client::Node, request| node.journeys().simulate(request).await;
    shop.caller.client().ask(request, call).await.unwrap().decisions
}

async fn a_split_learns_by_segment_after_costs(nodes: usize) {
    let shop = shop_with_results(nodes, OFFER).await;
    let early = shop.json("model fit offer/offer").await;
    assert_eq!((&early["result"], weights(&shop).await), (&json!("too_little_data"), json!("50 50 50 50")), "{early}");
    assert!(early["detail"].as_str().unwrap().contains("nothing has 0"), "no window has ended: {early}");

    shop.advance_to("2024-01-06T00:00:00Z").await;
    let before = replay(&shop, "c1").await;
    assert_eq!(shop.json("model fit offer/offer").await["result"], "published");
    assert_eq!(weights(&shop).await, "5 95 95 5");
    assert!(shop.caller.run("cluster audit").await.contains("standing approval"));
    assert!(!shop.caller.run("get fit offer/offer").await.contains("c1"));

    enter(&shop, 500..900).await;
    shop.advance_to("2024-01-07T00:00:00Z").await;
    let later = |message: &pb::Message| message.customer_id[1..].parse::<u64>().ok().filter(|number| *number >= 500);
    let (vips, others): (Vec<_>, Vec<_>) = shop.messages().await.iter().filter_map(later).partition(|it| it % 2 == 0);
    assert!(vips.len() > 180 && (1..20).contains(&others.len()), "{} and {}", vips.len(), others.len());
    let explained = shop.caller.run("customer explain c500 --journey offer -v").await;
    // The scheduled fit is due too, and may have come before or after the one above.
    let is_from =
        |fit| explained.contains(&format!("nothing 5.0%, voucher 95.0%, from fit {fit}, for the segment vip"));
    assert!(is_from(1) || is_from(2), "{explained}");

    shop.ingest(event_for_each(500..900, "Bought", &json!({"total": 10}))).await;
    shop.advance_to("2024-01-11T00:00:00Z").await;
    let under_first_fit = replay(&shop, "c500").await;
    shop.caller.run("model fit offer/offer").await;
    assert_eq!((replay(&shop, "c1").await, replay(&shop, "c500").await), (before, under_first_fit));
    let quality = shop.json("model show offer/offer").await["fits"][0]["quality"].take();
    assert_eq!(columns(&quality, &["cases"]), json!([[400]]), "only those who had learned weights");
    let experiment = shop.stats("offer").await["experiments"][0].take();
    let units: u64 = experiment["arms"].as_array().unwrap().iter().map(|arm| arm["units"].as_u64().unwrap()).sum();
    assert_eq!((units, &experiment["arms"][1]["finding"]), (900, &json!("better")), "{experiment}");
}

#[tokio::test(flavor = "multi_thread")]
async fn split_learns_by_segment_and_replays_identically_on_one_node() {
    a_split_learns_by_segment_after_costs(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn split_learns_by_segment_and_replays_identically_on_three_nodes() {
    a_split_learns_by_segment_after_costs(3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fit_is_proposed_when_due_and_survives_files_until_an_earlier_one_is_restored() {
    let manual = OFFER.replace("every: 7d, by: [vip], approve: automatic", "by: [vip]");
    let shop = shop_with_results(1, &manual).await;
    shop.advance_to("2024-01-06T00:00:00Z").await;
    let proposed = async || shop.json("model show offer/offer").await["proposal"].as_u64().filter(|number| *number > 0);
    let first = eventually("the daily fit is proposed", proposed).await;
    assert!(shop.caller.run(&format!("proposal show {first}")).await.contains("vip: nothing from 50% to 5%"));
    assert_eq!(weights(&shop).await, "50 50 50 50");
    shop.caller.run(&format!("proposal approve {first}")).await;
    assert_eq!(weights(&shop).await, "5 95 95 5");

    shop.caller.apply(&manual.replace("learn: {", "learn: {floor: 0.2, ")).await;
    let replaced = shop.json("model fit offer/offer").await;
    let second = shop.json("model fit offer/offer").await;
    assert_eq!(replaced["proposal"], second["proposal"], "the same fit is not proposed twice");
    shop.caller.run(&format!("proposal approve {}", second["proposal"])).await;
    assert_eq!(weights(&shop).await, "20 80 80 20");

    let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
    let stale = "{kind: Fit, id: offer/offer, number: 1, based_on: 1, observations: 0}";
    let content = "{kind: Channel, id: bell, type: inbox}\n---\n{kind: Template, id: note, text: A note}";
    for (text, warning) in
        [(format!("{content}\n---{manual}"), ""), (format!("{content}\n---{manual}---\n{stale}"), "is ignored")]
    {
        std::fs::write(&file, text).unwrap();
        let applied = shop.json(&format!("apply -f {} --prune", file.path().display())).await;
        assert!(applied["warnings"].to_string().contains(warning), "{applied}");
        assert_eq!(weights(&shop).await, "20 80 80 20");
    }
    assert_eq!(shop.json("model restore offer/offer 1").await["number"], 3);
    assert_eq!(weights(&shop).await, "5 95 95 5");
    let refusal = shop.caller.try_run("model fit offer/ofer").await.unwrap_err();
    assert!(refusal.contains("`offer/offer`"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn guardrail_stops_a_variant_for_enrolled_customers_until_it_is_changed() {
    let unguarded = OFFER.replace("      learn: {every: 7d, by: [vip], approve: automatic}\n", "");
    let shop = StatsFixture::open(
        1,
        &unguarded.replace("      guardrails: {unsubscribed: 0.01}\n", "").replace("for: 1h", "for: 3d"),
    )
    .await;
    enter(&shop, 0..50).await;
    shop.caller.apply(&unguarded).await;
    enter(&shop, 50..150).await;
    shop.advance_to("2024-01-02T00:00:00Z").await;
    let sent = shop.messages().await;
    for message in &sent[..10] {
        shop.caller.run(&format!("message report {} {} unsubscribed", message.customer_id, message.id)).await;
    }
    shop.advance_to("2024-01-02T01:00:00Z").await;
    eventually("the variant is stopped", async || (weights(&shop).await == "100 0").then_some(())).await;
    let note = shop.caller.run("proposal show 1").await;
    assert!(note.contains("has stopped voucher in offer") && note.contains("For sales: 10 of "), "{note}");

    enter(&shop, 150..200).await;
    shop.ingest(event_for_each(50..150, "Looked", &json!({"again": true}))).await;
    shop.advance_to("2024-01-06T00:00:00Z").await;
    assert_eq!(shop.messages().await.len(), sent.len());
    shop.caller.apply(&unguarded.replace("0.01", "0.5")).await;
    assert_eq!(
        (shop.json("model fit offer/offer").await["result"].take(), weights(&shop).await),
        (json!("not_learning"), json!("50 50"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guardrail_gives_no_customers_to_a_retired_variant() {
    let variants = "{id: retired, weight: 0, then: done}, {id: letter, weight: 0.5, then: tell}";
    let documents = OFFER.replace("      learn: {every: 7d, by: [vip], approve: automatic}\n", "");
    let shop = StatsFixture::open(1, &documents.replace("{id: nothing, weight: 0.5, then: done}", variants)).await;
    enter(&shop, 0..60).await;
    shop.advance_to("2024-01-02T00:00:00Z").await;
    for message in shop.messages().await {
        shop.caller.run(&format!("message report {} {} unsubscribed", message.customer_id, message.id)).await;
    }
    shop.advance_to("2024-01-02T01:00:00Z").await;
    let stopped = async || Some(weights(&shop).await).filter(|weights| weights != "0 50 50");
    let after = eventually("a variant is stopped", stopped).await;
    assert!(after == "0 100 0" || after == "0 0 100", "{after}");
    let deleted = shop.json("delete fit offer/offer").await;
    assert!(deleted["warnings"].to_string().contains("a guardrail has stopped"), "{deleted}");
    assert_eq!(weights(&shop).await, after);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_split_learns_nothing_from_orders_without_a_value() {
    let shop = shop_with_results(1, &OFFER.replace("properties.total", "properties.revenue")).await;
    shop.advance_to("2024-01-06T00:00:00Z").await;
    let fit = shop.json("model fit offer/offer").await;
    assert!(fit["detail"].as_str().unwrap().contains("have no value"), "{fit}");
    assert_eq!(weights(&shop).await, "50 50 50 50");
}
