//! Tests that each request limit has a clear error and a metric, and that other clients are still served.

use std::time::Duration;

use baton_local_cluster::LocalCluster;
use bytes::Bytes;
use http_body::Frame;
use http_body_util::{Full, StreamBody};
use tests::caller::TestCaller;
use tests::raw::{call, empty};
use tokio::time::Instant;
use tonic::Status;
use tonic::body::Body;

use crate::harness::{TestEventStream, eventually, start_secured};

const INGEST: &str = "/baton.v1.EventService/Ingest";

async fn assert_counted(cluster: &LocalCluster, reasons: &[&str]) {
    let (_, metrics) = TestCaller::admin(cluster, 1).get(cluster.node(1).http(), "/metrics").await;
    for reason in reasons {
        assert!(metrics.contains(&format!("baton_access_refusals_total{{reason=\"{reason}\"}}")), "{reason}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_beyond_a_limit_get_a_specific_error() {
    let (cluster, admin) = start_secured("limits = {streams_max = 1, request_seconds = 3}").await;
    let mut channel = admin.channel().await;
    let a_gigabyte = Body::new(Full::new(Bytes::from_static(&[0, 0x40, 0, 0, 0])));
    assert_eq!(call(&mut channel, INGEST, &[], a_gigabyte).await, "OutOfRange");
    assert_eq!(call(&mut channel, INGEST, &[("grpc-encoding", "gzip")], empty()).await, "Unimplemented");
    let never = Body::new(StreamBody::new(futures::stream::pending::<Result<Frame<Bytes>, Status>>()));
    assert_eq!(call(&mut channel, INGEST, &[], never).await, "REQUEST_TOO_SLOW");

    let paced = admin.with_key("create paced --role ingest --rate 2").await;
    let began = Instant::now();
    let mut stream = TestEventStream::open(&paced).await.unwrap();
    for _ in 0..5 {
        stream.send().await.unwrap();
    }
    assert!(began.elapsed() >= Duration::from_secs(2), "a stream is held to the rate");
    assert_eq!(TestEventStream::open(&admin).await.err().unwrap(), "BOUND_REACHED");
    drop(stream);
    eventually("its place is free", async || TestEventStream::open(&admin).await.ok()).await;
    let mut paced = paced.channel().await;
    eventually("the rate is used up", async || {
        (call(&mut paced, INGEST, &[], empty()).await == "KEY_RATE").then_some(())
    })
    .await;

    let mistyped = TestCaller { key: Some("baton_mistyped".to_owned()), ..admin };
    let is_delayed =
        async || mistyped.get(cluster.node(1).http(), "/metrics").await.1.contains("are delayed").then_some(());
    eventually("many failures are noticed", is_delayed).await;
    assert_eq!(call(&mut channel, INGEST, &[], empty()).await, "OK", "a good key from the same address still works");
    assert_counted(&cluster, &["too_large", "compressed", "slow", "streams", "rate", "unknown_key", "many_failures"])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn full_listener_evicts_only_unauthenticated_connections() {
    let (cluster, admin) = start_secured("limits.connections_max = 2").await;
    let mut stream = TestEventStream::open(&admin).await.unwrap();
    let mut stranger = TestCaller { key: None, ..admin.clone() }.channel().await;
    assert_eq!(call(&mut stranger, INGEST, &[], empty()).await, "KEY_REQUIRED");
    let mut surplus = admin.channel().await;
    assert_eq!(call(&mut surplus, INGEST, &[], empty()).await, "BOUND_REACHED");
    eventually("there is room", async || (call(&mut surplus, INGEST, &[], empty()).await == "OK").then_some(())).await;
    stream.send().await.unwrap();
    assert_counted(&cluster, &["connections", "no_key"]).await;
}
