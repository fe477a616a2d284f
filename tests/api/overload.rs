//! Tests that events beyond a queue's limit are refused and counted.

use baton_wire::pb::v1::event_result::Result as EventResult;
use serde_json::json;

use crate::harness::{FILE_SINK, NodeProcess, accepted, get, ingest, track};

#[tokio::test]
async fn events_refused_by_a_full_customer_queue_are_counted_and_accepted_later() {
    let node = NodeProcess::start_with(&format!("{FILE_SINK}[actors]\ncustomer_queue_max = 1\n")).await;
    let seen = |number: usize| track("ana", &format!("m{number}"), "Seen", &json!({}));
    let answers = ingest(node.connection(), (0..50).map(seen).collect()).await.unwrap();
    let taken = answers.iter().take_while(|answer| matches!(answer, EventResult::Accepted(_))).count();
    let EventResult::Retry(retry) = &answers[taken] else { panic!("{answers:?}") };
    assert_eq!(retry.reason, "customer_busy");

    let metrics = get(node.http(), "/metrics").await.unwrap().body;
    let refusals = |bound: &str| {
        let series = format!("baton_refusals_total{{bound=\"{bound}\"}} ");
        metrics.lines().find_map(|line| line.strip_prefix(&series)).map(str::to_owned)
    };
    assert_eq!((refusals("customer_queue"), refusals("shard_queue")), (Some("1".to_owned()), Some("0".to_owned())));
    accepted(node.connection(), vec![seen(taken)]).await;
}
