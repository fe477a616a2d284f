//! Tests queries that fan out to all shard leaders: no shard is missed, and the responses are merged. Calls go to node
//! 1 of a `TwoNodeCluster`, in which node 2 leads shard 1.

use std::sync::atomic::Ordering;

use baton_ports::routing::LeaderRoute;
use baton_wire::pb::v1::ListSegmentsRequest;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use tonic::{Code, Status};

use super::{TwoNodeCluster, UNREACHABLE_ADDRESS, start_first_node};
use crate::tests::fake_cluster::{no_leader, peer_node};
use crate::tests::fixture::Fixture;

/// Runs a fan-out query, and returns the ids of the nodes that responded. The fake `ListSegments` returns one segment
/// per node, named after the node's id.
async fn responding_nodes(fixture: &Fixture) -> Result<Vec<String>, Status> {
    let merged =
        CustomerServiceClient::new(fixture.channel.clone()).list_segments(ListSegmentsRequest::default()).await?;
    Ok(merged.into_inner().segments.into_iter().map(|segment| segment.id).collect())
}

#[tokio::test]
async fn the_responses_of_all_leaders_are_merged() {
    let cluster = TwoNodeCluster::start().await;
    assert_eq!(responding_nodes(&cluster.first).await.unwrap(), ["1", "2"]);

    cluster.second.node.not_ready.store(true, Ordering::SeqCst);
    let status = responding_nodes(&cluster.first).await.unwrap_err();
    assert_eq!(status.code(), Code::Unavailable, "a partial result is an error: {status}");
}

#[tokio::test]
async fn one_unavailable_shard_fails_the_whole_query() {
    let leaderless = TwoNodeCluster::start_with(|routing| routing.set_leader(2, no_leader())).await;
    let unreachable = start_first_node(peer_node(2, UNREACHABLE_ADDRESS), |_| {}).await;
    // Node 1 has a stale route: it sends shard 0 to node 2, which does not lead it.
    let moved = TwoNodeCluster::start_with(|routing| routing.set_leader(0, routing.route_of(1))).await;
    let cases = [
        (&leaderless.first, "shard 2 is unavailable: an election is in progress"),
        (&unreachable, "node 2 at 127.0.0.1:1 cannot be reached"),
        (&moved.first, "shard 0 is unavailable: node 2 is not its leader"),
    ];
    for (first, message) in cases {
        let status = responding_nodes(first).await.unwrap_err();
        assert_eq!(status.code(), Code::Unavailable, "{status}");
        assert!(status.message().starts_with(message), "{status}");
    }
}

#[tokio::test]
async fn a_node_that_leads_no_shard_is_not_queried() {
    let unreachable =
        start_first_node(peer_node(2, UNREACHABLE_ADDRESS), |routing| routing.set_leader(1, LeaderRoute::Local)).await;
    assert_eq!(responding_nodes(&unreachable).await.unwrap(), ["1"]);
}
