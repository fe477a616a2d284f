//! The cost of an encrypted archive: two nodes, one of them archiving, take turns with the same events as their
//! customers multiply.

use std::io::Write;
use std::path::Path;

use anyhow::{Context, ensure};
use baton_client::{Answer, Client};
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use benches::process::processor_seconds;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::track;
use xxhash_rust::xxh3::xxh3_128;

const TURNS: u32 = 200;
const EVENTS_PER_TURN: u32 = 2_000;

/// The customers who get the measured events.
const ACTIVE: u32 = 20_000;

const RECIPIENT: &str = "age17tq07squ76ga6cllhnsv5464cet7crwjcc2f45eu9kcf6uy8496qffq8e2";

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut out = std::io::stdout();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let location = directory.path().join("archive");
    let archiving = format!("archive = {{location = '{}', recipients = ['{RECIPIENT}']}}", location.display());
    let mut clusters = Vec::new();
    for (name, settings) in [("without", ""), ("with", &archiving)] {
        let mut config =
            LocalClusterConfig { directory: Some(directory.path().join(name)), ..LocalClusterConfig::new(&binary, 1) };
        config.every_node.settings = settings.parse()?;
        let cluster = clusters.push_mut(LocalCluster::start(config).await?);
        TestCaller::new(cluster.node(1).endpoint()).apply("{kind: Topic, id: news, default: subscribed}").await;
    }
    let callers = [0, 1].map(|node| TestCaller::new(clusters[node].node(1).endpoint()));
    let clients = callers.each_ref().map(TestCaller::client);
    let mut cpu =
        |node: usize| anyhow::Ok(processor_seconds(clusters[node].node_mut(1).process_id().context("it has ended")?)?);
    writeln!(out, "customers  CPU per event, µs  with an archive, ratio  archived bytes per event")?;
    for customers in [ACTIVE, 10 * ACTIVE] {
        for turn in 0..customers / EVENTS_PER_TURN {
            for client in &clients {
                send(client, "first", turn, customers).await?;
            }
        }
        callers[1].until_archived().await;
        let before = [cpu(0)?, cpu(1)?, bytes(&location)?];
        for turn in 0..TURNS {
            for client in &clients {
                send(client, &customers.to_string(), turn, ACTIVE).await?;
            }
        }
        callers[1].until_archived().await;
        let events = f64::from(TURNS * EVENTS_PER_TURN);
        let without = cpu(0)? - before[0];
        let ratio = (cpu(1)? - before[1]) / without;
        writeln!(
            out,
            "{customers:>9} {:>18.1} {ratio:>23.3} {:>25.0}",
            without * 1e6 / events,
            (bytes(&location)? - before[2]) / events
        )?;
    }
    Ok(())
}

/// Sends plain events in calls of 50. They are the cheapest, so archiving has its largest share.
async fn send(client: &Client, phase: &str, turn: u32, customers: u32) -> anyhow::Result<()> {
    let event = |number: u32| {
        let id = format!("{:032x}", xxh3_128(format!("{phase} {number}").as_bytes()));
        let properties = json!({
            "url": format!("https://shop.example/products/{number}"),
            "category": "garden",
            "price": number % 997,
        });
        track(&format!("c{}", number % customers), &id, "Product Viewed", &properties)
    };
    let events: Vec<_> = (turn * EVENTS_PER_TURN..(turn + 1) * EVENTS_PER_TURN).map(event).collect();
    for answer in futures::future::join_all(events.chunks(50).map(|call| client.ingest(call.to_vec()))).await.concat() {
        ensure!(matches!(answer, Answer::Accepted(_) | Answer::Duplicate), "an event was answered {answer:?}");
    }
    Ok(())
}

#[expect(clippy::cast_precision_loss, reason = "files are far below 2^53 bytes")]
fn bytes(path: &Path) -> std::io::Result<f64> {
    if path.is_dir() {
        path.read_dir()?.map(|entry| bytes(&entry?.path())).sum()
    } else {
        Ok(path.metadata()?.len() as f64)
    }
}
