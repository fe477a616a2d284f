//! Tests that a parked customer, whose decisions are suspended after repeated failures, blocks neither a source nor an
//! analytics batch on any node.

use baton_client::Answer;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::public_address;

use crate::harness::{IngressFixture, eventually, track};

pub(crate) use tests::console_fixture::panicking_journey as journeys;

#[tokio::test(flavor = "multi_thread")]
async fn parked_events_are_accepted_and_decided_in_order_after_the_fix() {
    let mut shop = IngressFixture::start(2, "").await;
    let client = TestCaller::new(shop.cluster.node(1).endpoint()).client();
    let events =
        |name: &str, count| (0..count).map(|n| track("ada", &format!("{name}{n}"), name, &json!({}))).collect();
    client.ingest(events("Visited", 1)).await;
    let source =
        "{kind: Source, id: shop, webhook: {}, events: [{customer: item.user, event: Seen, properties: item}]}";
    shop.operator.apply(&format!("{}---\n{source}", journeys("Asked"))).await;
    assert!(client.ingest(events("Asked", 3)).await.iter().all(|answer| matches!(answer, Answer::Rejected(_))));

    let key = [format!("authorization: Bearer {}", shop.key)];
    for node in 1..=2 {
        shop.address = public_address(shop.cluster.node(node).log());
        let body = json!({"user": "ada", "n": 2 * node}).to_string();
        assert_eq!(shop.deliver("shop", &key, body.as_bytes()).await.json()["events"], 1);
        let n = 2 * node + 1;
        let call = json!({"userId": "ada", "event": "Seen", "messageId": n.to_string(), "properties": {"n": n}});
        eventually("it is taken", async || (shop.post("/v1/track", &call).await.status == 200).then_some(())).await;
    }
    let parking = shop.operator.run("customer get ada -o json").await.parse::<Value>().unwrap();
    assert!(parking["parking"]["stored_events"].as_u64() >= Some(4), "{parking}");

    shop.operator.apply(&journeys("Never")).await;
    let seen = async || {
        let seen: Vec<_> =
            shop.events("ada").await.iter().filter_map(|event| event["properties"]["n"].as_u64()).collect();
        (seen.len() >= 4).then_some(seen)
    };
    assert_eq!(eventually("they are decided", seen).await, [2, 3, 4, 5]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_event_that_is_rejected_later_leaves_a_notice() {
    let shop = IngressFixture::start(1, "").await;
    shop.operator.apply(&journeys("Asked")).await;
    shop.operator.client().ingest(["1", "2", "3"].map(|id| track("ada", id, "Asked", &json!({}))).into()).await;
    for name in ["a", "b", "c"] {
        let call = json!({"userId": "ada", "messageId": name, "traits": {name: "x".repeat(25_000)}});
        assert_eq!(shop.post("/v1/identify", &call).await.status, 200);
    }
    shop.operator.apply(&journeys("Never")).await;
    let notice = async || shop.events("ada").await.into_iter().find(|event| event["name"] == "Event Rejected");
    let properties = &eventually("the notice", notice).await["properties"];
    assert_eq!([&properties["message_id"], &properties["reason"]], ["c", "customer_too_large"]);
}
