//! Tests that the peer port admits only nodes of its own cluster.
//!
//! `PeerFixture` is the peer server of a fake node 1 in `CLUSTER`, whose clock always reads 1,234 ms.
//! `channels(cluster)` calls it as a member of `cluster`.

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

use super::{CLUSTER, PeerFixture, channels};
use crate::peer::clock::read_clock;
use crate::peer::transport::PeerTransport;
use crate::peer::{PeerChannels, PeerIdentity};
use crate::tests::fake_access::REFUSED_NODE;
use crate::tests::fake_cluster::REMOVED_NODE;

const OTHER_CLUSTER: ClusterId = ClusterId(0xffff);

fn assert_refused(status: &Status, reason: &str) {
    assert_eq!(status.code(), Code::FailedPrecondition, "{status}");
    assert_eq!(status.get_details_error_info().unwrap().reason, reason);
}

#[tokio::test]
async fn a_node_of_the_same_cluster_is_admitted() {
    let fixture = PeerFixture::start();
    let peers = channels(CLUSTER);
    let channel = peers.channel(&fixture.address.to_string()).unwrap();
    let response =
        PeerServiceClient::new(channel.clone()).read_clock(peers.request(ReadClockRequest {})).await.unwrap();
    assert_eq!(response.into_inner().unix_ms, 1_234);
    let customer = GetCustomerRequest { workspace: 0, customer_id: "ada".to_owned(), stale: false, overview: false };
    let response = CustomerServiceClient::new(channel).get(peers.request(customer)).await.unwrap();
    assert_eq!(response.into_inner().customer_id, "ada");
}

#[tokio::test]
async fn a_removed_node_learns_of_its_removal() {
    let fixture = PeerFixture::start();
    for (node, removed) in [(NodeId(1), false), (REMOVED_NODE, true)] {
        let peers = PeerChannels::new(PeerIdentity { cluster: CLUSTER, node }, BTreeMap::new(), None);
        let clock = read_clock(&peers, NodeId(1), &fixture.address.to_string(), Duration::from_secs(10)).await.unwrap();
        assert_eq!(clock.removed, removed, "{node}");
    }
}

#[tokio::test]
async fn a_removed_node_is_refused_even_without_tls() {
    let fixture = PeerFixture::start();
    let peers = PeerChannels::new(PeerIdentity { cluster: CLUSTER, node: REFUSED_NODE }, BTreeMap::new(), None);
    let clock = read_clock(&peers, NodeId(1), &fixture.address.to_string(), Duration::from_secs(10)).await;
    assert!(clock.unwrap_err().removed);
    assert!(PeerTransport::new(peers).open(&fixture.member()).await.is_err(), "Raft is refused as well");
}

#[tokio::test]
async fn a_response_from_an_unexpected_node_is_an_error() {
    let fixture = PeerFixture::start();
    let response =
        read_clock(&channels(CLUSTER), NodeId(7), &fixture.address.to_string(), Duration::from_secs(10)).await;
    assert!(response.unwrap_err().to_string().ends_with("this address belongs to node 1"));
}

#[tokio::test]
async fn a_node_of_another_cluster_is_refused_without_learning_the_cluster_id() {
    let fixture = PeerFixture::start();
    let peers = channels(OTHER_CLUSTER);
    let channel = peers.channel(&fixture.address.to_string()).unwrap();
    let status = PeerServiceClient::new(channel.clone()).read_clock(peers.request(ReadClockRequest {})).await;
    let status = status.unwrap_err();
    assert_refused(&status, "OTHER_CLUSTER");
    let named = |text: &str| [CLUSTER, OTHER_CLUSTER].map(|cluster| text.contains(&cluster.to_string()));
    assert_eq!(named(status.message()), [false, true], "{status}");

    let customer = GetCustomerRequest { workspace: 0, customer_id: "ada".to_owned(), stale: false, overview: false };
    let status = CustomerServiceClient::new(channel).get(peers.request(customer)).await.unwrap_err();
    assert_refused(&status, "OTHER_CLUSTER");

    let error = PeerTransport::new(peers).open(&fixture.member()).await.err().expect("Raft is refused as well");
    assert_eq!(named(&error.reason), [false, true], "{error}");
}

#[tokio::test]
async fn a_client_is_referred_to_the_public_port() {
    let fixture = PeerFixture::start();
    let channel = channels(CLUSTER).channel(&fixture.address.to_string()).unwrap();
    let customer =
        Request::new(GetCustomerRequest { workspace: 0, customer_id: "ada".to_owned(), stale: false, overview: false });
    let status = CustomerServiceClient::new(channel).get(customer).await.unwrap_err();
    assert_refused(&status, "NO_PEER");
    assert!(status.message().ends_with("clients must connect to the address in node.grpc"), "{status}");
}
