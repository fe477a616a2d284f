//! Writes ten times the log's bound to one node whose live data stays constant, and reports the log's size and the time
//! to start.
//!
//! Each round replaces the events of the customers: the test clock passes their retention.

use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::ensure;
use baton_client::Answer;
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::track;
use xxhash_rust::xxh3::xxh3_128;

/// The bound in `docs/operations/sizing.md`, for less than 64 MiB of data.
const BOUND_MIB: u64 = 384;

/// What is written before the clock moves on, as one event of 16 KiB for each customer.
const ROUND_MIB: u64 = 16;
const CUSTOMERS_PER_MIB: u64 = 64;

const RETENTION: &str = "cluster = {history_days = 1, dedup_days = 1, records_days = 1}";
const START: &str = "2026-01-01T00:00:00Z";

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut out = std::io::stdout();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let mut config = LocalClusterConfig {
        directory: Some(directory.path().join("cluster")),
        ..LocalClusterConfig::temporary(&binary, 1)
    };
    config.every_node.settings = format!("{RETENTION}\nclock.test_start = '{START}'").parse()?;
    let mut cluster = LocalCluster::start(config).await?;
    let node = cluster.node_mut(1);
    let caller = TestCaller::new(node.endpoint());
    writeln!(out, "written MiB  largest log MiB  start after kill -9, s")?;
    let mut now: Timestamp = START.parse()?;
    for fixture in 1..=10 {
        let mut largest = 0;
        for round in 0..BOUND_MIB / ROUND_MIB {
            write(&caller, &format!("{fixture}-{round}")).await?;
            largest = largest.max(size_mib(&node.home().join("data/log"))?);
            now += SignedDuration::from_hours(10 * 24);
            caller.run(&format!("cluster advance-clock {now}")).await;
        }
        node.kill().await?;
        let began = Instant::now();
        node.start()?;
        node.wait_until_ready(Duration::from_mins(5)).await?;
        writeln!(out, "{:>11} {largest:>16} {:>23.2}", fixture * BOUND_MIB, began.elapsed().as_secs_f64())?;
    }
    Ok(())
}

async fn write(caller: &TestCaller, round: &str) -> anyhow::Result<()> {
    let event = |customer| {
        let word = |word| format!("{:032x}", xxh3_128(format!("{round} {customer} {word}").as_bytes()));
        track(&format!("c{customer}"), round, "Noted", &json!({"text": (0..512).map(word).collect::<String>()}))
    };
    for answer in caller.client().ingest((0..ROUND_MIB * CUSTOMERS_PER_MIB).map(event).collect()).await {
        ensure!(matches!(answer, Answer::Accepted(_) | Answer::Duplicate), "an event was answered {answer:?}");
    }
    Ok(())
}

/// Files that the node deletes meanwhile do not count.
fn size_mib(directory: &Path) -> std::io::Result<u64> {
    Ok(directory.read_dir()?.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum::<u64>() >> 20)
}
