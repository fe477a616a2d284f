//! Tests a node whose wall clock is wrong, from its start or later. No decision uses that clock, and the node recovers
//! by itself.

use std::time::Duration;

use baton_client::Answer;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use tests::events::track;
use tests::timeline::FullTimeline;
use tests::waiting::eventually;

use crate::checker::now;
use crate::fixture::{ClusterFixture, READY_MAX};

/// The file in a node's directory that sets its clock offset.
const OFFSET_FILE: &str = "clock-offset";

/// Ten minutes ahead: by such a clock all timers of this test are long due.
const AHEAD_MS: &str = "600000";

/// Long enough for several comparisons with the cluster's median time, and for leadership to return if it could.
const SKEW_DURATION: Duration = Duration::from_secs(6);

/// How exact customer time is.
const TOLERANCE: SignedDuration = SignedDuration::from_millis(500);

/// Timers that are not due before the end of a fault, on customers of all shards.
const CUSTOMERS: usize = 30;
const WAIT: SignedDuration = SignedDuration::from_secs(20);
const DOCUMENTS: &str = "
kind: Journey
id: long
category: transactional
entry: {event: Began}
reentry: {policy: never, max_concurrent: 10}
steps:
  - {id: wait, delay: {for: PT20S}}
  - {id: done, exit: waited}
";

#[tokio::test(flavor = "multi_thread")]
async fn skewed_clock_is_never_used_for_decisions_under_load() {
    let flags = ["--test-clock-offset", OFFSET_FILE].map(str::to_owned);
    let mut fixture = ClusterFixture::start_with(|config| config.every_node.flags = flags.to_vec()).await;
    fixture.publish("long.yaml", DOCUMENTS.to_owned()).await;
    for (name, fault) in
        [("a clock steps ahead", ClockFault::Jumps), ("a clock is ahead at the start", ClockFault::IsWrongAtStart)]
    {
        let began = now();
        begin_timers(&fixture, name).await;
        fixture.phase(name, async |fixture: &mut ClusterFixture| skew_clock(fixture, fault).await).await;
        for number in 0..CUSTOMERS {
            let timeline = ended(&fixture, &customer(name, number)).await;
            check_timer(&timeline, began);
        }
    }
    fixture.finish_after_wrong_signatures().await;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ClockFault {
    Jumps,
    IsWrongAtStart,
}

/// Skews the clock of the node that leads the most shards.
async fn skew_clock(fixture: &mut ClusterFixture, fault: ClockFault) {
    let (wrong, _) = fixture.wait_for_agreed_leaders().await.busiest();
    let node = fixture.cluster.node_mut(wrong);
    let file = node.home().join(OFFSET_FILE);
    if fault == ClockFault::IsWrongAtStart {
        node.stop().await.unwrap();
    }
    std::fs::write(&file, AHEAD_MS).unwrap();
    node.start().unwrap();

    eventually("the node leads nothing", async || {
        (fixture.wait_for_agreed_leaders().await.count_for(wrong) == 0 && !fixture.cluster.node(wrong).is_ready().await)
            .then_some(())
    })
    .await;
    let waited = fixture.cluster.node_mut(wrong).wait_until_ready(SKEW_DURATION).await;
    let output = waited.expect_err("a node whose clock is wrong is not ready").to_string();
    assert!(output.contains("ahead of the median") && output.contains("NTP"), "{output}");
    assert_eq!(fixture.wait_for_agreed_leaders().await.count_for(wrong), 0, "no leadership returned to it");

    std::fs::remove_file(&file).unwrap();
    fixture.cluster.node_mut(wrong).wait_until_ready(READY_MAX).await.unwrap();
    fixture.wait_for_even_leadership().await;
}

fn customer(phase: &str, number: usize) -> String {
    format!("{}-{number}", phase.replace(' ', "-"))
}

async fn begin_timers(fixture: &ClusterFixture, phase: &str) {
    let begin = |number| track(&customer(phase, number), "began", "Began", &json!({}));
    let answers = fixture.client.ingest((0..CUSTOMERS).map(begin).collect()).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "{answers:?}");
}

/// Waits until the customer's timer has fired, and returns their timeline.
async fn ended(fixture: &ClusterFixture, customer: &str) -> FullTimeline {
    eventually("the timer fires", async || {
        let read = async |request: pb::TimelineRequest| {
            let call = fixture
                .client
                .ask_about(customer, request, async |node, request| node.customers().timeline(request).await);
            call.await.unwrap()
        };
        let timeline = FullTimeline::read(customer, read).await;
        (!timeline.verdicts("exited").is_empty()).then_some(timeline)
    })
    .await
}

/// The timer fired once, after its time, and nothing was decided by a clock that was ahead.
fn check_timer(timeline: &FullTimeline, began: Timestamp) {
    let mut left = timeline.verdicts("step_left");
    left.retain(|record| record.step == "wait");
    let entered = timeline.verdicts("entered");
    let exited = timeline.verdicts("exited");
    assert_eq!((entered.len(), left.len(), exited.len()), (1, 1, 1), "once each: {timeline:?}");
    let waited = at(left[0]).duration_since(at(entered[0]));
    assert!(waited >= WAIT, "it waited {waited} only");
    let earliest = began - TOLERANCE;
    let latest = now() + TOLERANCE;
    for record in timeline.records() {
        assert!((earliest..=latest).contains(&at(record)), "decided by a wrong clock: {record:?}");
    }
}

fn at(record: &pb::DecisionRecord) -> Timestamp {
    instant::from_pb(record.at.unwrap()).unwrap()
}
