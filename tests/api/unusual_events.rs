//! Tests that unusual events are either interpreted as intended or reported: long numbers, spaces around ids, and near
//! misses of special event names.

use baton_providers::file::read;
use baton_wire::pb::google::{self, Kind, Struct};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use serde_json::{Value, json};

use crate::harness::{NodeProcess, apply, eventually, get, ingest, track};

/// Two ids that are equal when converted to `f64`.
const CARTS: [&str; 2] = ["820982911946154508", "820982911946154509"];

const CART_DOCUMENTS: &str = "
kind: Channel
id: app
type: webhook
---
kind: Template
id: cart
text: 'Cart {{ vars.id }}'
vars: {id: {}}
---
kind: Journey
id: cart
category: transactional
entry: {event: Cart Updated, key: event.properties.id}
reentry: {max_concurrent: 5}
steps:
  - {id: known, branch: {cases: [{when: customer.traits.best_cart == 820982911946154509, then: tell}], else: out}}
  - {id: tell, message: {channel: app, template: cart, vars: {id: context.id}}}
  - {id: out, exit: completed}
";

async fn printed(node: &NodeProcess, args: &[&str]) -> Value {
    let output = node.command(args).await;
    assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn long_numbers_keep_their_digits_everywhere() {
    let node = NodeProcess::start().await;
    apply(&node, CART_DOCUMENTS).await;
    printed(&node, &["event", "send", "ana", "-t", "best_cart=820982911946154509"]).await;
    for cart in CARTS {
        printed(&node, &["event", "send", "ana", "Cart Updated", "-p", &format!("id={cart}")]).await;
    }
    let texts = eventually("both carts are told of", async || {
        let attempts = read(&node.sink()).ok()?.attempts;
        (attempts.len() == 2).then(|| attempts.iter().map(|attempt| attempt.json.to_string()).collect::<Vec<_>>())
    })
    .await;
    assert!(CARTS.iter().zip(&texts).all(|(cart, text)| text.contains(cart)), "{texts:?}");

    let customer = printed(&node, &["customer", "get", "ana"]).await;
    assert_eq!(customer["traits"]["best_cart"].to_string(), CARTS[1]);
    let timeline = printed(&node, &["customer", "timeline", "ana"]).await.to_string();
    assert!(CARTS.iter().all(|cart| timeline.contains(&format!("\"id\":{cart}"))), "{timeline}");
}

#[tokio::test(flavor = "multi_thread")]
async fn imprecise_number_is_rejected_without_affecting_its_batch() {
    let node = NodeProcess::start().await;
    let number = Kind::NumberValue(8.209_829_119_461_545e17);
    let id = Struct { fields: [("id".to_owned(), google::Value { kind: Some(number) })].into() };
    let lost = pb::Event { properties: Some(id), ..track("ana", "lost", "Seen", &json!({})) };
    let exact = pb::Event {
        properties: None,
        properties_json: format!("{{\"id\":{}}}", CARTS[0]),
        ..track("ana", "exact", "Seen", &json!({}))
    };
    match &ingest(node.connection(), vec![lost, exact]).await.unwrap()[..] {
        [EventResult::Rejected(rejected), EventResult::Accepted(_)] => {
            assert_eq!(rejected.field, "properties.id", "{rejected:?}");
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_with_spaces_around_them_are_one_customer() {
    let node = NodeProcess::start().await;
    for id in ["ana", " ana", "ana\u{a0}\t"] {
        printed(&node, &["event", "send", id, "Seen "]).await;
    }
    let timeline = printed(&node, &["customer", "timeline", "ana"]).await;
    let events = timeline["entries"].as_array().unwrap().iter().filter(|entry| entry["event"]["name"] == "Seen");
    assert_eq!(events.count(), 3, "{timeline}");
    let blank = node.command(&["event", "send", " \u{a0} ", "Seen"]).await;
    assert!(!blank.status.success(), "a blank customer id is rejected");
}

#[tokio::test(flavor = "multi_thread")]
async fn suspicious_event_warns_its_sender_and_operators() {
    let node = NodeProcess::start().await;
    apply(&node, "{kind: Topic, id: news, default: subscribed}").await;
    let closed = track("ana", "1", "Ticket Closed", &json!({"ticket_id": 5}));
    let topic = track("ana", "2", "Subscription Changed", &json!({"topic": "nwes", "status": "unsubscribed"}));
    let fine = track("ana", "3", "Order Completed", &json!({}));
    let answers = ingest(node.connection(), vec![closed.clone(), topic, fine, closed]).await.unwrap();
    let reported: Vec<Vec<&str>> = answers
        .iter()
        .map(|answer| match answer {
            EventResult::Accepted(accepted) => {
                accepted.warnings.iter().map(|warning| warning.reason.as_str()).collect()
            }
            EventResult::Duplicate(_) => vec!["duplicate"],
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(reported, [vec!["near_special_event"], vec!["not_published"], vec![], vec!["duplicate"]]);

    let health = printed(&node, &["cluster", "health"]).await;
    let listed = health["event_warnings"].to_string();
    assert!(listed.contains("Ticket Resolved") && listed.contains("did you mean `news`"), "{health}");
    let metrics = get(node.http(), "/metrics").await.unwrap().body;
    assert!(metrics.contains("baton_event_warnings_total{reason=\"not_published\"} 1"), "{metrics}");
}
