//! Three nodes export their spans to an independent OTLP receiver.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig, ReservedPort};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::events::track;
use tests::fake_http::{FakeHttpServer, FakeResponse};
use tests::waiting::eventually;
use tokio::process::Command;

use crate::shell::SOURCES;
use crate::{Skipped, libraries};

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: note, text: 'Hello {{ event.properties.name }}'}
---
{kind: Journey, id: receipt, category: transactional, entry: {event: Ordered}, steps: [{id: note, message: {channel: app, template: note}}]}
";

/// Occurs in every customer id, message id, property and provider response.
const PERSONAL: &str = "zebediah";

const INGEST: &str = "baton.v1.EventService/Ingest";
const CUSTOMERS: usize = 12;

/// The ids of the caller's span, and of its traces.
const CALLER: u128 = 0xca11;
const SAMPLED: u128 = 1;
const NOT_SAMPLED: u128 = 2;
const STREAMED: u128 = 3;

#[derive(Debug)]
struct Span {
    trace: u128,
    parent: u128,
    name: String,
    node: String,
    has_failed: bool,
}

pub(crate) async fn from_the_call_to_the_provider() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let port = ReservedPort::reserve().unwrap();
    libraries::for_python(directory.path()).await?;
    let received = directory.path().join("received");
    let mut receiver = Command::new(directory.path().join("venv/bin/python"));
    receiver.arg(format!("{SOURCES}/tests/external/traces/receiver.py")).arg(port.address().port().to_string());
    let _receiver = receiver.stdout(fs::File::create(&received).unwrap()).kill_on_drop(true).spawn().unwrap();
    eventually("the receiver listens", async || TcpStream::connect(port.address()).ok()).await;
    let (header, headers) = mpsc::sync_channel(1_000);
    let has_failed = AtomicBool::new(false);
    let provider = FakeHttpServer::start(move |request| {
        let traced = request.headers.get("traceparent").map(|value| header.send(value.clone()).unwrap());
        let status = if traced.is_none() || has_failed.swap(true, Ordering::Relaxed) { 200 } else { 500 };
        FakeResponse { status, body: PERSONAL.to_owned(), ..FakeResponse::default() }
    });
    let provider = provider.await;
    let mut disabled = start(&port, &provider, 1, "OTEL_SDK_DISABLED", "true").await;
    let caller = TestCaller::new(disabled.node(1).endpoint());
    let sampled = format!("traceparent: 00-{NOT_SAMPLED:032x}-{CALLER:016x}-01");
    assert_eq!(
        caller.curl(&caller.url(&format!("/{INGEST}")), &["--json", "{}", "--header", &sampled]).await.status,
        200
    );
    disabled.stop().await.unwrap();
    let mut cluster = start(&port, &provider, 3, "OTEL_SERVICE_NAME", "journeys-eu").await;
    send(&TestCaller::new(cluster.node(1).endpoint())).await;

    let sends =
        |spans: &BTreeMap<_, Span>| spans.values().filter(|span| span.name == "send" && !span.has_failed).count();
    eventually("all messages are sent", async || (sends(&read(&received)) == 2 * CUSTOMERS).then_some(())).await;
    cluster.stop().await.unwrap();
    let spans = read(&received);
    let mut paths = BTreeSet::new();
    for header in headers.try_iter() {
        let ids: Vec<_> = header.split('-').map(|part| u128::from_str_radix(part, 16).unwrap()).collect();
        let mut path: Vec<_> = std::iter::successors(spans.get(&ids[2]), |span| spans.get(&span.parent)).collect();
        path.reverse();
        assert!(path[0].parent == CALLER && path.iter().all(|span| span.trace == ids[1]), "{path:?}");
        paths.insert(path.iter().map(|span| span.name.as_str()).collect::<Vec<_>>().join(" > "));
    }
    for call in [INGEST.to_owned(), format!("{INGEST} > forward > {INGEST}"), format!("{INGEST}Stream")] {
        assert!(paths.contains(&format!("{call} > decide > commit > send")), "{paths:#?}");
    }
    let nodes: BTreeSet<_> = spans.values().filter(|span| span.trace == SAMPLED).map(|span| &span.node).collect();
    assert_eq!(nodes.len(), 3);
    for name in ["send", "not accepted"] {
        assert!(spans.values().any(|span| span.name == name && span.has_failed), "{name}");
    }
    assert_eq!(spans.values().map(|span| span.trace).collect::<BTreeSet<_>>(), [SAMPLED, STREAMED].into());
    let exported = fs::read_to_string(received).unwrap();
    assert!(exported.contains("journeys-eu") && !exported.contains(PERSONAL));
    Ok(format!("{} spans", spans.len()))
}

async fn start(
    receiver: &ReservedPort,
    provider: &FakeHttpServer,
    nodes: usize,
    variable: &str,
    value: &str,
) -> LocalCluster {
    let mut config = LocalClusterConfig {
        shard_count: 3,
        elections: Some(ElectionTimeouts::RELAXED),
        ..LocalClusterConfig::temporary(baton(), nodes)
    };
    config.every_node.environment.insert(variable.to_owned(), value.to_owned());
    let settings = format!(
        "telemetry = {{otlp_endpoint = 'http://{}', trace_ratio = 0}}
        delivery.providers.own = {{type = 'webhook', url = '{}', secret = 'whsec_{}'}}
        delivery.channels.app.providers = ['own']",
        receiver.address(),
        provider.origin(),
        BASE64_STANDARD.encode([7; 24]),
    );
    config.every_node.settings = settings.parse().unwrap();
    LocalCluster::start(config).await.unwrap()
}

/// Sends an order for each customer in each of the traces.
async fn send(caller: &TestCaller) {
    caller.until_settled().await;
    caller.apply(DOCUMENTS).await;
    let mut service = EventServiceClient::new(caller.channel().await);
    for trace in [NOT_SAMPLED, SAMPLED, STREAMED] {
        let order = |n| track(&format!("{PERSONAL}-{trace}-{n}"), PERSONAL, "Ordered", &json!({"name": PERSONAL}));
        let mut request = tonic::Request::new((0..CUSTOMERS).map(order).collect());
        let header = format!("00-{trace:032x}-{CALLER:016x}-0{}", u8::from(trace != NOT_SAMPLED));
        request.metadata_mut().insert("traceparent", header.parse().unwrap());
        request.metadata_mut().insert("tracestate", format!("user={PERSONAL}").parse().unwrap());
        if trace == STREAMED {
            let batch =
                |events| futures::stream::iter([pb::IngestStreamRequest { workspace: 0, first_sequence: 1, events }]);
            let mut responses = service.ingest_stream(request.map(batch)).await.unwrap().into_inner();
            while responses.message().await.unwrap().is_some() {}
        } else {
            service.ingest(request.map(|events| pb::IngestRequest { events, ..Default::default() })).await.unwrap();
        }
    }
    // More than a customer's queue holds.
    let events = (0..70).map(|n| track(PERSONAL, &n.to_string(), PERSONAL, &json!({}))).collect();
    let mut request = tonic::Request::new(pb::IngestRequest { events, ..Default::default() });
    request.metadata_mut().insert("traceparent", format!("00-{SAMPLED:032x}-{CALLER:016x}-01").parse().unwrap());
    service.ingest(request).await.unwrap();
}

/// The spans that the receiver has printed, by id.
fn read(file: &Path) -> BTreeMap<u128, Span> {
    let list = |value: &Value| value.as_array().unwrap().clone();
    let id = |value: &Value| {
        let bytes = BASE64_STANDARD.decode(value.as_str().unwrap_or_default()).unwrap();
        bytes.into_iter().fold(0, |id, byte| id << 8 | u128::from(byte))
    };
    let text = fs::read_to_string(file).unwrap();
    let mut spans = BTreeMap::new();
    for batch in text.lines().flat_map(str::parse::<Value>).flat_map(|request| list(&request["resourceSpans"])) {
        let attributes = list(&batch["resource"]["attributes"]);
        let node = attributes.iter().find(|attribute| attribute["key"] == "service.instance.id").unwrap();
        for span in list(&batch["scopeSpans"][0]["spans"]) {
            let trace = id(&span["traceId"]);
            let parent = id(&span["parentSpanId"]);
            let name = span["name"].as_str().unwrap().to_owned();
            let node = node.to_string();
            let has_failed = span["status"]["code"] == "STATUS_CODE_ERROR";
            spans.insert(id(&span["spanId"]), Span { trace, parent, name, node, has_failed });
        }
    }
    spans
}
