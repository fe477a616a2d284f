//! Compares ingestion throughput from Kafka, NATS and gRPC. Each run has a new cluster.
//!
//! Before timing starts, the records are at the broker and the gRPC events in memory. Brokers, client and nodes share
//! one machine.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use baton_wire::pb::v1 as pb;
use clap::Parser;
use jiff::Timestamp;
use serde_json::{Value, json};
use tests::broker::{BrokerProcess, TestBrokerKind};
use tokio::time::{Instant, sleep};

const EVENT_MAPPING: &str =
    "{customer: item.user, event: Product Viewed, id: item.id, timestamp: item.at, properties: item.properties}";

/// Compares ingestion through gRPC, Kafka and NATS.
#[derive(Debug, Clone, Copy, Parser)]
struct Options {
    /// Events per round; the Kafka test broker keeps about a million
    #[arg(long, default_value_t = 300_000)]
    events: usize,
    /// Number of customers that the events are spread over
    #[arg(long, default_value_t = 10_000)]
    customers: usize,
    /// Nodes of the cluster
    #[arg(long, default_value_t = 1)]
    nodes: usize,
    /// Rounds per method
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    #[expect(clippy::disallowed_methods, reason = "the events need current timestamps")]
    let at = Timestamp::now().to_string();
    let record = |n: usize| {
        let properties = json!({"sku": format!("SKU-{}", n % 500), "price": n % 100, "currency": "EUR"});
        let user = format!("c{}", n % options.customers);
        (user.clone(), json!({"user": user, "id": n.to_string(), "at": at, "properties": properties}))
    };
    let records: Vec<_> = (0..options.events).map(record).collect();
    let mut transports = vec![("gRPC", None, Vec::new())];
    for (name, kind) in [("Kafka", TestBrokerKind::Kafka), ("NATS", TestBrokerKind::Nats)] {
        #[expect(clippy::default_trait_access, reason = "the type's crate is not a direct dependency")]
        let server = BrokerProcess::start(kind, Default::default()).await.map_err(|missing| anyhow!(missing))?;
        server.produce(records.iter().map(|(key, value)| (key.clone(), value.to_string())).collect()).await;
        transports.push((name, Some(server), Vec::new()));
    }
    for _ in 0..options.rounds {
        for (_, server, times) in &mut transports {
            times.push(time_ingestion(&binary, options.nodes, server.as_ref(), &records).await?);
            times.sort();
        }
    }
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    let rate = |time: &Duration| options.events as f64 / time.as_secs_f64();
    let median = |times: &[Duration]| times.get(times.len() / 2).map_or(0.0, rate);
    for (name, _, times) in &transports {
        let all: Vec<String> = times.iter().map(|time| format!("{:.0}", rate(time))).collect();
        let ratio = median(times) / median(&transports[0].2);
        let median = median(times);
        writeln!(std::io::stdout(), "{name:<6} {median:>7.0} events/s  {ratio:.2} of gRPC  ({})", all.join(", "))?;
    }
    Ok(())
}

/// How long a new cluster takes for all events: from a broker, or else by gRPC.
async fn time_ingestion(
    binary: &Path,
    nodes: usize,
    server: Option<&BrokerProcess>,
    records: &[(String, Value)],
) -> anyhow::Result<Duration> {
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).context("cannot create a temporary directory")?;
    let mut config = LocalClusterConfig::new(binary, nodes);
    config.directory = Some(directory.path().join("cluster"));
    if let Some(server) = server {
        config.every_node.settings = format!("sources.connections.shop = {{{}}}", server.connection()).parse()?;
    }
    let cluster = LocalCluster::start(config).await?;
    let client = Client::connect(ClientConfig::to(cluster.endpoints()))?;
    match server {
        Some(server) => read(&client, server, records.len() as u64).await,
        None => send(&client, records).await,
    }
}

async fn send(client: &Client, records: &[(String, Value)]) -> anyhow::Result<Duration> {
    let event = |(customer, record): &(String, Value)| {
        let text = |name: &str| record[name].as_str().unwrap_or_default();
        let event = tests::events::track(customer, text("id"), "Product Viewed", &record["properties"]);
        pb::Event { timestamp: text("at").to_owned(), ..event }
    };
    let events = records.iter().map(event).collect();
    let began = Instant::now();
    ensure!(
        client.ingest(events).await.iter().all(|answer| matches!(answer, Answer::Accepted(_))),
        "not every event was taken"
    );
    Ok(began.elapsed())
}

async fn read(client: &Client, server: &BrokerProcess, records: u64) -> anyhow::Result<Duration> {
    let text = format!("{{kind: Source, id: views, {}, events: [{EVENT_MAPPING}]}}", server.origin(""));
    let files = vec![pb::DocumentFile { name: "views.yaml".to_owned(), text }];
    let request = pb::ApplyRequest { files, ..Default::default() };
    client.tell(request, async |node, request| node.definitions().apply(request).await).await?;
    let began = Instant::now();
    loop {
        sleep(Duration::from_millis(100)).await;
        let request = pb::ListSourcesRequest::default();
        let listed = client.ask(request, async |node, request| node.sources().list(request).await).await?;
        let source = listed.sources.first().context("the source is not published")?;
        ensure!(source.problems.is_empty() && source.set_aside == 0, "{source:?}");
        if source.events == records {
            return Ok(began.elapsed());
        }
        let has_ended = source.partitions.iter().all(|it| it.end_offset == Some(it.next_offset));
        ensure!(!has_ended || began.elapsed().as_secs() < 60, "the broker has not kept all records: ask for fewer");
    }
}
