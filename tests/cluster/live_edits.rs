//! A journey is published anew for all enrolled customers, and the node that leads the most dies while they look at it.

use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::events::track;
use tests::waiting::eventually;

use crate::arena::{Arena, READY_MAX, SERVING_MAX, add_channel, sink};

/// More than a shard asks at once, in each of them.
const CUSTOMERS: usize = 4_000;

const CHANNEL: &str = "trials";

/// Everybody waits for a month, …
const BEFORE: &str = "
kind: Channel
id: trials
type: webhook
---
kind: Journey
id: trial
category: transactional
entry: {event: Trial Started}
steps:
  - {id: wait, delay: {for: 30d}}
  - {id: tell, message: {channel: trials, template: note, vars: {note: \"'over'\"}}}
";

/// … and then nobody any more. Who has begun a trial is in a new segment.
const AFTER: &str = "
kind: Journey
id: trial
category: transactional
entry: {event: Trial Started}
running: {policy: follow, redirects: {wait: tell}}
steps:
  - {id: tell, message: {channel: trials, template: note, vars: {note: \"'over'\"}}}
---
kind: Segment
id: on-trial
rule: {did: {event: Trial Started}}
";

#[tokio::test(flavor = "multi_thread")]
async fn everybody_follows_an_edit_once_while_a_leader_dies() {
    let heard = sink().await;
    let mut arena = Arena::start_with(|config| add_channel(config, CHANNEL, &heard)).await;
    arena.publish("trial.yaml", BEFORE.to_owned()).await;
    let customer = |number| format!("trial-{number}");
    let begun = (0..CUSTOMERS).map(|number| track(&customer(number), "began", "Trial Started", &json!({})));
    let answers = arena.client.ingest(begun.collect()).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "{answers:?}");

    let (leader, _) = arena.everybody_agrees().await.busiest();
    arena.publish("trial.yaml", AFTER.to_owned()).await;
    eventually("somebody is told", async || (!heard.receipts().send_ids().is_empty()).then_some(())).await;
    arena.cluster.node_mut(leader).kill().await.unwrap();
    let told = heard.receipts().send_ids().len();
    assert!(told < CUSTOMERS, "everybody was told before the leader died");
    arena.cluster.node_mut(leader).restart().await.unwrap();
    arena.every_shard_takes_writes(SERVING_MAX).await;
    arena.cluster.wait_until_ready(READY_MAX).await.unwrap();

    // The deadline is for progress: how long all of them take depends on the machine.
    for count in (0..=CUSTOMERS).step_by(CUSTOMERS / 10) {
        eventually("more customers are told", async || (heard.receipts().sends() >= count).then_some(())).await;
    }
    eventually("the segment has everybody", async || {
        let request = pb::ListSegmentsRequest::default();
        let call = async |node: baton_client::Node, request| node.customers().list_segments(request).await;
        let segments = arena.client.ask(request, call).await.unwrap().segments;
        segments
            .iter()
            .any(|segment| segment.id == "on-trial" && segment.members == CUSTOMERS as u64 && !segment.building)
            .then_some(())
    })
    .await;
    assert_eq!(heard.receipts().send_ids().len(), CUSTOMERS, "nobody was told twice");
    println!("{told} of {CUSTOMERS} had been told when the leader died");
    arena.finish().await;
}
