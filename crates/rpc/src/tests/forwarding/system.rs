//! Tests that cluster-wide calls are forwarded to the leader of the system group, the Raft group for cluster-wide
//! state. Two real servers run over fake nodes, and calls go to the first.

use std::sync::atomic::Ordering;

use baton_ports::routing::LeaderRoute;
use baton_wire::pb::v1::ResumeCustomerRequest;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use super::{TwoNodeCluster, start_first_node};
use crate::tests::fake_cluster::{FakeRouting, no_leader, peer_node};
use crate::tests::fixture::Fixture;
use crate::tests::peers::PeerFixture;

/// Calls `Resume`, which the fake service routes to the system leader. The customer `wrong` causes an invalid-field
/// error.
async fn make_system_call(fixture: &Fixture, customer: &str) -> Result<(), Status> {
    let request = ResumeCustomerRequest { customer_id: customer.to_owned(), ..Default::default() };
    CustomerServiceClient::new(fixture.channel.clone()).resume(request).await.map(drop)
}

#[tokio::test]
async fn cluster_calls_run_on_the_system_leader() {
    let second = PeerFixture::with_routing(FakeRouting::single_node());
    let peer = peer_node(2, &second.address.to_string());
    let first = start_first_node(peer.clone(), |routing| routing.set_system_leader(LeaderRoute::Peer(peer))).await;
    make_system_call(&first, "ada").await.unwrap();
    assert_eq!([&first.node, &second.node].map(|node| node.customer_calls.load(Ordering::SeqCst)), [0, 1]);

    let status = make_system_call(&first, "wrong").await.unwrap_err();
    assert_eq!(status.get_details_bad_request().unwrap().field_violations[0].field, "until", "details are preserved");
}

#[tokio::test]
async fn cluster_calls_fail_without_a_system_leader() {
    let cluster = TwoNodeCluster::start_with(|routing| routing.set_system_leader(no_leader())).await;
    assert_eq!(make_system_call(&cluster.first, "ada").await.unwrap_err().code(), Code::Unavailable);
}
