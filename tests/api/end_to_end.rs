//! Tests the main path on one node: documents are published, an event causes a message, and both can be queried before
//! and after a restart.

use std::collections::BTreeSet;

use baton_providers::file::read;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use baton_wire::pb::v1::explain_request::Subject;
use serde_json::json;
use tonic::transport::Endpoint;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;

use crate::harness::{NodeProcess, accepted, apply, eventually, get, read_timeline, result, track};

/// One event, one message.
const DOCUMENTS: &str = "
kind: Channel
id: app
type: webhook
---
kind: Template
id: welcome
subject: Welcome
text: Hello {{ customer.id }}, you chose {{ vars.plan }}
vars: {plan: {}}
---
kind: Journey
id: greeting
category: transactional
entry: {event: Signed Up}
steps:
  - {id: hello, message: {channel: app, template: welcome, vars: {plan: context.plan}}}
";

fn signed_up() -> pb::Event {
    track("ana", "m-1", "Signed Up", &json!({"plan": "pro"}))
}

/// The only send of a customer, once it is accepted.
async fn delivered(node: &NodeProcess, customer: &str) -> pb::Message {
    let request = pb::ListMessagesRequest { customer_id: customer.to_owned(), ..Default::default() };
    eventually("the message is accepted", async || {
        let listed = node.connection().messages().list(request.clone()).await.unwrap().into_inner();
        let [message] = &listed.messages[..] else { return None };
        (message.state == "accepted").then(|| message.clone())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_becomes_a_message_that_explains_itself_and_outlives_a_restart() {
    let mut node = NodeProcess::start().await;
    assert_eq!(apply(&node, DOCUMENTS).await, 1);
    let positions = accepted(node.connection(), vec![signed_up()]).await;
    assert!(positions[0].epoch > 0 && positions[0].seq > 0, "{positions:?}");

    let message = delivered(&node, "ana").await;
    assert_eq!((message.journey.as_str(), message.step.as_str(), message.visit), ("greeting", "hello", 1));
    let sink = read(&node.sink()).unwrap();
    assert_eq!((sink.attempts.len(), sink.torn), (1, 0));
    assert_eq!(sink.attempts[0].send_id.to_string(), message.id);
    assert_eq!(sink.attempts[0].json["message"]["body"], "Hello ana, you chose pro");
    assert_eq!(sink.attempts[0].json["customer_id"], "ana");

    let before = read_timeline(node.connection(), "ana").await;
    node.stop().await;
    node.start_again().await;
    let after = read_timeline(node.connection(), "ana").await;
    assert_eq!(after.entries, before.entries, "a restart keeps everything");
    assert_eq!(delivered(&node, "ana").await, message);
    assert!(matches!(result(node.connection(), signed_up()).await, EventResult::Duplicate(_)));
    assert_eq!(apply(&node, DOCUMENTS).await, 1, "what is published already makes no version");

    let subject = Some(Subject::Message(message.id.clone()));
    let request =
        pb::ExplainRequest { workspace: 0, customer_id: "ana".to_owned(), subject, stale: false, as_of: None };
    let explained = node.connection().customers().explain(request).await.unwrap().into_inner();
    assert_eq!(explained.message, Some(pb::Message { shard: None, ..message.clone() }), "the shard is said in lists");
    let outcomes: Vec<&str> = explained.records.iter().map(|record| record.fate.as_str()).collect();
    assert_eq!(outcomes, ["released", "permitted", "accepted"]);
    let released = &explained.records[0];
    assert!(released.cause.contains("m-1"), "{}", released.cause);
    assert!(released.checks.iter().any(|check| check.name == "reachability" && check.passed), "{:?}", released.checks);
    assert_eq!(read(&node.sink()).unwrap().attempts.len(), 1, "nothing was sent again");
}

#[tokio::test(flavor = "multi_thread")]
async fn duplicate_is_reported_and_changes_nothing() {
    let node = NodeProcess::start().await;
    apply(&node, DOCUMENTS).await;
    let connection = node.connection();
    accepted(connection, vec![signed_up()]).await;
    delivered(&node, "ana").await;
    let before = read_timeline(connection, "ana").await;
    let repeated = track("ana", "m-1", "Signed Up", &json!({"plan": "other"}));
    for event in [signed_up(), repeated] {
        assert!(matches!(result(connection, event).await, EventResult::Duplicate(_)));
    }
    let of_another = track("ben", "m-1", "Signed Up", &json!({"plan": "free"}));
    assert!(matches!(result(connection, of_another).await, EventResult::Accepted(_)), "an id is one customer's");
    assert_eq!(read_timeline(connection, "ana").await.entries, before.entries);
}

#[tokio::test(flavor = "multi_thread")]
async fn node_serves_reflection_health_and_metrics() {
    let node = NodeProcess::start().await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![signed_up()]).await;
    delivered(&node, "ana").await;

    let channel = Endpoint::from_shared(node.endpoint().to_owned()).unwrap().connect().await.unwrap();
    // Health follows readiness, a second behind it at most.
    eventually("the health service says serving", async || {
        let response = HealthClient::new(channel.clone()).check(HealthCheckRequest::default()).await.unwrap();
        (response.into_inner().status() == ServingStatus::Serving).then_some(())
    })
    .await;
    assert_eq!(
        services(channel).await,
        BTreeSet::from(
            [
                "baton.admin.v1.AccessService",
                "baton.admin.v1.BackupService",
                "baton.admin.v1.ClusterService",
                "baton.v1.ApprovalService",
                "baton.v1.BroadcastService",
                "baton.v1.CatalogService",
                "baton.v1.CodeService",
                "baton.v1.ContactService",
                "baton.v1.ConversationService",
                "baton.v1.ImageService",
                "baton.v1.CustomerService",
                "baton.v1.DefinitionService",
                "baton.v1.DraftService",
                "baton.v1.EventService",
                "baton.v1.FanOutService",
                "baton.v1.FeedService",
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
            ]
            .map(str::to_owned)
        )
    );

    assert_eq!(get(node.http(), "/livez").await.unwrap().status, 200);
    assert_eq!(get(node.http(), "/readyz").await.unwrap().status, 200);
    assert_eq!(get(node.http(), "/nothing").await.unwrap().status, 404);
    let metrics = get(node.http(), "/metrics").await.unwrap();
    assert_eq!(metrics.status, 200);
    let metrics = metrics.body;
    for series in METRICS {
        assert!(metrics.contains(&format!("# TYPE baton_{series} ")), "{series} is missing in\n{metrics}");
    }
    for line in
        ["baton_events_total{result=\"accepted\"} 1", "baton_deliveries_total{channel=\"app\",outcome=\"accepted\"} 1"]
    {
        assert!(metrics.lines().any(|other| other == line), "{line} is missing in\n{metrics}");
    }
}

/// Dashboards and alerts depend on these names, so they must not change.
const METRICS: [&str; 18] = [
    "events",
    "refusals",
    "deliveries",
    "decision_seconds",
    "delivery_seconds",
    "batch_decisions",
    "active_customers",
    "customer_reads",
    "log_append_seconds",
    "log_sync_seconds",
    "apply_lag_entries",
    "timers_due",
    "timers_fired",
    "timers_late",
    "timer_lateness_seconds",
    "outbox_sends",
    "outbox_oldest_age_seconds",
    "wake_source_violations",
];

async fn services(channel: tonic::transport::Channel) -> BTreeSet<String> {
    let ask = ServerReflectionRequest {
        host: String::new(),
        message_request: Some(MessageRequest::ListServices(String::new())),
    };
    let mut client = ServerReflectionClient::new(channel);
    let mut answers = client.server_reflection_info(futures::stream::iter([ask])).await.unwrap().into_inner();
    match answers.message().await.unwrap().unwrap().message_response {
        Some(MessageResponse::ListServicesResponse(list)) => list.service.into_iter().map(|one| one.name).collect(),
        other => panic!("{other:?}"),
    }
}
