//! A service that asks for a transactional message gets exactly one, or is told why not.

use baton_providers::file::read;
use baton_wire::pb::v1::SendMessageRequest;
use futures::future::join_all;
use serde_json::{Value, json};
use tests::caller::TestCaller;

use crate::harness::{FILE_SINK, NodeProcess, eventually};

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Channel, id: sms, type: sms}
---
{kind: Template, id: receipt, text: 'Order {{ context.order }}'}
---
{kind: Template, id: code, text: 'It’s {{ context.code }}'}
---
{kind: Template, id: offer, text: Offer}
---
kind: Journey
id: receipts
category: transactional
entry: {api: true, key: event.properties.idempotency_key}
audience: customer.id != 'banned'
steps: [{id: send, message: {channel: app, template: receipt}}]
---
kind: Journey
id: codes
category: transactional
entry: {api: true, key: event.properties.idempotency_key}
steps: [{id: send, message: {channel: sms, template: code}}]
---
{kind: Journey, id: slow, category: transactional, entry: {api: true}, reentry: {on_duplicate_key: ignore},
 steps: [{id: wait, delay: {for: 1d}}]}
";

async fn start() -> NodeProcess {
    let node = NodeProcess::start_with(FILE_SINK).await;
    caller(&node).apply(DOCUMENTS).await;
    node
}

fn caller(node: &NodeProcess) -> TestCaller {
    TestCaller::new(node.endpoint().to_owned())
}

async fn receipt(node: &NodeProcess, customer: &str, order: u64) -> Value {
    let key = order.to_string();
    let properties = json!({"order": order});
    let request =
        json!({"customer_id": customer, "template": "receipt", "idempotency_key": key, "properties": properties});
    let reply = caller(node).post("/baton.v1.MessageService/Send", &request.to_string()).await;
    assert_eq!(reply.status, 200, "{}", reply.body);
    reply.body.parse().unwrap()
}

/// Waits until the message is sent, and returns its id.
async fn delivered(node: &NodeProcess, customer: &str, order: u64) -> Value {
    let is_sent = async || Some(receipt(node, customer, order).await).filter(|it| it["state"] == "accepted");
    eventually("the receipt is sent", is_sent).await["message_id"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_key_sends_one_message_and_keeps_its_id() {
    const ORDERS: [u64; 2] = [1, 9_007_199_254_740_993];
    let mut node = start().await;
    let calls = join_all(ORDERS.repeat(3).into_iter().map(|order| receipt(&node, "ada", order))).await;
    assert_eq!(calls.iter().filter(|call| call["duplicate"] == true).count(), 4, "{calls:?}");
    for (call, order) in calls.iter().zip(ORDERS.repeat(3)) {
        assert_eq!(call["message_id"], delivered(&node, "ada", order).await);
    }
    node.kill().await;
    node.start_again().await;
    assert_eq!(calls[0]["message_id"], delivered(&node, "ada", 1).await);

    let sent: Vec<_> = read(&node.sink()).unwrap().attempts.iter().map(|it| it.json.to_string()).collect();
    assert_eq!(sent.len(), 2);
    for (call, order) in calls.iter().zip(ORDERS) {
        let line = sent.iter().find(|line| line.contains(&format!("Order {order}"))).unwrap();
        assert!(line.contains(call["message_id"].as_str().unwrap()), "{line}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_stays_valid_under_both_ids_of_a_merged_customer() {
    let node = start().await;
    let old = delivered(&node, "ada-old", 1).await;
    let _ = delivered(&node, "ada", 2).await;
    caller(&node).run("customer merge ada-old ada --reason duplicate").await;
    for customer in ["ada-old", "ada"] {
        let rerun = caller(&node).run(&format!("message send {customer} receipt --idempotency-key 1")).await;
        assert!(rerun.starts_with(&format!("duplicate: message {}", old.as_str().unwrap())), "{rerun}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_customer_gets_the_message_later() {
    let node = start().await;
    caller(&node).run("event send ada -t plan=pro").await;
    caller(&node).run("customer pause ada --reason holiday").await;
    assert_eq!(receipt(&node, "ada", 1).await["state"], "pending");
    caller(&node).run("customer resume ada").await;
    delivered(&node, "ada", 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_that_sends_nothing_says_why() {
    let node = start().await;
    let cases = [
        ("ada code", "not_sent (unreachable)"),
        ("banned receipt", "not_sent (entry_where)"),
        ("ada reciept", "did you mean `receipt`"),
        ("ada offer", "no journey allows sending `offer`"),
        ("ada receipt -p journey=slow", "`journey` is reserved"),
    ];
    for (words, expected) in cases.repeat(2) {
        let output = caller(&node).try_run(&format!("message send {words} --idempotency-key 1")).await.unwrap_err();
        assert!(output.contains(expected), "{words}: {output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_start_is_accepted_with_a_warning() {
    let node = start().await;
    let event = |id: &str| {
        json!({"customer_id": "ada", "message_id": id, "type": "EVENT_TYPE_TRACK", "name": "Journey Started",
            "properties": {"journey": "slow"}, "historical": id == "old"})
    };
    let events = ["first", "second", "old"].map(event);
    let reply = caller(&node).post("/baton.v1.EventService/Ingest", &json!({"events": events}).to_string()).await;
    let reply: Value = reply.body.parse().unwrap();
    let warning = |index: usize| reply["results"][index]["accepted"]["warnings"][0].to_string();
    assert_eq!(warning(0), "null");
    assert!(warning(1).contains("not_started") && warning(1).contains("already_live"), "{reply}");
    assert!(warning(2).contains("historical"), "{reply}");
    let health = caller(&node).try_run("cluster health").await.unwrap_or_else(|output| output);
    assert!(health.contains("did not enter `slow`"), "{health}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preview_of_an_sms_shows_its_size() {
    let node = start().await;
    caller(&node).run("event send ada -t plan=pro").await;
    let preview = async |words: &str| caller(&node).run(&format!("template preview {words} --customer ada")).await;
    assert!(preview("code").await.contains("1 part in UCS-2, because of \"’\""));
    assert!(preview("offer --channel sms").await.contains("1 part in GSM-7"));
    assert!(!preview("receipt").await.contains("GSM-7"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_client_sends_through_another_node_if_one_is_frozen() {
    let node = start().await;
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let client = TestCaller::new(format!("{},{}", frozen.local_addr().unwrap(), node.endpoint())).client();
    let request = SendMessageRequest {
        customer_id: "ada".to_owned(),
        template: "receipt".to_owned(),
        idempotency_key: "1".to_owned(),
        ..Default::default()
    };
    for sent in join_all([request.clone(), request].map(|request| client.send_message(request))).await {
        assert!(!sent.unwrap().message_id.is_empty());
    }
}
