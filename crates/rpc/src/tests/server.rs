//! Tests the API server's binding, health checks, reflection, shutdown and metrics. `Fixture` runs it over a fake node,
//! in which the customer `ghost` does not exist and `busy` is overloaded.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use futures::StreamExt;
use tonic::{Code, Request};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;

use super::fake_cluster::FakeRouting;
use super::fixture::{Fixture, fake_services};
use super::peers::{CLUSTER, channels};
use crate::server::ApiServer;

#[tokio::test]
async fn a_bind_error_names_the_address() {
    let fixture = Fixture::start().await;
    let error = ApiServer::bind(
        fixture.address,
        fake_services(&Arc::default(), FakeRouting::single_node(), channels(CLUSTER), Arc::default()),
    )
    .err()
    .unwrap();
    let expected = format!("cannot listen on {}: ", fixture.address);
    assert!(error.to_string().starts_with(&expected), "{error}");
}

#[tokio::test]
async fn health_follows_readiness() {
    let fixture = Fixture::start().await;
    let mut client = HealthClient::new(fixture.channel.clone());
    let service = "baton.v1.EventService".to_owned();
    let mut watch = client.watch(HealthCheckRequest { service }).await.unwrap().into_inner();
    let mut seen = Vec::new();
    while seen.last() != Some(&ServingStatus::NotServing) || !seen.contains(&ServingStatus::Serving) {
        let next =
            tokio::time::timeout(Duration::from_secs(5), watch.next()).await.expect("health follows within a second");
        seen.push(next.unwrap().unwrap().status());
        fixture.node.not_ready.store(true, Ordering::SeqCst);
    }
    let overall = client.check(HealthCheckRequest::default()).await.unwrap().into_inner();
    assert_eq!(overall.status(), ServingStatus::NotServing);
    client.check(HealthCheckRequest { service: "baton.admin.v1.BackupService".to_owned() }).await.unwrap();
}

#[tokio::test]
async fn reflection_lists_every_service() {
    let fixture = Fixture::start().await;
    let mut client = ServerReflectionClient::new(fixture.channel.clone());
    let request = ServerReflectionRequest {
        host: String::new(),
        message_request: Some(MessageRequest::ListServices(String::new())),
    };
    let mut responses = client.server_reflection_info(futures::stream::iter([request])).await.unwrap().into_inner();
    let Some(MessageResponse::ListServicesResponse(list)) = responses.next().await.unwrap().unwrap().message_response
    else {
        panic!("no list of services");
    };
    let mut names: Vec<_> = list.service.into_iter().map(|service| service.name).collect();
    names.sort_unstable();
    let expected = [
        "baton.admin.v1.AccessService",
        "baton.admin.v1.BackupService",
        "baton.admin.v1.ClusterService",
        "baton.v1.ApprovalService",
        "baton.v1.BroadcastService",
        "baton.v1.CatalogService",
        "baton.v1.CodeService",
        "baton.v1.ContactService",
        "baton.v1.ConversationService",
        "baton.v1.CustomerService",
        "baton.v1.DefinitionService",
        "baton.v1.DraftService",
        "baton.v1.EventService",
        "baton.v1.FanOutService",
        "baton.v1.FeedService",
        "baton.v1.ImageService",
        "baton.v1.InboxService",
        "baton.v1.InsightService",
        "baton.v1.JourneyService",
        "baton.v1.MessageService",
        "baton.v1.ModelService",
        "baton.v1.ProposalService",
        "baton.v1.SourceService",
        "baton.v1.SuppressionService",
        "baton.v1.SyncService",
        "grpc.health.v1.Health",
        "grpc.reflection.v1.ServerReflection",
    ];
    assert_eq!(names, expected);
}

#[tokio::test]
async fn an_idle_server_shuts_down_immediately() {
    let fixture = Fixture::start().await;
    let ended = tokio::time::timeout(Duration::from_secs(5), fixture.shut_down()).await;
    ended.expect("the server shuts down in time").unwrap().unwrap();
}

#[tokio::test]
async fn call_metrics_have_the_method_and_code() {
    let fixture = Fixture::start().await;
    let mut customers = CustomerServiceClient::new(fixture.channel.clone());
    for customer in ["ada", "ghost", "busy"] {
        let request = pb::GetCustomerRequest { customer_id: customer.to_owned(), ..Default::default() };
        let _response = customers.get(request).await;
    }
    let mut raw_client = tonic::client::Grpc::new(fixture.channel.clone());
    raw_client.ready().await.unwrap();
    let path = "/baton.v1.CustomerService/Guess".parse().unwrap();
    let codec = tonic_prost::ProstCodec::<pb::GetCustomerRequest, pb::Customer>::default();
    let refused = raw_client.unary(Request::new(pb::GetCustomerRequest::default()), path, codec).await.unwrap_err();
    assert_eq!(refused.code(), Code::Unimplemented);
    let expected = ["ok", "not_found", "resource_exhausted"].map(|code| ("CustomerService/Get".to_owned(), code));
    assert_eq!(*fixture.node.calls.lock().unwrap(), expected, "unknown methods are not recorded");
}
