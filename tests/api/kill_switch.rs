//! Tests on one node that a kill switch pauses messages, and that they are sent as soon as it is turned off.

use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::admin::v1::set_kill_switch_request::Scope;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::caller::TestCaller;
use tonic::Code;

use crate::harness::{NodeProcess, TestSinks, accepted, apply, eventually, track};

/// Two journeys that start on the same event.
const DOCUMENTS: &str = "
kind: Channel
id: app
type: webhook
---
kind: Template
id: note
subject: A note
text: A note
---
kind: Journey
id: wrong
category: transactional
entry: {event: Asked}
steps:
  - {id: first, message: {channel: app, template: note}}
  - {id: second, message: {channel: app, template: note}}
---
kind: Journey
id: right
category: transactional
entry: {event: Asked}
steps:
  - {id: only, message: {channel: app, template: note}}
";

/// More than a shard scans in one batch.
const CUSTOMERS: usize = 300;

const HOUR: i64 = 3_600_000;

/// Turns a kill switch on for `duration_ms`, or off if that is zero.
async fn set_kill_switch(
    node: &NodeProcess,
    scope: Scope,
    duration_ms: i64,
) -> Result<Vec<admin::KillSwitch>, tonic::Status> {
    let by = "ada".to_owned();
    let reason = "the price is wrong".to_owned();
    let request = admin::SetKillSwitchRequest { by, scope: Some(scope), off: duration_ms == 0, reason, duration_ms };
    Ok(node.connection().cluster().set_kill_switch(request).await?.into_inner().switches)
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_journey_resumes_when_its_switch_is_turned_off() {
    let sinks = TestSinks::start().await;
    let node = NodeProcess::start_with(&sinks.sections("app")).await;
    apply(&node, DOCUMENTS).await;
    let journey = |id: &str| Scope::Journey(id.to_owned());
    let unknown = set_kill_switch(&node, journey("wrnog"), HOUR).await.unwrap_err();
    assert_eq!(
        (unknown.code(), unknown.message()),
        (Code::FailedPrecondition, "journey wrnog does not exist: run `baton list` to see the published documents")
    );

    let on = set_kill_switch(&node, journey("wrong"), HOUR).await.unwrap();
    assert_eq!((on.len(), on[0].scope.as_str(), on[0].by.as_str()), (1, "journey wrong", "ada"));
    let trigger =
        (0..CUSTOMERS).map(|number| track(&format!("customer-{number}"), "asked", "Asked", &json!({}))).collect();
    accepted(node.connection(), trigger).await;
    let sent = || sinks.webhook.receipts().sends();
    eventually("the other journey keeps sending", async || (sent() >= CUSTOMERS).then_some(())).await;
    assert_eq!(sent(), CUSTOMERS, "the held one sends nothing");

    // Waiting customers have a timer for the original expiry, and must resume regardless.
    set_kill_switch(&node, journey("wrong"), 2 * HOUR).await.unwrap();
    assert_eq!(set_kill_switch(&node, journey("wrong"), 0).await.unwrap(), []);
    eventually("the paused messages are sent", async || (sent() >= 3 * CUSTOMERS).then_some(())).await;
    assert_eq!(sent(), 3 * CUSTOMERS);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switch_without_a_duration_holds_until_it_is_turned_off() {
    let sinks = TestSinks::start().await;
    let node =
        NodeProcess::start_with(&format!("{}\n[clock]\ntest_start = '2026-01-05T09:00:00Z'", sinks.sections("app")))
            .await;
    apply(&node, DOCUMENTS).await;
    let run = async |command: &str| {
        String::from_utf8(node.command(&command.split(' ').collect::<Vec<_>>()).await.stdout).unwrap()
    };
    run("cluster kill-switch --journey wrong --reason price --by ada").await;
    run("cluster kill-switch --channel app --reason move --by ada").await;
    let timed = TestCaller::new(node.endpoint().to_owned());
    let refusal = timed.try_run("cluster kill-switch --channel app --reason test --for 1h --by ben").await.unwrap_err();
    assert!(refusal.contains("paused by ada until it is resumed"), "{refusal}");
    run("cluster kill-switch --everything --reason move --for 2d --by ada").await;
    assert!(timed.try_run("cluster kill-switch --everything --reason test --for 1h --by ben").await.is_err());
    accepted(node.connection(), vec![track("ana", "asked", "Asked", &json!({}))]).await;
    let to = Some(baton_wire::instant::to_pb("2026-02-20T12:00:00Z".parse().unwrap()));
    let request = admin::AdvanceClockRequest { to, settle: false, by: "ada".to_owned() };
    node.connection().cluster().advance_clock(request).await.unwrap();
    assert!(run("cluster health").await.contains("journey wrong is paused by ada until it is resumed: price"));
    assert_eq!(sinks.webhook.receipts().sends(), 0);
    for (scope, sent) in [("--channel app", 1), ("--journey wrong", 3)] {
        run(&format!("cluster kill-switch {scope} --off --by ada")).await;
        eventually(scope, async || (sinks.webhook.receipts().sends() == sent).then_some(())).await;
    }

    run("cluster kill-switch --everything --reason move --by ada").await;
    accepted(node.connection(), vec![track("ben", "asked", "Asked", &json!({}))]).await;
    assert!(run("cluster health").await.contains("2 messages are waiting while everything is paused, and will expire"));
}

/// The message would expire before this switch does, so the customer's timer is much earlier than the switch's end.
#[tokio::test(flavor = "multi_thread")]
async fn messages_are_sent_when_a_long_channel_pause_is_lifted() {
    let sinks = TestSinks::start().await;
    let node = NodeProcess::start_with(&sinks.sections("app")).await;
    apply(&node, DOCUMENTS).await;
    let channel = || Scope::Channel("app".to_owned());
    set_kill_switch(&node, channel(), 24 * 7 * HOUR).await.unwrap();
    accepted(node.connection(), vec![track("ana", "asked", "Asked", &json!({}))]).await;
    let output = node.command(&["customer", "timeline", "ana"]).await;
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(stdout.contains("channel paused by ada"), "{stdout}");
    assert_eq!(sinks.webhook.receipts().sends(), 0, "it is held");
    assert_eq!(set_kill_switch(&node, channel(), 0).await.unwrap(), []);
    eventually("it goes out", async || (sinks.webhook.receipts().sends() == 3).then_some(())).await;

    // An explanation as of that time still shows the pause, although it has been lifted.
    let held = stdout.lines().filter(|line| line.contains("channel paused by ada")).count();
    let query = async |as_of| {
        let subject = Some(pb::explain_request::Subject::Journey("right".to_owned()));
        let request = pb::ExplainRequest { workspace: 0, customer_id: "ana".to_owned(), subject, stale: false, as_of };
        let records = node.connection().customers().explain(request).await.unwrap().into_inner().records;
        (records.iter().filter(|record| record.fate == "accepted").count(), records[1].at)
    };
    let (sent, then) = query(None).await;
    assert_eq!((held > 0, sent, query(then).await.0), (true, 1, 0));
}
