//! Nodes of another cluster, and callers that are no nodes, are refused on every call.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_consensus::network::transport::RaftTransport;
use baton_model::ids::{ClusterId, NodeId};
use baton_wire::pb::peer::v1::ReadClockRequest;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_wire::pb::v1::GetCustomerRequest;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use tonic::{Code, Request, Status};
use tonic_types::StatusExt;

use super::{CLUSTER, PeerPort, channels};
use crate::peer::clock::read_clock;
use crate::peer::transport::PeerTransport;
use crate::peer::{Caller, PeerChannels};
use crate::tests::scripted_cluster::REMOVED;

const OTHER: ClusterId = ClusterId(0xffff);

fn refused(status: &Status, reason: &str) {
    assert_eq!(status.code(), Code::FailedPrecondition, "{status}");
    assert_eq!(status.get_details_error_info().unwrap().reason, reason);
}

#[tokio::test]
async fn a_node_of_the_cluster_is_answered() {
    let port = PeerPort::start();
    let peers = channels(CLUSTER);
    let channel = peers.to(&port.address.to_string()).unwrap();
    let answer = PeerServiceClient::new(channel.clone()).read_clock(peers.request(ReadClockRequest {})).await.unwrap();
    assert_eq!(answer.into_inner().unix_ms, 1_234);
    let customer = GetCustomerRequest { workspace: 0, customer_id: "ada".to_owned(), stale: false, overview: false };
    let answer = CustomerServiceClient::new(channel).get(peers.request(customer)).await.unwrap();
    assert_eq!(answer.into_inner().customer_id, "ada");
}

#[tokio::test]
async fn a_node_that_was_removed_is_told_so() {
    let port = PeerPort::start();
    for (node, removed) in [(NodeId(1), false), (REMOVED, true)] {
        let peers = PeerChannels::new(Caller { cluster: CLUSTER, node }, BTreeMap::new(), None);
        let clock = read_clock(&peers, NodeId(1), &port.address.to_string(), Duration::from_secs(10)).await.unwrap();
        assert_eq!(clock.removed, removed, "{node}");
    }
}

#[tokio::test]
async fn a_node_does_not_answer_for_another_one_at_its_address() {
    let port = PeerPort::start();
    let answer = read_clock(&channels(CLUSTER), NodeId(7), &port.address.to_string(), Duration::from_secs(10)).await;
    assert!(answer.unwrap_err().to_string().ends_with("this address belongs to node 1"));
}

#[tokio::test]
async fn a_node_of_another_cluster_is_refused_and_not_told_this_one() {
    let port = PeerPort::start();
    let peers = channels(OTHER);
    let channel = peers.to(&port.address.to_string()).unwrap();
    let status = PeerServiceClient::new(channel.clone()).read_clock(peers.request(ReadClockRequest {})).await;
    let status = status.unwrap_err();
    refused(&status, "OTHER_CLUSTER");
    let named = |text: &str| [CLUSTER, OTHER].map(|cluster| text.contains(&cluster.to_string()));
    assert_eq!(named(status.message()), [false, true], "{status}");

    let customer = GetCustomerRequest { workspace: 0, customer_id: "ada".to_owned(), stale: false, overview: false };
    let status = CustomerServiceClient::new(channel).get(peers.request(customer)).await.unwrap_err();
    refused(&status, "OTHER_CLUSTER");

    let error = PeerTransport::new(peers).open(&port.member()).await.err().expect("Raft is refused as well");
    assert_eq!(named(&error.reason), [false, true], "{error}");
}

#[tokio::test]
async fn a_caller_that_is_no_node_is_sent_to_the_public_port() {
    let port = PeerPort::start();
    let channel = channels(CLUSTER).to(&port.address.to_string()).unwrap();
    let customer =
        Request::new(GetCustomerRequest { workspace: 0, customer_id: "ada".to_owned(), stale: false, overview: false });
    let status = CustomerServiceClient::new(channel).get(customer).await.unwrap_err();
    refused(&status, "NO_PEER");
    assert!(status.message().ends_with("clients must connect to the address in node.grpc"), "{status}");
}
