//! Tests that a call about one customer is forwarded to its owner, the node that leads the customer's shard.
//!
//! Calls go to node 1 of a `TwoNodeCluster`, in which node 2 leads shard 1. A customer id's last digit is its shard (0
//! without one). Ids such as `ghost` select an error in the fake service, and `slow` never responds.

use std::sync::atomic::Ordering;
use std::time::Duration;

use baton_ports::routing::{LeaderRoute, PeerNode};
use baton_wire::pb::v1::GetCustomerRequest;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use tonic::metadata::MetadataMap;
use tonic::{Code, Request};
use tonic_types::StatusExt;

use super::proxy::TcpProxy;
use super::{TwoNodeCluster, UNREACHABLE_ADDRESS, start_first_node};
use crate::tests::fake_cluster::{FakeRouting, no_leader, peer_node};
use crate::tests::fixture::Fixture;
use crate::tests::peers::PeerFixture;

fn get_request(customer: &str) -> GetCustomerRequest {
    GetCustomerRequest { workspace: 0, customer_id: customer.to_owned(), stale: false, overview: false }
}

fn client(fixture: &Fixture) -> CustomerServiceClient<tonic::transport::Channel> {
    CustomerServiceClient::new(fixture.channel.clone())
}

/// Returns the `<node>;<grpc address>;<shard>` header of a response, or an empty string.
fn owner_header(metadata: &MetadataMap) -> &str {
    metadata.get("baton-owner").map_or("", |owner| owner.to_str().unwrap())
}

#[tokio::test]
async fn the_owner_serves_the_call_and_is_named_in_the_response() {
    let cluster = TwoNodeCluster::start().await;
    for (customer, expected) in [("bob0", "1;grpc-1:7400;0"), ("ada1", "2;grpc-2:7400;1")] {
        let reply = client(&cluster.first).get(get_request(customer)).await.unwrap();
        assert_eq!((owner_header(reply.metadata()), &*reply.get_ref().customer_id), (expected, customer));
    }
}

/// Makes a stale read, which any replica may serve, and checks that the response names no owner.
async fn get_stale(fixture: &Fixture, customer: &str) -> Result<(), tonic::Status> {
    let reply = client(fixture).get(GetCustomerRequest { stale: true, ..get_request(customer) }).await?;
    assert_eq!((owner_header(reply.metadata()), &*reply.get_ref().customer_id), ("", customer));
    Ok(())
}

#[tokio::test]
async fn any_replica_serves_stale_reads() {
    let cluster = TwoNodeCluster::start_with(|routing| {
        let remote = vec![peer_node(3, UNREACHABLE_ADDRESS), second_node(routing)];
        routing.set_replicas(2, remote);
        routing.set_replicas(3, vec![peer_node(3, UNREACHABLE_ADDRESS)]);
    })
    .await;
    let call_count = |fixture: &Fixture| fixture.node.customer_calls.load(Ordering::SeqCst);
    // Node 2 leads shard 1, but node 1 has a replica and serves the read itself.
    get_stale(&cluster.first, "ada1").await.unwrap();
    assert_eq!((call_count(&cluster.first), cluster.second.node.customer_calls.load(Ordering::SeqCst)), (1, 0));
    // Node 1 is not listed as a replica of shard 2, so the first reachable replica serves the read.
    get_stale(&cluster.first, "ada2").await.unwrap();
    assert_eq!((call_count(&cluster.first), cluster.second.node.customer_calls.load(Ordering::SeqCst)), (1, 1));
    let status = get_stale(&cluster.first, "ada3").await.unwrap_err();
    assert_eq!(status.get_details_error_info().unwrap().reason, "NODE_UNREACHABLE");

    let linearizable = client(&cluster.first).get(get_request("ada1")).await.unwrap();
    assert_eq!(owner_header(linearizable.metadata()), "2;grpc-2:7400;1");
}

#[tokio::test]
async fn without_a_leader_only_stale_reads_succeed() {
    let leaderless = TwoNodeCluster::start_with(|routing| routing.set_leader(1, no_leader())).await;
    let status = client(&leaderless.first).get(get_request("ada1")).await.unwrap_err();
    assert_eq!(status.get_details_error_info().unwrap().reason, "NO_LEADER");
    get_stale(&leaderless.first, "ada1").await.unwrap();
}

/// Returns node 2, by looking up the leader of shard 1.
fn second_node(routing: &FakeRouting) -> PeerNode {
    let LeaderRoute::Peer(second) = routing.route_of(1) else { panic!("another node leads shard 1") };
    second
}

#[tokio::test]
async fn errors_come_back_unchanged() {
    // These customers are all in shard 0. Compare their errors when it is served locally and when it is forwarded.
    let alone = Fixture::start().await;
    let routed = TwoNodeCluster::start_with(|routing| {
        let remote = routing.route_of(1);
        routing.set_leader(0, remote);
    })
    .await;
    for customer in ["ghost", "wrong", "elsewhere", "busy", "lost", "broken"] {
        let local = client(&alone).get(get_request(customer)).await.unwrap_err();
        let remote = client(&routed.first).get(get_request(customer)).await.unwrap_err();
        assert_eq!(
            (remote.code(), remote.message(), remote.details()),
            (local.code(), local.message(), local.details())
        );
        assert_eq!(
            (owner_header(local.metadata()), owner_header(remote.metadata())),
            ("1;grpc-1:7400;0", "2;grpc-2:7400;0")
        );
    }
}

#[tokio::test]
async fn a_missing_or_unreachable_leader_is_a_retryable_error() {
    let leaderless = TwoNodeCluster::start_with(|routing| routing.set_leader(1, no_leader())).await;
    let unreachable = start_first_node(peer_node(2, UNREACHABLE_ADDRESS), |_| {}).await;
    let cases = [
        (&leaderless.first, "NO_LEADER", "an election is in progress"),
        (&unreachable, "NODE_UNREACHABLE", "node 2 at 127.0.0.1:1 cannot be reached"),
    ];
    for (first, reason, message) in cases {
        let status = client(first).get(get_request("ada1")).await.unwrap_err();
        assert_eq!(status.code(), Code::Unavailable, "{status}");
        assert_eq!(status.get_details_error_info().unwrap().reason, reason);
        assert!(status.get_details_retry_info().is_some() && status.message().starts_with(message), "{status}");
    }
}

#[tokio::test]
async fn the_owner_has_less_time_than_the_caller() {
    baton_testkit::virtual_time::advance_while_idle();
    let routed = TwoNodeCluster::start_with(|routing| {
        let remote = routing.route_of(1);
        routing.set_leader(0, remote);
    })
    .await;
    let mut request = Request::new(get_request("slow"));
    request.set_timeout(Duration::from_millis(800));
    let status = client(&routed.first).get(request).await.unwrap_err();
    assert_eq!(status.code(), Code::DeadlineExceeded, "{status}");
    assert_eq!(status.get_details_error_info().unwrap().reason, "DEADLINE", "the owner reports its own timeout");
    assert_eq!(owner_header(status.metadata()), "2;grpc-2:7400;0");
}

#[tokio::test]
async fn a_call_in_flight_on_a_broken_connection_has_an_unknown_outcome() {
    let second = PeerFixture::with_routing(FakeRouting::single_node());
    let proxy = TcpProxy::start(second.address).await;
    let first = start_first_node(peer_node(2, &proxy.address.to_string()), |routing| {
        routing.set_leader(0, routing.route_of(1));
    })
    .await;
    let cut = async {
        while second.node.customer_calls.load(Ordering::SeqCst) == 0 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        drop(proxy);
    };
    let mut client = client(&first);
    let (reply, ()) = tokio::join!(client.get(get_request("slow")), cut);
    let status = reply.unwrap_err();
    assert_eq!(status.code(), Code::Unknown, "{status}");
    assert_eq!(status.get_details_error_info().unwrap().reason, "OUTCOME_UNKNOWN");
    assert!(status.get_details_retry_info().is_some(), "the call may be retried");
}
