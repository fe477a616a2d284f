//! Tests that each request limit has a clear error and a metric, and that other clients are still served.

use std::time::Duration;

use baton_local_cluster::LocalCluster;
use baton_wire::limits::REQUEST_BYTES_MAX;
use baton_wire::pb::v1 as pb;
use bytes::Bytes;
use http_body::Frame;
use http_body_util::{Full, StreamBody};
use prost::Message;
use serde_json::json;
use tests::caller::TestCaller;
use tests::curl::curl;
use tests::events::track;
use tests::raw::{call, empty};
use tokio::time::Instant;
use tonic::Status;
use tonic::body::Body;

use crate::harness::{NodeProcess, TestEventStream, eventually, gzip, start_secured};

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
    assert_eq!(call(&mut channel, INGEST, &[("grpc-encoding", "zstd")], empty()).await, "Unimplemented");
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
async fn a_gzip_request_is_accepted_within_the_limit_of_its_uncompressed_size() {
    let node = NodeProcess::start().await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    let mut channel = caller.channel().await;
    let events = vec![track("ada", "packed", "Packed", &json!({}))];
    let request = gzip(&pb::IngestRequest { events, ..Default::default() }.encode_to_vec());
    let bomb = gzip(&vec![0; REQUEST_BYTES_MAX + 1]);
    let disguised = [&bomb[..], &[9, 0, 0, 0]].concat();
    for (message, expected) in [
        (&request[..], "OK"),
        (&bomb, "OutOfRange"),
        (&disguised, "InvalidArgument"),
        (&request[1..], "InvalidArgument"),
    ] {
        let framed = [&[1][..], &u32::try_from(message.len()).unwrap().to_be_bytes(), message].concat();
        // The boundaries of frames need not be those of the message.
        let frames: Vec<_> =
            framed.chunks(3).map(|part| Ok::<_, Status>(Frame::data(Bytes::copy_from_slice(part)))).collect();
        let body = if message.len() < 100 {
            Body::new(StreamBody::new(futures::stream::iter(frames)))
        } else {
            Body::new(Full::new(Bytes::from(framed)))
        };
        assert_eq!(call(&mut channel, INGEST, &[("grpc-encoding", "gzip")], body).await, expected);
    }
    assert!(caller.run("customer timeline ada").await.contains("Packed"));

    let url = caller.url("/baton.v1.CustomerService/Get");
    let words = [&url, "--data-binary", "@-", "-H", "content-type: application/json", "-H", "content-encoding: gzip"];
    for (body, status) in
        [(gzip(br#"{"customer_id": "ada"}"#), 200), (bomb, 413), (disguised, 400), (b"{} plain".to_vec(), 400)]
    {
        assert_eq!(curl(&words, &body).await.status, status);
    }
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
