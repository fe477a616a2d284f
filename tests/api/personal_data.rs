//! Tests that after failures, logs and metrics identify a customer only by a pseudonym. `demo.rs` checks a run without
//! failures.

use baton_wire::json::to_struct;
use baton_wire::pb::v1::event_result::Result as EventResult;
use serde_json::json;
use tokio::process::Command;

use crate::harness::{
    NodeProcess, ScriptedSmtpServer, accepted, apply, baton, eventually, get, identify, ingest, result, track,
};

/// The filter for all that Baton's own crates log.
pub(crate) const TRACE_FILTER: &str = "info,openraft=error,baton=trace";

const CUSTOMER: &str = "zelda.q@planted.example";
const NAME: &str = "Quillfeather";
const PHONE: &str = "+4917012345678";
const TOKEN: &str = "pushtoken-Xy7";

/// An SMTP error that echoes all the customer's personal data.
const REFUSAL: &str = "451 4.3.0 <zelda.q@planted.example>: nothing for Quillfeather, +4917012345678, pushtoken-Xy7";

const DOCUMENTS: &str = "
kind: Channel
id: email
type: email
---
kind: Template
id: note
subject: A note
text: 'Dear {{ customer.name }}'
---
kind: Journey
id: notes
category: transactional
entry: {event: Asked}
steps:
  - {id: note, message: {channel: email, template: note}}
";

/// Panics if a line contains a planted value, as text or hex-encoded.
pub(crate) fn assert_no_personal_data(text: &str, planted: &[&str]) {
    for plain in planted {
        let hex = hex::encode(plain.as_bytes());
        assert_eq!(text.lines().find(|line| line.contains(plain) || line.contains(&hex)), None, "{plain} was leaked");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn trouble_with_a_customer_is_logged_under_a_pseudonym() {
    let relay = ScriptedSmtpServer::start().await;
    relay.script([REFUSAL; 100]);
    let launcher = vec!["env".to_owned(), format!("BATON__TELEMETRY__FILTER={TRACE_FILTER}")];
    let mut node =
        NodeProcess::start_in(NodeProcess::directory(), launcher, &relay.sections("retry_wait_ms = 10")).await;
    fail_to_deliver(&node).await;
    send_bad_events(&node).await;
    let parked = park(&node).await;

    let shown = Command::new(baton()).args(["customer", "get", CUSTOMER, "--endpoint", node.endpoint()]).output().await;
    let shown = String::from_utf8(shown.unwrap().stdout).unwrap();
    let pseudonym = shown.split_whitespace().find(|word| word.starts_with("customer-")).unwrap();
    assert!(parked.contains(&format!("\"customer\":\"{pseudonym}\"")), "{pseudonym}: {parked}");

    let metrics = get(node.http(), "/metrics").await.unwrap().body;
    node.stop().await;
    for told in [metrics, node.log()] {
        assert_no_personal_data(&told, &["zelda", "planted.example", NAME, PHONE, TOKEN]);
    }
}

async fn fail_to_deliver(node: &NodeProcess) {
    apply(node, DOCUMENTS).await;
    let mut known = identify(CUSTOMER, CUSTOMER, &json!({"email": CUSTOMER, "name": NAME, "phone": PHONE}));
    known.context = json!({"device": {"token": TOKEN, "type": "ios"}}).as_object().map(to_struct);
    accepted(node.connection(), vec![known, track(CUSTOMER, "asked", "Asked", &json!({}))]).await;
    let line = logged(node, "a provider is failing").await;
    assert!(line.contains("\"answer\":\"451 4.3.0\""), "{line}");
}

/// Events that are refused or warned of, with personal data in the wrong places.
async fn send_bad_events(node: &NodeProcess) {
    let mut untimely = track(CUSTOMER, "untimely", NAME, &json!({}));
    PHONE.clone_into(&mut untimely.timestamp);
    let events = vec![
        untimely,
        track(&CUSTOMER.repeat(20), "long", "Asked", &json!({})),
        track(CUSTOMER, "consent", "Consent Changed", &json!({"purpose": NAME, "status": TOKEN})),
        identify(CUSTOMER, "zone", &json!({"timezone": NAME})),
    ];
    let answers = ingest(node.connection(), events).await.unwrap();
    assert!(matches!(answers[1], EventResult::Rejected(_)), "{answers:?}");
}

/// Parks the customer by making three decisions panic, and returns the log line that reports it.
async fn park(node: &NodeProcess) -> String {
    let visit = |number: usize| track(CUSTOMER, &format!("{NAME}-{number}"), "Visited", &json!({}));
    apply(node, &format!("{}---\n{DOCUMENTS}", tests::console_fixture::panicking_journey("Visited"))).await;
    // More than three: one may find the customer busy.
    for number in 0..10 {
        result(node.connection(), visit(number)).await;
    }
    logged(node, "too many decisions failed").await
}

async fn logged(node: &NodeProcess, words: &str) -> String {
    eventually(words, async || node.log().lines().find(|line| line.contains(words)).map(str::to_owned)).await
}
