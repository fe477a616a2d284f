//! Tests the `BootstrapServer`, which runs on a node without a cluster: it serves `Init`, which creates one, and
//! refuses other calls.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use baton_wire::pb::admin::v1::{GetClusterRequest, InitRequest};
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use baton_wire::pb::v1::{GetCustomerRequest, IngestRequest};
use tokio::sync::oneshot;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};
use tonic_types::StatusExt;

use super::fake_cluster::JOIN_TOKEN;
use crate::peer::join::JoinToken;
use crate::server::bootstrap::{BootstrapRequest, BootstrapResponse, BootstrapServer};

const CLUSTER_ID: &str = "000000000000000000000000000000ff";

/// Calls `Init`, and returns the cluster id and the join token.
async fn init(channel: &Channel, nodes: u32, cluster_id: &str) -> Result<(String, String), Status> {
    let request = InitRequest { nodes, cluster_id: cluster_id.to_owned(), by: "ada".to_owned() };
    let response = ClusterServiceClient::new(channel.clone()).init(request).await?.into_inner();
    Ok((response.cluster_id, response.join_token))
}

#[tokio::test]
async fn a_node_without_a_cluster_serves_only_init() {
    let init_cluster = |request: BootstrapRequest| {
        Ok(BootstrapResponse {
            cluster: request.cluster.unwrap(),
            token: JoinToken(JOIN_TOKEN.to_owned()),
            seed: "node-1:7401".to_owned(),
        })
    };
    let server = BootstrapServer::bind(
        (Ipv4Addr::LOCALHOST, 0).into(),
        Arc::new(init_cluster),
        super::fake_access::server_options(),
    )
    .unwrap();
    let address = server.local_addr();
    let (shutdown, ended) = oneshot::channel::<()>();
    let server = tokio::spawn(server.run(Box::pin(async move {
        let _ = ended.await;
    })));
    let channel = Endpoint::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();

    let customer = GetCustomerRequest { workspace: 0, customer_id: "ada".to_owned(), stale: false, overview: false };
    let refused = [
        CustomerServiceClient::new(channel.clone()).get(customer).await.unwrap_err(),
        EventServiceClient::new(channel.clone()).ingest(IngestRequest::default()).await.unwrap_err(),
        ClusterServiceClient::new(channel.clone()).get_cluster(GetClusterRequest {}).await.unwrap_err(),
    ];
    for status in refused {
        assert_eq!(status.code(), Code::FailedPrecondition, "{status}");
        let expected = "this node is not part of a cluster: run `baton cluster init`";
        assert!(status.message().starts_with(expected), "{status}");
        assert_eq!(status.get_details_error_info().unwrap().reason, "CLUSTER_STATE");
    }
    assert_eq!(init(&channel, 3, CLUSTER_ID).await.unwrap(), (CLUSTER_ID.to_owned(), JOIN_TOKEN.to_owned()));

    shutdown.send(()).unwrap();
    let ended = tokio::time::timeout(Duration::from_secs(5), server).await;
    ended.expect("the bootstrap server shuts down in time").unwrap().unwrap();
}
