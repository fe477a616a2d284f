//! Tests that events beyond a queue's limit, and requests beyond the port's memory budget, are refused and counted.

use baton_wire::limits::REQUEST_BYTES_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use bytes::Bytes;
use futures::channel::mpsc;
use futures::{SinkExt, StreamExt, stream};
use http_body::Frame;
use http_body_util::StreamBody;
use serde_json::json;
use tests::caller::TestCaller;
use tests::raw::{call, reason};
use tokio::task::JoinSet;
use tonic::body::Body;
use tonic::{Code, Status};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;
use tonic_types::StatusExt;

use crate::harness::{FILE_SINK, NodeProcess, accepted, eventually, get, ingest, track};

const INGEST: &str = "/baton.v1.EventService/Ingest";

#[tokio::test]
async fn events_refused_by_a_full_customer_queue_are_counted_and_accepted_later() {
    let node = NodeProcess::start_with(&format!("{FILE_SINK}[actors]\ncustomer_queue_max = 1\n")).await;
    let seen = |number: usize| track("ana", &format!("m{number}"), "Seen", &json!({}));
    let answers = ingest(node.connection(), (0..50).map(seen).collect()).await.unwrap();
    let taken = answers.iter().take_while(|answer| matches!(answer, EventResult::Accepted(_))).count();
    let EventResult::Retry(retry) = &answers[taken] else { panic!("{answers:?}") };
    assert_eq!(retry.reason, "customer_busy");

    let metrics = get(node.http(), "/metrics").await.unwrap().body;
    let refusals = |bound: &str| {
        let series = format!("baton_refusals_total{{bound=\"{bound}\"}} ");
        metrics.lines().find_map(|line| line.strip_prefix(&series)).map(str::to_owned)
    };
    assert_eq!((refusals("customer_queue"), refusals("shard_queue")), (Some("1".to_owned()), Some("0".to_owned())));
    accepted(node.connection(), vec![seen(taken)]).await;
}

/// Returns a body that declares a message of `length` bytes, and never sends it.
fn unsent_message(length: usize) -> Body {
    let prefix = [&[0][..], &u32::try_from(length).unwrap().to_be_bytes()].concat();
    Body::new(StreamBody::new(
        stream::iter([Ok::<_, Status>(Frame::data(Bytes::from(prefix)))]).chain(stream::pending()),
    ))
}

#[track_caller]
fn assert_overloaded(status: &Status) {
    assert_eq!((status.code(), reason(status).as_str()), (Code::ResourceExhausted, "OVERLOADED"));
    assert!(status.get_details_retry_info().is_some(), "{status}");
}

#[tokio::test(flavor = "multi_thread")]
async fn large_requests_must_retry_while_others_hold_the_memory_and_small_ones_pass() {
    let node = NodeProcess::start().await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    // Twelve of these fill the share of large requests, so the refusal of one shows that the others hold it.
    let mut holders = JoinSet::new();
    for _ in 0..13 {
        let mut channel = caller.channel().await;
        holders
            .spawn(async move { call(&mut channel, INGEST, &[], unsent_message(REQUEST_BYTES_MAX - (9 << 10))).await });
    }
    assert_eq!(holders.join_next().await.unwrap().unwrap(), "OVERLOADED");

    let events = |count: usize, name: &str| -> Vec<_> {
        let padding = json!({"padding": "x".repeat(1_000)});
        (0..count).map(|number| track(&format!("c{number}"), name, "Seen", &padding)).collect()
    };
    let mut client = EventServiceClient::new(caller.channel().await);
    let large = pb::IngestRequest { events: events(20, "large"), ..Default::default() };
    assert_overloaded(&client.ingest(large.clone()).await.unwrap_err());
    accepted(node.connection(), events(1, "small")).await;

    let large_json = format!("{{}}{}", " ".repeat(100_000));
    let refused = caller.post(INGEST, &large_json).await;
    assert_eq!((refused.status, refused.header("retry-after")), (429, Some("1")), "{refused:?}");
    for (body, status) in [(large_json.as_str(), 429), ("{}", 200)] {
        let without_length = ["-H", "transfer-encoding: chunked", "--json", body];
        assert_eq!(caller.curl(&caller.url(INGEST), &without_length).await.status, status);
    }

    let (mut requests, sent) = mpsc::channel(1);
    let mut responses = client.ingest_stream(sent).await.unwrap().into_inner();
    requests
        .send(pb::IngestStreamRequest { workspace: 0, first_sequence: 1, events: events(1, "streamed") })
        .await
        .unwrap();
    while responses.message().await.unwrap().unwrap().acknowledged_sequence < 1 {}
    requests
        .send(pb::IngestStreamRequest { workspace: 0, first_sequence: 2, events: events(20, "large") })
        .await
        .unwrap();
    assert_overloaded(&responses.message().await.unwrap_err());

    let metrics = get(node.http(), "/metrics").await.unwrap().body;
    assert!(metrics.contains("baton_access_refusals_total{reason=\"memory\"} 5"), "{metrics}");
    let mut health = HealthClient::new(caller.channel().await);
    let needs_no_key = health.check(HealthCheckRequest { service: "x".repeat(100_000) }).await;
    assert_eq!(needs_no_key.unwrap_err().code(), Code::NotFound, "such methods have a budget of their own");

    let padded_health = caller.post("/baton.admin.v1.ClusterService/GetHealth", &large_json).await;
    assert_eq!(padded_health.status, 200, "and so have operators: {padded_health:?}");

    holders.shutdown().await;
    eventually("the memory has returned", async || client.ingest(large.clone()).await.ok()).await;
    assert_eq!(caller.post(INGEST, &large_json).await.status, 200);
}
