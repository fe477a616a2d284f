//! Tests that a sent message's content can be shown later, even after the profile and the template have changed.

use std::process::Output;

use baton_providers::file::read;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::harness::{FILE_SINK, NodeProcess, TestSinks, accepted, apply, eventually, identify, track};

const CHANNELS: &str = "
kind: Channel
id: email
type: email
---
kind: Channel
id: app
type: webhook
";

/// Returns an email journey and an app journey, each with its own entry event.
fn documents(greeting: &str) -> String {
    let template = |id: &str, rest: &str| {
        format!("---\nkind: Template\nid: {id}\nsubject: '{greeting} {{{{ customer.name }}}}'\n{rest}")
    };
    let journey = |id: &str, channel: &str| {
        format!(
            "---\nkind: Journey\nid: {id}\ncategory: transactional\nentry: {{event: {id}}}\nsteps:\n  - {{id: {id}, message: {{channel: {channel}, template: {id}}}}}\n"
        )
    };
    let letter = "text: 'You bought {{ event.properties.item }}'\n\
        html: '<p>You bought <b>{{ event.properties.item }}</b></p>'\n";
    let note = "text: 'You bought {{ event.properties.item }}'\n\
        held: {name: bought, language: en, parameters: ['{{ customer.name }}']}\n";
    [
        CHANNELS.to_owned(),
        template("letter", letter),
        template("note", note),
        journey("letter", "email"),
        journey("note", "app"),
    ]
    .concat()
}

async fn set_name(node: &NodeProcess, id: &str, name: &str) {
    let traits = json!({"name": name, "email": "ada@example.org"});
    accepted(node.connection(), vec![identify("ada", id, &traits)]).await;
}

async fn buys(node: &NodeProcess, event: &str, item: &str) {
    accepted(node.connection(), vec![track("ada", event, event, &json!({"item": item}))]).await;
}

/// The id of the only message of that journey, once it is in that state.
async fn message(node: &NodeProcess, journey: &str, state: &str) -> String {
    let request = pb::ListMessagesRequest {
        customer_id: "ada".to_owned(),
        journey: journey.to_owned(),
        state: state.to_owned(),
        ..Default::default()
    };
    eventually(&format!("the {journey} is {state}"), async || {
        let listed = node.connection().messages().list(request.clone()).await.unwrap().into_inner();
        listed.messages.first().map(|message| message.id.clone())
    })
    .await
}

async fn show(node: &NodeProcess, message: &str) -> Value {
    let shown = node.command(&["message", "show", "ada", message]).await;
    assert!(shown.status.success(), "{}", error(&shown));
    serde_json::from_slice(&shown.stdout).unwrap()
}

fn error(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_shown_as_it_was_sent() {
    let sinks = TestSinks::start().await;
    let node = NodeProcess::start_with(&sinks.sections("app")).await;
    apply(&node, &documents("Dear")).await;
    set_name(&node, "1", "Ada").await;
    buys(&node, "letter", "tea").await;
    buys(&node, "note", "tea").await;
    let letter = message(&node, "letter", "accepted").await;
    let note = message(&node, "note", "accepted").await;

    // Change both the profile and the template.
    set_name(&node, "2", "Eve").await;
    apply(&node, &documents("Goodbye")).await;
    let shown = show(&node, &letter).await;
    for (field, expected) in [
        ("from", "shop@shop.example"),
        ("to", "ada@example.org"),
        ("subject", "Dear Ada"),
        ("text", "You bought tea"),
        ("html", "<p>You bought <b>tea</b></p>"),
    ] {
        assert_eq!(shown[field], expected, "{shown}");
    }
    assert!(shown["attempt_time"].is_string(), "{shown}");
    let receipt = sinks.email.receipts().get(letter.parse().unwrap()).unwrap();
    let mail = String::from_utf8(receipt.body.unwrap().to_vec()).unwrap();
    for field in ["subject", "text", "html"] {
        assert!(mail.contains(shown[field].as_str().unwrap()), "{field} of {shown} is not in\n{mail}");
    }
    let shown = show(&node, &note).await;
    assert_eq!((&shown["subject"], &shown["text"]), (&json!("Dear Ada"), &json!("You bought tea")));
    assert_eq!(shown["held"], json!({"name": "bought", "language": "en", "parameters": ["Ada"]}));

    for (customer, id, expected) in [
        ("ada", "00000000000000000000000000000009", "does not exist"),
        ("ada", "9", "message_id"),
        ("eve", &letter, "customer `eve` does not exist"),
    ] {
        let refused = node.command(&["message", "show", customer, id]).await;
        assert!(!refused.status.success() && error(&refused).contains(expected), "{}", error(&refused));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_waits_is_shown_as_it_would_go_out() {
    let node = NodeProcess::start().await;
    apply(&node, &documents("Dear")).await;
    set_name(&node, "1", "Ada").await;
    let held = node.command(&["cluster", "kill-switch", "--channel", "app", "--reason", "a test", "--by", "ada"]).await;
    assert!(held.status.success(), "{}", error(&held));
    buys(&node, "note", "tea").await;
    let waiting = message(&node, "note", "").await;
    set_name(&node, "2", "Eve").await;
    let shown = show(&node, &waiting).await;
    assert_eq!((&shown["subject"], &shown["attempt_time"]), (&json!("Dear Eve"), &Value::Null), "{shown}");
    assert_eq!(read(&node.sink()).map_or(0, |sink| sink.attempts.len()), 0, "nothing was sent");
}

#[tokio::test(flavor = "multi_thread")]
async fn message_is_not_shown_once_its_inputs_have_expired() {
    let clock = "\n[clock]\ntest_start = \"2024-01-01T09:00:00Z\"\n";
    let node = NodeProcess::start_with(&format!("{FILE_SINK}{clock}")).await;
    for days in [["--dedup-days", "1"], ["--history-days", "2"]] {
        let set = node.command(&["cluster", "settings", days[0], days[1], "--by", "ada"]).await;
        assert!(set.status.success(), "{}", error(&set));
    }
    apply(&node, &documents("Dear")).await;
    set_name(&node, "1", "Ada").await;
    buys(&node, "note", "tea").await;
    let note = message(&node, "note", "accepted").await;
    assert_eq!(show(&node, &note).await["subject"], "Dear Ada");
    for (day, name) in [(5, "Eve"), (9, "Fay"), (13, "Gil")] {
        let to: Timestamp = format!("2024-01-{day:02}T09:00:00Z").parse().unwrap();
        let request =
            admin::AdvanceClockRequest { to: Some(instant::to_pb(to)), settle: false, by: "a test".to_owned() };
        node.connection().cluster().advance_clock(request).await.unwrap();
        set_name(&node, name, name).await;
    }
    let refused = node.command(&["message", "show", "ada", &note]).await;
    assert!(!refused.status.success() && error(&refused).contains("no longer retained"), "{}", error(&refused));
}
