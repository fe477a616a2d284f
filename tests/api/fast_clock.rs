//! Tests `clock.time_scale`: a day of customer time passes in two seconds, and time never goes backwards.

use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use crate::harness::{FILE_SINK, NodeProcess, accepted, apply, eventually, read_timeline, track};

const CLOCK: &str = "
[clock]
time_scale = 43200
";

/// A message after a day.
const DOCUMENTS: &str = "
kind: Channel
id: app
type: webhook
---
kind: Template
id: tip
text: A tip
---
kind: Journey
id: tips
category: transactional
entry: {event: Signed Up}
steps:
  - {id: a-day, delay: {for: 24h}}
  - {id: tip, message: {channel: app, template: tip}}
";

fn at(record: &pb::DecisionRecord) -> Timestamp {
    instant::from_pb(record.at.unwrap()).unwrap()
}

fn signed_up(id: &str) -> pb::Event {
    track("ana", id, "Signed Up", &json!({}))
}

/// When the newest thing happened to the customer.
async fn newest(node: &NodeProcess) -> Timestamp {
    let timeline = read_timeline(node.connection(), "ana").await;
    timeline.entries.iter().map(|entry| instant::from_pb(entry.time.unwrap()).unwrap()).max().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn scaled_clock_runs_fast_and_never_goes_back_after_a_restart() {
    let mut node = NodeProcess::start_with(&format!("{FILE_SINK}{CLOCK}")).await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![signed_up("m-1")]).await;
    let timeline = eventually("the message of the next day is accepted", async || {
        let timeline = read_timeline(node.connection(), "ana").await;
        (!timeline.send_outcomes("accepted").is_empty()).then_some(timeline)
    })
    .await;
    let entered = at(timeline.verdicts("entered")[0]);
    let released = at(timeline.send_outcomes("released")[0]);
    let passed = released.duration_since(entered);
    assert!(passed >= SignedDuration::from_hours(24), "it came early, after {passed:?}");
    // Half a second of the clock is six hours: well within that unless timers slept in customer time.
    assert!(passed < SignedDuration::from_hours(72), "it came late, after {passed:?}");

    let before = newest(&node).await;
    node.stop().await;
    let file = node.sink().with_file_name("node.toml");
    let slower = std::fs::read_to_string(&file).unwrap().replace("time_scale = 43200", "time_scale = 1");
    std::fs::write(&file, slower).unwrap();
    node.start_again().await;
    accepted(node.connection(), vec![signed_up("m-2")]).await;
    assert!(newest(&node).await >= before, "customer time went back");
}
