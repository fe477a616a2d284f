//! Questions about all shards: every leader is asked, none is missed, and the answers become one.

use std::sync::atomic::Ordering;

use baton_ports::routing::Route;
use baton_wire::pb::v1::ListSegmentsRequest;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use tonic::{Code, Status};

use super::{NOBODY_THERE, Two, first};
use crate::tests::fixture::Fixture;
use crate::tests::scripted_cluster::{no_leader, node};

/// The nodes whose answers are in the whole.
async fn answering(asked: &Fixture) -> Result<Vec<String>, Status> {
    let whole = CustomerServiceClient::new(asked.channel.clone()).list_segments(ListSegmentsRequest::default()).await?;
    Ok(whole.into_inner().segments.into_iter().map(|part| part.id).collect())
}

#[tokio::test]
async fn an_answer_is_made_of_those_of_all_leaders() {
    let two = Two::start().await;
    assert_eq!(answering(&two.first).await.unwrap(), ["1", "2"]);

    two.second.scripted.not_ready.store(true, Ordering::SeqCst);
    let status = answering(&two.first).await.unwrap_err();
    assert_eq!(status.code(), Code::Unavailable, "half a sum is none: {status}");
}

#[tokio::test]
async fn a_shard_that_is_not_answered_for_makes_the_whole_unavailable() {
    let leaderless = Two::start_with(|routing| routing.lead(2, no_leader())).await;
    let gone = first(node(2, NOBODY_THERE), |_| {}).await;
    // The second node leads shard 1 and not shard 0, whatever the first believes.
    let moved = Two::start_with(|routing| routing.lead(0, routing.route_of(1))).await;
    let cases = [
        (&leaderless.first, "shard 2 is unavailable: an election is in progress"),
        (&gone, "node 2 at 127.0.0.1:1 cannot be reached"),
        (&moved.first, "shard 0 is unavailable: node 2 is not its leader"),
    ];
    for (first, message) in cases {
        let status = answering(first).await.unwrap_err();
        assert_eq!(status.code(), Code::Unavailable, "{status}");
        assert!(status.message().starts_with(message), "{status}");
    }
}

#[tokio::test]
async fn a_node_that_leads_nothing_need_not_answer_for_shards() {
    let gone = first(node(2, NOBODY_THERE), |routing| routing.lead(1, Route::Here)).await;
    assert_eq!(answering(&gone).await.unwrap(), ["1"]);
}
