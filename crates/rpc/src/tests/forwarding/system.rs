//! Calls about the cluster are answered where the system group is led.

use std::sync::atomic::Ordering;

use baton_ports::routing::Route;
use baton_wire::pb::v1::ResumeCustomerRequest;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use super::{Two, first};
use crate::tests::fixture::Fixture;
use crate::tests::peers::PeerPort;
use crate::tests::scripted_cluster::{ScriptedRouting, no_leader, node};

async fn decide(asked: &Fixture, customer: &str) -> Result<(), Status> {
    let request = ResumeCustomerRequest { customer_id: customer.to_owned(), ..Default::default() };
    CustomerServiceClient::new(asked.channel.clone()).resume(request).await.map(drop)
}

#[tokio::test]
async fn the_leader_of_the_system_group_decides() {
    let second = PeerPort::with(ScriptedRouting::alone());
    let peer = node(2, &second.address.to_string());
    let first = first(peer.clone(), |routing| routing.lead_system(Route::Peer(peer))).await;
    decide(&first, "ada").await.unwrap();
    assert_eq!([&first.scripted, &second.scripted].map(|node| node.got.load(Ordering::SeqCst)), [0, 1]);

    let status = decide(&first, "wrong").await.unwrap_err();
    assert_eq!(status.get_details_bad_request().unwrap().field_violations[0].field, "until", "details come back whole");
}

#[tokio::test]
async fn nothing_is_decided_without_a_leader() {
    let two = Two::start_with(|routing| routing.lead_system(no_leader())).await;
    assert_eq!(decide(&two.first, "ada").await.unwrap_err().code(), Code::Unavailable);
}
