//! Unknown, bounced and failed messages: how they are counted and listed, and how failed ones are retried.

use baton_providers::sink::ScriptedResponse;
use serde_json::{Value, json};
use tests::curl::curl;

use crate::harness::{NodeProcess, TestSinks, accepted, apply, eventually, track};

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook, at_most_once: true}
---
{kind: Template, id: note, text: 'Your {{ context.what }}'}
---
kind: Journey
id: receipt
category: transactional
entry: {event: Order Completed}
steps: [{id: bill, message: {channel: app, template: note}}]
";

/// The exit code of a command, and all that it prints.
async fn run(node: &NodeProcess, words: &str) -> (i32, String) {
    let output = node.command(&words.split(' ').collect::<Vec<_>>()).await;
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

async fn json(node: &NodeProcess, words: &str) -> Value {
    let (code, text) = run(node, words).await;
    assert_eq!(code, 0, "{words}: {text}");
    text.parse().unwrap()
}

async fn table(node: &NodeProcess, words: &str) -> String {
    tests::caller::TestCaller::new(node.endpoint().to_owned()).run(words).await
}

/// The id of a customer's newest message in that state, once there is one.
async fn message(node: &NodeProcess, customer: &str, state: &str) -> String {
    eventually(&format!("a message to {customer} is {state}"), async || {
        let listed = json(node, &format!("message list --customer {customer} --state {state}")).await;
        listed["messages"][0]["id"].as_str().map(str::to_owned)
    })
    .await
}

async fn order(node: &NodeProcess, customer: &str, state: &str) -> String {
    accepted(node.connection(), vec![track(customer, "order", "Order Completed", &json!({"what": "hat"}))]).await;
    message(node, customer, state).await
}

async fn start(documents: &str) -> (TestSinks, NodeProcess) {
    let sinks = TestSinks::start().await;
    let node = NodeProcess::start_with(&sinks.sections("app")).await;
    apply(&node, documents).await;
    (sinks, node)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_message_is_not_counted_as_sent_until_a_report_settles_it() {
    let (sinks, mut node) = start(DOCUMENTS).await;
    let sent = order(&node, "ana", "accepted").await;
    sinks.webhook.script([ScriptedResponse::AcceptAndHangUp]);
    let unknown = order(&node, "bo", "unknown").await;
    let counts = async |node: &NodeProcess| {
        let row = json(node, "journey stats receipt --days 2").await["rows"][0].take();
        let health = json(node, "cluster health").await;
        json!([row["sent"], row["unknown"], row["opened"], health["unknown_messages"]])
    };
    assert_eq!(counts(&node).await, json!([1, 1, 0, 1]));
    assert!(table(&node, "cluster health").await.contains("unknown outcome today and yesterday: 1"));
    let cluster = curl(&[&format!("http://{}/console/cluster", node.http())], b"").await.body;
    assert!(cluster.contains("Messages with an unknown outcome"), "{cluster}");
    assert_eq!(run(&node, &format!("message retry bo {unknown}")).await.0, 3);
    assert_eq!(run(&node, "message retry --state unknown").await.0, 2);

    node.kill().await;
    node.start_again().await;
    json(&node, &format!("message report bo {unknown} clicked")).await;
    assert_eq!(counts(&node).await, json!([2, 0, 1, 0]));
    json(&node, "cluster check").await;

    json(&node, &format!("message report ana {sent} bounced")).await;
    let listed = table(&node, "message list --state bounced").await;
    assert!(listed.contains(&sent) && listed.contains("bounced") && !listed.contains(&unknown), "{listed}");
    let stats = table(&node, "journey stats receipt --days 2").await;
    let mut lines = stats.lines().skip_while(|line| !line.contains("BOUNCED"));
    let last_two = |line: &str| line.split_whitespace().rev().take(2).collect::<Vec<_>>().join(" ");
    assert_eq!([lines.next(), lines.next()].map(|line| last_two(line.unwrap())), ["COMPLAINED BOUNCED", "- 1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_messages_are_retried_once_with_the_published_template() {
    let (sinks, mut node) = start(&DOCUMENTS.replace("context.what", "customer.missing")).await;
    let first = order(&node, "ana", "render_error").await;
    order(&node, "bo", "render_error").await;
    let page = format!("http://{}/console/message?customer=ana&id={first}", node.http());
    assert!(curl(&[&page], b"").await.body.contains("action=\"/console/retry\""));
    assert_eq!(run(&node, "message retry").await.0, 2, "a filter is required");
    assert_eq!(run(&node, "message retry --customer=").await.0, 2, "an empty one is none");
    let retry = async |node: &NodeProcess, filter: &str| {
        let done = json(node, &format!("message retry {filter}")).await;
        json!([done["retried"], done["already_retried"]])
    };
    assert_eq!(retry(&node, "--since 2999-01-01T00:00:00Z").await, json!([0, 0]));

    // The template is fixed, and now the provider refuses the first retry.
    apply(&node, DOCUMENTS).await;
    sinks.webhook.script([ScriptedResponse::Refuse(410, None)]);
    json(&node, &format!("message retry ana {first}")).await;
    let refused = message(&node, "ana", "failed").await;
    let retry_command = format!("message retry ana {first}");
    let (one, other) = tokio::join!(json(&node, &retry_command), json(&node, &retry_command));
    let sent = message(&node, "ana", "accepted").await;
    assert_eq!(json!([one["message"]["id"], other["message"]["id"]]), json!([sent, sent]));
    assert_eq!(one["message"]["resend_of"], json!(refused));
    assert!(!curl(&[&page], b"").await.body.contains("action=\"/console/retry\""));
    assert_eq!(json(&node, &format!("message show ana {sent}")).await["text"], "Your hat");

    assert_eq!(retry(&node, "--journey receipt").await, json!([1, 1]));
    message(&node, "bo", "accepted").await;
    node.stop().await;
    node.start_again().await;
    assert_eq!(retry(&node, "--journey receipt").await, json!([0, 2]));
    let receipts = sinks.webhook.receipts();
    assert_eq!(receipts.attempts(), 2);
    let body = receipts.get(sent.parse().unwrap()).unwrap().body.unwrap();
    assert!(String::from_utf8_lossy(&body).contains("Your hat"));
    assert!(table(&node, "message list --state render_error").await.contains(&format!("retried as {sent}")));
    json(&node, "cluster check").await;
}
