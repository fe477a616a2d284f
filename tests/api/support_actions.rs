//! Tests support actions for one customer: ending a journey, resending a message and reporting its outcome.

use baton_providers::sink::ScriptedResponse;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tonic::{Code, Status};

use crate::harness::{NodeProcess, TestSinks, accepted, apply, eventually, read_timeline, track};

const DOCUMENTS: &str = "
kind: Channel
id: app
type: webhook
---
{kind: Topic, id: sales, default: subscribed}
---
kind: Purpose
id: ads
legal_basis: consent
---
kind: Template
id: note
text: '{{ context.what }}'
---
kind: Journey
id: offer
category: marketing
purpose: ads
topic: sales
entry: {event: Sale}
steps:
  - {id: letter, message: {channel: app, template: note}}
---
kind: Journey
id: course
category: transactional
entry: {event: Enrolled, key: event.properties.what}
reentry: {max_concurrent: 9}
steps:
  - {id: lesson, message: {channel: app, template: note}}
  - {id: rest, delay: {for: 9d}}
---
kind: Journey
id: receipt
category: transactional
entry: {event: Order Completed}
steps:
  - {id: bill, message: {channel: app, template: note}}
";

/// A node with a webhook receiver.
async fn start() -> (TestSinks, NodeProcess) {
    let sinks = TestSinks::start().await;
    let node = NodeProcess::start_with(&sinks.sections("app")).await;
    apply(&node, DOCUMENTS).await;
    (sinks, node)
}

async fn send_event(node: &NodeProcess, name: &str, what: &str) {
    accepted(node.connection(), vec![track("ana", &format!("{name} {what}"), name, &json!({"what": what}))]).await;
}

/// The messages of a journey.
async fn messages(node: &NodeProcess, journey: &str) -> Vec<pb::Message> {
    let customer_id = "ana".to_owned();
    let journey = journey.to_owned();
    let request = pb::ListMessagesRequest { customer_id, journey, ..Default::default() };
    node.connection().messages().list(request).await.unwrap().into_inner().messages
}

/// The first message of a journey, once it is in that state.
async fn message(node: &NodeProcess, journey: &str, state: &str) -> pb::Message {
    eventually(&format!("a message of {journey} is {state}"), async || {
        messages(node, journey).await.into_iter().find(|message| message.state == state)
    })
    .await
}

async fn report(node: &NodeProcess, message: &pb::Message) -> Result<(), Status> {
    let request = pb::ReportOutcomeRequest {
        customer_id: "ana".to_owned(),
        message_id: message.id.clone(),
        outcome: pb::MessageOutcome::Delivered.into(),
        ..Default::default()
    };
    node.connection().messages().report_outcome(request).await.map(drop)
}

/// Returns a CLI command's JSON output, or its stderr if it fails.
async fn run_json(node: &NodeProcess, args: &[&str]) -> Result<Value, String> {
    let output = node.command(args).await;
    if output.status.success() {
        return Ok(serde_json::from_slice(&output.stdout).unwrap());
    }
    Err(String::from_utf8_lossy(&output.stderr).into_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_attempted_messages_accept_reports() {
    let (sinks, node) = start().await;
    send_event(&node, "Sale", "shoes").await;
    let dropped = message(&node, "offer", "dropped").await;
    let refused = report(&node, &dropped).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
    assert!(refused.message().contains("dropped (consent") && refused.message().contains("never sent"), "{refused:?}");
    assert_eq!(messages(&node, "offer").await, std::slice::from_ref(&dropped), "nothing has changed");
    let by_hand = run_json(&node, &["message", "report", "ana", &dropped.id, "opened"]).await.unwrap_err();
    assert!(by_hand.contains("dropped (consent"), "{by_hand}");

    // An attempt failed, and then its journey ended: the receiver may have taken it all the same.
    sinks.webhook.script([ScriptedResponse::Refuse(503, Some(3_600))]);
    send_event(&node, "Enrolled", "rust").await;
    eventually("the attempt has failed", async || {
        let entries = read_timeline(node.connection(), "ana").await.entries;
        entries.iter().any(|entry| entry.summary.starts_with("an attempt")).then_some(())
    })
    .await;
    run_json(&node, &["journey", "end", "ana", "course", "--reason", "a test"]).await.unwrap();
    let cancelled = message(&node, "course", "cancelled").await;
    report(&node, &cancelled).await.unwrap();
    assert_eq!(messages(&node, "course").await[0].state, "accepted");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_journey_ends_for_one_customer() {
    let (_sinks, mut node) = start().await;
    for what in ["rust", "raft", "mail"] {
        send_event(&node, "Enrolled", what).await;
    }
    let end = async |node: &NodeProcess, journey: &str, key: &[&str]| {
        let args = ["journey", "end", "ana", journey, "--reason", "she called", "--by", "amira"];
        let ended = run_json(node, &[&args[..], key].concat()).await?;
        Ok::<usize, String>(ended["ended"].as_array().unwrap().len())
    };
    assert_eq!(end(&node, "course", &["--key", "raft"]).await, Ok(1));
    assert_eq!(end(&node, "course", &["--key", "raft"]).await, Ok(0), "it is over");
    assert_eq!(end(&node, "receipt", &[]).await, Ok(0), "she was never in it");
    assert!(end(&node, "coruse", &[]).await.unwrap_err().contains("did you mean `course`?"));
    node.kill().await;
    node.start_again().await;
    assert_eq!(end(&node, "course", &[]).await, Ok(2));

    let timeline = read_timeline(node.connection(), "ana").await;
    let acts: Vec<&str> = timeline
        .entries
        .iter()
        .map(|entry| entry.summary.as_str())
        .filter(|output| output.starts_with("amira"))
        .collect();
    assert_eq!(
        acts,
        ["amira ended journey course with correlation key raft: she called", "amira ended journey course: she called"]
    );
    let exits = timeline.verdicts("exited");
    assert_eq!(exits.len(), 3);
    for exit in exits {
        assert!(exit.summary.contains("on_request") && exit.cause.contains("amira"), "{exit:?}");
        assert_eq!(exit.checks[0].detail, "amira: she called");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_goes_out_again_as_it_was() {
    let (sinks, mut node) = start().await;
    send_event(&node, "Order Completed", "a hat").await;
    let first = message(&node, "receipt", "accepted").await;
    send_event(&node, "Order Completed", "a coat").await;
    eventually("both are sent", async || (sinks.webhook.receipts().sends() == 2).then_some(())).await;

    let request = pb::ResendMessageRequest {
        workspace: 0,
        customer_id: "ana".to_owned(),
        message_id: first.id.clone(),
        by: "amira".to_owned(),
        reason: "it never came".to_owned(),
        request_id: "case 7".to_owned(),
    };
    let resend = async |request: &pb::ResendMessageRequest| {
        let answer = node.connection().messages().resend(request.clone()).await?.into_inner();
        Ok::<pb::Message, Status>(answer.message.unwrap())
    };
    // Twice at once, and once more after the answer got lost.
    let (one, other) = tokio::join!(resend(&request), resend(&request));
    let resent = one.unwrap();
    assert_eq!([&resent.id, &resent.resend_of], [&other.unwrap().id, &first.id]);
    assert_eq!(resend(&request).await.unwrap().id, resent.id);
    eventually("it is sent again", async || (sinks.webhook.receipts().sends() == 3).then_some(())).await;
    let text = |id: &str| {
        let body = sinks.webhook.receipts().get(id.parse().unwrap()).unwrap().body.unwrap();
        serde_json::from_slice::<Value>(&body).unwrap()["data"]["message"].clone()
    };
    assert_eq!(text(&resent.id), text(&first.id));
    assert!(text(&resent.id).to_string().contains("a hat"));

    let unknown = pb::ResendMessageRequest { message_id: "0".repeat(32), ..request.clone() };
    assert_eq!(resend(&unknown).await.unwrap_err().code(), Code::NotFound);
    send_event(&node, "Sale", "shoes").await;
    let never = message(&node, "offer", "dropped").await;
    let refused = resend(&pb::ResendMessageRequest { message_id: never.id, ..request }).await.unwrap_err();
    assert!(refused.message().contains("only accepted messages can be resent"), "{refused:?}");

    node.kill().await;
    node.start_again().await;
    let args = ["message", "resend", "ana", &resent.id, "--reason", "still nothing", "--by", "ben"];
    let third = run_json(&node, &args).await.unwrap()["message"].clone();
    assert_eq!(third["resend_of"], json!(first.id), "{third}");
    eventually("it is sent once more", async || (sinks.webhook.receipts().sends() == 4).then_some(())).await;
    assert_eq!(text(third["id"].as_str().unwrap()), text(&first.id));
    let why = run_json(&node, &["customer", "explain", "ana", "--message", &resent.id]).await.unwrap().to_string();
    assert!(why.contains("sent again by amira: it never came"), "{why}");
}
