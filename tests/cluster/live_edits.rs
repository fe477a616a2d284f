//! Publishes a new version of a journey, and kills the busiest leader while the enrolled customers adopt it.

use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::events::track;
use tests::waiting::eventually;

use crate::fixture::{ClusterFixture, READY_MAX, SERVING_MAX, add_channel, sink};

/// Gives each shard more customers than it visits in one batch.
const CUSTOMERS: usize = 4_000;

const CHANNEL: &str = "trials";

/// The first version, in which customers wait for a month.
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

/// The second version removes the wait, and adds a segment of the customers who began a trial.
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
async fn each_customer_follows_an_edit_once_while_a_leader_dies() {
    let receiver = sink().await;
    let mut fixture = ClusterFixture::start_with(|config| add_channel(config, CHANNEL, &receiver)).await;
    fixture.publish("trial.yaml", BEFORE.to_owned()).await;
    let customer = |number| format!("trial-{number}");
    let begun = (0..CUSTOMERS).map(|number| track(&customer(number), "began", "Trial Started", &json!({})));
    let answers = fixture.client.ingest(begun.collect()).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "{answers:?}");

    let (leader, _) = fixture.wait_for_agreed_leaders().await.busiest();
    fixture.publish("trial.yaml", AFTER.to_owned()).await;
    eventually("the first message arrives", async || (!receiver.receipts().send_ids().is_empty()).then_some(())).await;
    fixture.cluster.node_mut(leader).kill().await.unwrap();
    let delivered = receiver.receipts().send_ids().len();
    assert!(delivered < CUSTOMERS, "all messages arrived before the leader died");
    fixture.cluster.node_mut(leader).restart().await.unwrap();
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();

    // The deadline is for progress: how long all of them take depends on the machine.
    for count in (0..=CUSTOMERS).step_by(CUSTOMERS / 10) {
        eventually("more customers are told", async || (receiver.receipts().sends() >= count).then_some(())).await;
    }
    eventually("all customers are in the segment", async || {
        let request = pb::ListSegmentsRequest::default();
        let call = async |node: baton_client::Node, request| node.customers().list_segments(request).await;
        let segments = fixture.client.ask(request, call).await.unwrap().segments;
        segments
            .iter()
            .any(|segment| segment.id == "on-trial" && segment.members == CUSTOMERS as u64 && !segment.building)
            .then_some(())
    })
    .await;
    assert_eq!(receiver.receipts().send_ids().len(), CUSTOMERS, "no customer got two messages");
    println!("{delivered} of {CUSTOMERS} had been told when the leader died");
    fixture.finish().await;
}
