//! Tests delivery from one node to a webhook receiver and an SMTP sink, including their failures.

use std::time::Duration;

use baton_model::ids::SendId;
use baton_providers::sink::ScriptedResponse;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;
use serde_json::{Value, json};

use crate::harness::{NodeProcess, TestSinks, accepted, apply, eventually, identify, read_timeline, track};

/// A message on each of two channels, told apart by the event.
const DOCUMENTS: &str = "
kind: Channel
id: app
type: webhook
---
kind: Channel
id: email
type: email
---
kind: Template
id: note
subject: A note for {{ vars.name }}
text: Dear {{ vars.name }}
vars: {name: {}}
---
kind: Journey
id: by-app
category: transactional
entry: {event: App Asked}
steps:
  - {id: note, message: {channel: app, template: note, vars: {name: customer.traits.first_name}}}
---
kind: Journey
id: by-mail
category: transactional
entry: {event: Mail Asked}
steps:
  - {id: note, message: {channel: email, template: note, vars: {name: customer.traits.first_name}}}
";

/// A node and the sinks that it delivers to.
struct Fixture {
    node: NodeProcess,
    sinks: TestSinks,
}

impl Fixture {
    async fn start() -> Self {
        Self::start_with("").await
    }

    /// With more settings of the section `delivery`.
    async fn start_with(delivery: &str) -> Self {
        let sinks = TestSinks::start().await;
        let node = NodeProcess::start_with(&format!("[delivery]\n{delivery}\n{}", sinks.sections("app"))).await;
        apply(&node, DOCUMENTS).await;
        let traits = json!({"email": "ana@shop.example", "first_name": "Ana"});
        accepted(node.connection(), vec![identify("ana", "traits", &traits)]).await;
        Self { node, sinks }
    }

    async fn send_event(&self, event: &str) {
        accepted(self.node.connection(), vec![track("ana", event, event, &json!({}))]).await;
    }

    /// The only message of the customer on a channel, once its attempts have ended; it must be in that state.
    async fn message(&self, channel: &str, state: &str) -> pb::Message {
        let request = pb::ListMessagesRequest {
            customer_id: "ana".to_owned(),
            channel: channel.to_owned(),
            ..Default::default()
        };
        let message = eventually(&format!("the message by {channel} is {state}"), async || {
            let listed = self.node.connection().messages().list(request.clone()).await.unwrap().into_inner();
            let [message] = &listed.messages[..] else { return None };
            let is_final = !["released", "attempting"].contains(&message.state.as_str());
            is_final.then(|| message.clone())
        })
        .await;
        assert_eq!(message.state, state, "{message:?}");
        message
    }
}

fn send_id(message: &pb::Message) -> SendId {
    message.id.parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn webhook_and_email_arrive_once_each() {
    let fixture = Fixture::start().await;
    fixture.send_event("App Asked").await;
    fixture.send_event("Mail Asked").await;

    let message = fixture.message("app", "accepted").await;
    let receipt = fixture.sinks.webhook.receipts().get(send_id(&message)).unwrap();
    let body: Value = serde_json::from_slice(&receipt.body.unwrap()).unwrap();
    assert_eq!((receipt.attempts, &body["data"]["send_id"]), (1, &json!(message.id)));
    assert_eq!(body["data"]["message"]["title"], "A note for Ana");
    assert_eq!((fixture.sinks.webhook.receipts().attempts(), fixture.sinks.webhook.receipts().rejected()), (1, 0));

    let message = fixture.message("email", "accepted").await;
    let receipt = fixture.sinks.email.receipts().get(send_id(&message)).unwrap();
    let mail = String::from_utf8(receipt.body.unwrap().to_vec()).unwrap();
    for line in ["From: shop@shop.example", "To: ana@shop.example", "Subject: A note for Ana", "Dear Ana"] {
        assert!(mail.lines().any(|other| other.trim_end() == line), "{line} is missing in\n{mail}");
    }
    assert_eq!((fixture.sinks.email.receipts().attempts(), fixture.sinks.email.receipts().rejected()), (1, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_provider_is_retried_with_backoff() {
    let fixture = Fixture::start().await;
    fixture.sinks.webhook.script([ScriptedResponse::Refuse(500, None), ScriptedResponse::Refuse(500, None)]);
    fixture.send_event("App Asked").await;
    let message = fixture.message("app", "accepted").await;
    let receipts = fixture.sinks.webhook.receipts();
    assert_eq!(receipts.send_ids(), [send_id(&message)]);
    assert_eq!((receipts.attempts(), receipts.get(send_id(&message)).unwrap().newest.1), (1, 3), "the third was taken");

    let timeline = read_timeline(fixture.node.connection(), "ana").await;
    let permitted = timeline.send_outcomes("permitted");
    assert!(permitted.iter().all(|record| record.send == message.id));
    let at: Vec<_> = permitted.iter().map(|record| instant::from_pb(record.at.unwrap()).unwrap()).collect();
    let [first, second, third] = at[..] else { panic!("{} permits instead of 3", at.len()) };
    let wait = second.duration_since(first);
    let next_wait = third.duration_since(second);
    assert!(wait >= SignedDuration::from_millis(700), "{wait:?} before the second attempt");
    assert!(next_wait >= SignedDuration::from_millis(1_400), "{next_wait:?} before the third attempt");
    assert_eq!(timeline.send_outcomes("accepted").len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn permanently_rejected_message_is_not_retried() {
    let fixture = Fixture::start().await;
    fixture.sinks.webhook.script([ScriptedResponse::Refuse(410, None)]);
    fixture.send_event("App Asked").await;
    let message = fixture.message("app", "failed").await;
    assert_eq!(message.reason, "provider", "{message:?}");
    assert!(message.detail.contains("410"), "{message:?}");
    let timeline = read_timeline(fixture.node.connection(), "ana").await;
    assert_eq!((timeline.send_outcomes("permitted").len(), timeline.send_outcomes("failed").len()), (1, 1));
    let exits = timeline.verdicts("exited");
    assert_eq!(exits.len(), 1, "the enrolment went on");
    // A second message shows that delivery still works, and that the first does not arrive late.
    fixture.send_event("Mail Asked").await;
    fixture.message("email", "accepted").await;
    assert_eq!(fixture.sinks.webhook.receipts().attempts(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_whose_retries_are_exhausted_waits_for_a_person() {
    let fixture = Fixture::start_with("attempts_max = 2").await;
    fixture.sinks.webhook.script([ScriptedResponse::Refuse(500, None), ScriptedResponse::Refuse(500, None)]);
    fixture.send_event("App Asked").await;
    let message = fixture.message("app", "dead").await;
    let retry = pb::RetryMessageRequest {
        reason: String::new(),
        workspace: 0,
        customer_id: "ana".to_owned(),
        message_id: message.id.clone(),
        by: "ada".to_owned(),
    };
    let mut messages = fixture.node.connection().messages();
    messages.retry(retry.clone()).await.unwrap();
    eventually("the receiver has it", async || (fixture.sinks.webhook.receipts().sends() == 1).then_some(())).await;
    assert_eq!(fixture.message("app", "accepted").await.id, message.id, "under the same id");
    let refused = messages.retry(retry).await.unwrap_err();
    assert_eq!(
        refused.message(),
        "message_id: the message is in state accepted; only a failed, render_error or dead message can be retried"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broadcasts_report_counts_a_dead_letter_as_not_sent() {
    let fixture = Fixture::start_with("attempts_max = 1").await;
    fixture.sinks.webhook.script([ScriptedResponse::Refuse(500, None)]);
    let broadcast = "{kind: Journey, id: notice, category: service, entry: {schedule: {at: now}}, \
                     steps: [{id: note, message: {channel: app, template: note, vars: {name: {value: you}}}}]}";
    apply(&fixture.node, broadcast).await;
    fixture.message("app", "dead").await;
    let url = format!("http://{}/console/journey?id=notice", fixture.node.http());
    let page = eventually("the report has the dead letter", async || {
        Some(tests::curl::curl(&[&url], b"").await.body).filter(|page| page.contains("Every attempt failed"))
    })
    .await;
    for text in ["Not sent to 1 person", "of 1 customer", "0 sent, 0 waiting, 1 not sent."] {
        assert!(page.contains(text), "`{text}` is not in: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn graceful_shutdown_awaits_the_provider_and_resends_nothing() {
    let mut fixture = Fixture::start().await;
    let slow = ScriptedResponse::AcceptAndStall(Duration::from_secs(1));
    fixture.sinks.webhook.script([slow, slow]);
    accepted(fixture.node.connection(), vec![track("ana", "m1", "App Asked", &json!({}))]).await;
    let receipts = fixture.sinks.webhook.receipts();
    eventually("the receiver has the message", async || (receipts.attempts() == 1).then_some(())).await;
    fixture.node.stop().await;
    fixture.node.start_again().await;
    accepted(fixture.node.connection(), vec![track("ana", "m2", "App Asked", &json!({}))]).await;
    eventually("the next message comes", async || (receipts.sends() == 2).then_some(())).await;
    assert_eq!(receipts.attempts(), 2, "neither came twice");
}
