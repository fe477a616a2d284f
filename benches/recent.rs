//! Compares the cost of a broadcast with recently viewed products for customers with short and with long histories.
//!
//! Both groups are on one node, which is restarted before each broadcast, so that their events are only on disk.

use std::io::Write;
use std::time::Duration;

use anyhow::{Context, ensure};
use baton_client::{Answer, Client};
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use baton_wire::pb::v1 as pb;
use benches::process::processor_seconds;
use clap::Parser;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::{identify, track};
use tokio::time::{Instant, sleep};

const SETTINGS: &str = "
delivery.providers.out = {type = 'file', path = 'sent.jsonl'}
delivery.channels.email.providers = ['out']
";

/// The number of events that each customer of a group has.
const HISTORIES: [usize; 2] = [20, 1_000];

const PRODUCTS: usize = 50;

/// Broadcasts per group. The cheapest counts, because background work can only add to the cost.
const TURNS: usize = 3;

/// The run fails if a restart or a broadcast takes longer than this.
const WAIT_MAX: Duration = Duration::from_mins(10);

/// Measures the CPU time of broadcasts with recently viewed products.
#[derive(Debug, Clone, Copy, Parser)]
struct Options {
    /// Number of customers in each group
    #[arg(long, default_value_t = 2_000)]
    customers: usize,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let Options { customers, .. } = Options::parse();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let mut config = LocalClusterConfig::new(&binary, 1);
    config.directory = Some(directory.path().join("cluster"));
    config.every_node.settings = SETTINGS.parse()?;
    let mut cluster = LocalCluster::start(config).await?;
    let caller = TestCaller::new(cluster.node(1).endpoint());
    caller.apply(&documents()).await;
    for events in HISTORIES {
        create_customers(&caller.client(), customers, events).await?;
    }

    let mut cheapest = [f64::MAX; 2];
    for turn in 0..TURNS {
        for (events, cheapest) in HISTORIES.into_iter().zip(&mut cheapest) {
            cluster.node_mut(1).stop().await?;
            cluster.node_mut(1).start()?;
            cluster.wait_until_ready(WAIT_MAX).await?;
            sleep(Duration::from_secs(5)).await;
            let process = cluster.node_mut(1).process_id().context("the node is not running")?;
            let before = processor_seconds(process)?;
            broadcast(&caller, &format!("news-{events}-{turn}"), events, customers).await?;
            *cheapest = cheapest.min(processor_seconds(process)? - before);
        }
    }
    let [short, long] = cheapest;
    let [few, many] = HISTORIES;
    let ratio = long / short;
    writeln!(std::io::stdout(), "{few} events: {short:.2} s of CPU; {many} events: {long:.2} s; ratio {ratio:.2}")?;
    Ok(())
}

fn documents() -> String {
    let items: serde_json::Value = (0..PRODUCTS).map(|number| (format!("p{number}"), json!({"name": "Tea"}))).collect();
    let segment = |events| format!("{{kind: Segment, id: of-{events}, rule: customer.traits.events == {events}}}");
    let template = "{kind: Template, id: news, subject: News, blocks: [{heading: News}, {products: {catalog: teas,
        recent: {event: Viewed, items: event.properties.id, within: 30d, except: {event: Paid, items: event.properties.id}}}}]}";
    let catalog = json!({"kind": "Catalog", "id": "teas", "items": items}).to_string();
    let [short, long] = HISTORIES.map(segment);
    ["{kind: Channel, id: email, type: email}", template, &catalog, &short, &long].join("\n---\n")
}

/// Half of the events are views of products, and one in twenty is an order.
async fn create_customers(client: &Client, customers: usize, events: usize) -> anyhow::Result<()> {
    for customer in (0..customers).map(|number| format!("c{events}-{number}")) {
        let first = identify(&customer, "is", &json!({"email": format!("{customer}@example.org"), "events": events}));
        let event = |number: usize| {
            let name = if number % 20 == 19 { "Paid" } else { ["Viewed", "Page"][number % 2] };
            track(&customer, &number.to_string(), name, &json!({"id": format!("p{}", number * 7 % PRODUCTS)}))
        };
        let answers = client.ingest(std::iter::once(first).chain((1..events).map(event)).collect()).await;
        ensure!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "an event was not accepted");
    }
    Ok(())
}

/// Sends a broadcast to one group, and waits until it has reached everybody.
async fn broadcast(caller: &TestCaller, id: &str, events: usize, customers: usize) -> anyhow::Result<()> {
    let journey = format!(
        "{{kind: Journey, id: {id}, category: service, entry: {{schedule: {{at: now, audience: {{segment: of-{events}}}}}}}, \
         steps: [{{id: send, message: {{channel: email, template: news}}}}]}}"
    );
    caller.apply(&journey).await;
    let client = caller.client();
    let began = Instant::now();
    loop {
        let request = pb::StatsRequest { journey: id.to_owned(), ..Default::default() };
        let stats = client.ask(request, async |node, request| node.journeys().stats(request).await).await?;
        if stats.rows.first().is_some_and(|row| row.sent == customers as u64) {
            return Ok(());
        }
        ensure!(began.elapsed() < WAIT_MAX, "the broadcast has not finished");
        sleep(Duration::from_millis(200)).await;
    }
}
