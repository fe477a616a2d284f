//! Tests that a message whose template needs a missing trait fails with a reason, and is not retried.

use baton_providers::file::read;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use crate::harness::{NodeProcess, accepted, apply, eventually, identify, read_timeline, track};

const DOCUMENTS: &str = "
kind: Channel
id: app
type: webhook
---
kind: Template
id: hello
text: Hello {{ customer.nickname }}
---
kind: Journey
id: greeting
category: transactional
entry: {event: Signed Up}
steps:
  - {id: hello, message: {channel: app, template: hello}}
  - {id: done, exit: completed}
";

/// The only message of a customer, once it has ended.
async fn ended(node: &NodeProcess, customer: &str) -> pb::Message {
    let request = pb::ListMessagesRequest { customer_id: customer.to_owned(), ..Default::default() };
    eventually("the message has ended", async || {
        let listed = node.connection().messages().list(request.clone()).await.unwrap().into_inner();
        let [message] = &listed.messages[..] else { return None };
        (!["released", "attempting"].contains(&message.state.as_str())).then(|| message.clone())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn render_error_fails_the_message_with_a_visible_reason() {
    let node = NodeProcess::start().await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![track("ana", "m-1", "Signed Up", &json!({}))]).await;
    let message = ended(&node, "ana").await;
    assert_eq!((message.state.as_str(), message.reason.as_str()), ("render_error", "render"), "{message:?}");
    assert!(message.detail.contains("`customer.nickname` has no value for customer `ana`"), "{message:?}");

    // The failed message is not retried while another customer's is delivered.
    let ben = vec![identify("ben", "m-1", &json!({"nickname": "Ben"})), track("ben", "m-2", "Signed Up", &json!({}))];
    accepted(node.connection(), ben).await;
    assert_eq!(ended(&node, "ben").await.state, "accepted");
    let timeline = read_timeline(node.connection(), "ana").await;
    assert_eq!((timeline.send_outcomes("permitted").len(), timeline.verdicts("exited").len()), (1, 1));
    let failed = timeline.send_outcomes("render_error");
    assert_eq!(failed.len(), 1);
    assert!(failed[0].summary.contains("customer.nickname"), "{:?}", failed[0]);
    assert_eq!(read(&node.sink()).unwrap().attempts.len(), 1, "only Ben's went out");
}
