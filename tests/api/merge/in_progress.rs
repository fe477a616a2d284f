//! While a merge is in progress, neither id sends what the merged customer would not.

use std::time::Duration;

use baton_providers::sink::ScriptedResponse;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;

use super::{VISITOR, check, sign_in, start};
use crate::erasure::{DOCUMENTS, did, subscription, with_email};
use crate::harness::{NodeProcess, TestSinks, accepted, apply, eventually, track};

/// The sign-in itself starts this journey, because it gives the account an address.
const GREETING: &str = "
{kind: Segment, id: reachable, rule: has(customer.traits.email)}
---
kind: Journey
id: greeting
category: marketing
topic: news
purpose: ads
entry: {segment: {enters: reachable}}
reentry: {policy: never}
steps: [{id: greet, message: {channel: app, template: hello}}]
";

fn consent(customer: &str) -> pb::Event {
    track(customer, "consent", "Consent Changed", &json!({"purpose": "ads", "status": "granted"}))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_the_sign_in_triggers_waits_for_the_visitors_consent_and_history() {
    let fixture = start().await;
    apply(&fixture.node, GREETING).await;
    fixture.ingest(["ada", "anonymous:a", "ben", "anonymous:c", "dana"].map(consent)).await;
    fixture
        .ingest([with_email("anonymous:a", "a@example.org"), subscription("anonymous:b", "*", "unsubscribed")])
        .await;
    fixture.ingest([sign_in("ada", "a"), sign_in("ben", "b"), sign_in("cem", "c")]).await;
    // This merge is refused, because the browser is Ada's.
    fixture.ingest([sign_in("dana", "a")]).await;
    assert_eq!(fixture.sent(), ["anonymous:a: Hello", "cem: Hello", "dana: Hello"]);
    check(&fixture).await;

    let request = pb::SimulateRequest { customer_id: "cem".to_owned(), as_decided: true, ..Default::default() };
    let call = async |node: baton_client::Node, request| node.journeys().simulate(request).await;
    let replayed = fixture.operator().client().ask(request, call).await.unwrap().decisions;
    let outcomes: Vec<_> = replayed.iter().map(|record| record.fate.as_str()).filter(|fate| !fate.is_empty()).collect();
    assert_eq!(outcomes, ["deferred", "released", "permitted", "accepted"]);
}

/// Ada has signed in while the provider gives these answers to the visitor's first message.
async fn sign_in_during(answers: &[ScriptedResponse]) -> (TestSinks, NodeProcess, TestCaller) {
    let sinks = TestSinks::start().await;
    sinks.webhook.script(answers.iter().copied());
    let node = NodeProcess::start_with(&sinks.sections("app")).await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    caller.until_settled().await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![with_email(VISITOR, "ada@example.org"), did(VISITOR, "Joined")]).await;
    let receipts = sinks.webhook.receipts();
    eventually("the provider is asked", async || (receipts.sends() + receipts.refused().len() > 0).then_some(())).await;
    accepted(node.connection(), vec![sign_in("ada", "v7")]).await;
    (sinks, node, caller)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_the_provider_keeps_refusing_does_not_delay_the_merge() {
    let (sinks, _node, caller) = sign_in_during(&[ScriptedResponse::Refuse(503, None); 100]).await;
    let is_merged = async || {
        let found: Value = caller.try_run(&format!("customer get {VISITOR} -o json")).await.ok()?.parse().unwrap();
        (found["customer_id"] == "ada").then_some(())
    };
    eventually("the merge is complete", is_merged).await;
    let attempts = || sinks.webhook.receipts().refused()[0].permits.len();
    let before = attempts();
    eventually("the same message is retried", async || (attempts() > before).then_some(())).await;
    caller.run("cluster check").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitor_who_waits_for_a_slow_provider_sends_no_offer_and_is_erased_with_the_account() {
    let (sinks, node, caller) = sign_in_during(&[ScriptedResponse::AcceptAndStall(Duration::from_mins(5)); 100]).await;
    let refers_to_ada = async || {
        let preview = caller.run(&format!("customer erase {VISITOR} --reason test --dry-run")).await;
        preview.contains("1 event,").then_some(())
    };
    eventually("the visitor knows of the merge", refers_to_ada).await;
    accepted(node.connection(), vec![did(VISITOR, "Asked")]).await;
    let messages = caller.run(&format!("message list --customer {VISITOR} -o json")).await;
    assert!(messages.contains("merging") && sinks.webhook.receipts().sends() == 1, "{messages}");

    let exported = caller.run(&format!("customer export ada {}", node.sink().with_extension("json").display())).await;
    assert!(exported.contains("anonymous:v7 is still being merged"), "{exported}");
    caller.run(&format!("customer erase {VISITOR} --reason test")).await;
    for id in ["ada", VISITOR] {
        assert!(caller.try_run(&format!("customer get {id}")).await.is_err(), "{id}");
    }
}
