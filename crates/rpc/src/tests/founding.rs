//! A node without a cluster founds one and refuses everything else.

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

use super::scripted_cluster::TOKEN;
use crate::peer::join::JoinToken;
use crate::server::founding::{FoundRequest, Founded, FoundingServer};

const ID: &str = "000000000000000000000000000000ff";

async fn init(channel: &Channel, nodes: u32, cluster_id: &str) -> Result<(String, String), Status> {
    let request = InitRequest { nodes, cluster_id: cluster_id.to_owned(), by: "ada".to_owned() };
    let founded = ClusterServiceClient::new(channel.clone()).init(request).await?.into_inner();
    Ok((founded.cluster_id, founded.join_token))
}

#[tokio::test]
async fn a_node_without_a_cluster_founds_one_and_refuses_everything_else() {
    let found = |request: FoundRequest| {
        Ok(Founded {
            cluster: request.cluster.unwrap(),
            token: JoinToken(TOKEN.to_owned()),
            seed: "node-1:7401".to_owned(),
        })
    };
    let server =
        FoundingServer::bind((Ipv4Addr::LOCALHOST, 0).into(), Arc::new(found), super::scripted_access::entrance())
            .unwrap();
    let address = server.local_addr();
    let (founded, ended) = oneshot::channel::<()>();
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
    assert_eq!(init(&channel, 3, ID).await.unwrap(), (ID.to_owned(), TOKEN.to_owned()));

    founded.send(()).unwrap();
    let ended = tokio::time::timeout(Duration::from_secs(5), server).await;
    ended.expect("it makes place for the server of the cluster").unwrap().unwrap();
}
