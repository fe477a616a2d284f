//! What a node spends when a company has many documents, long histories and frequent publishes, relative to a small
//! company. The subcommand `merges` measures what merged customers cost, `jobs` the jobs that users wait for, and
//! `fan-outs` an event for the members of a list.

mod fan_outs;
mod jobs;
mod merges;
mod node;
mod workload;

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use baton_local_cluster::{BINARY_VARIABLE, binary_under_test};
use clap::Parser;
use jiff::{SignedDuration, Timestamp};
use tokio::time::{Instant, sleep};

use node::{MeasuredNode, WAIT_MAX};

const JOURNEYS: u64 = 200;

/// The events of a customer with a short history.
const SHORT_HISTORY: u64 = 20;

/// The events of each customer that are measured while customers are in memory.
const WARM_ROUNDS: u64 = 8;

/// How often the node is restarted to measure one event of each customer on disk.
const COLD_ROUNDS: u64 = 3;

/// What each ratio compares, and its unit.
const RATIOS: [(&str, &str); 5] = [
    ("CPU per event, 200 journeys against none", "µs"),
    ("bytes written per event, the same", "B"),
    ("event of a customer on disk, long history against short", "µs"),
    ("CPU per recipient, a message to 1 % against one to all", "µs"),
    ("memory after many one-line edits against after one", "MiB"),
];

/// Prints five ratios, each the median of the rounds.
#[derive(Debug, Clone, Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Options {
    #[command(subcommand)]
    other: Option<OtherBenchmark>,
    /// How often everything is measured
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Customers who send events; two fifths of them for the long history
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u32).range(100..))]
    active: u32,
    /// Events of a customer with a long history
    #[arg(long, default_value_t = 1_000)]
    history: u64,
    /// Customers of the cluster that gets the scheduled messages
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u32).range(100..))]
    customers: u32,
    /// One-line edits
    #[arg(long, default_value_t = 1_000)]
    edits: u32,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true, global = true)]
    bench: bool,
}

#[derive(Debug, Clone, clap::Subcommand)]
enum OtherBenchmark {
    FanOuts(fan_outs::FanOutBenchmark),
    Jobs(jobs::JobsBenchmark),
    Merges(merges::MergeBenchmark),
}

/// The cost in the large case, and in the small one.
type CostPair = (f64, f64);

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    match &options.other {
        Some(OtherBenchmark::FanOuts(fan_outs)) => return fan_outs.run(&binary).await,
        Some(OtherBenchmark::Jobs(jobs)) => return jobs.run(&binary).await,
        Some(OtherBenchmark::Merges(merges)) => return merges.run(&binary).await,
        None => {}
    }
    let mut measured: [Vec<CostPair>; 5] = Default::default();
    for _ in 0..options.rounds {
        let many = warm(&binary, JOURNEYS, options.active).await?;
        let none = warm(&binary, 0, options.active).await?;
        let few = options.active / 5 * 2;
        let pairs = [
            (many.0, none.0),
            (many.1, none.1),
            (cold(&binary, options.history, few).await?, cold(&binary, SHORT_HISTORY, few).await?),
            broadcast(&binary, options.customers).await?,
            edits(&binary, options.edits).await?,
        ];
        for (all, pair) in measured.iter_mut().zip(pairs) {
            all.push(pair);
        }
    }
    for ((name, unit), mut pairs) in RATIOS.into_iter().zip(measured) {
        pairs.sort_by(|one, other| (one.0 / one.1).total_cmp(&(other.0 / other.1)));
        let (large, small) = pairs[pairs.len() / 2];
        writeln!(std::io::stdout(), "{name:<56} {:>5.2} ×  ({large:.0} against {small:.0} {unit})", large / small)?;
    }
    Ok(())
}

/// Microseconds of CPU and bytes written for an event of a customer in memory.
async fn warm(binary: &Path, journeys: u64, customers: u32) -> anyhow::Result<(f64, f64)> {
    let mut node = MeasuredNode::start(binary, &workload::documents(journeys), customers.into()).await?;
    node.send_rounds(customers.into(), 0..SHORT_HISTORY).await?;
    let cpu = node.cpu_seconds()?;
    let bytes = node.bytes_written()?;
    node.send_rounds(customers.into(), SHORT_HISTORY..SHORT_HISTORY + WARM_ROUNDS).await?;
    let events = f64::from(customers * u32::try_from(WARM_ROUNDS)?);
    Ok(((node.cpu_seconds()? - cpu) * 1e6 / events, (node.bytes_written()? - bytes) / events))
}

/// Microseconds of CPU for an event of a customer who is on disk with so many earlier events.
async fn cold(binary: &Path, history: u64, customers: u32) -> anyhow::Result<f64> {
    let mut node = MeasuredNode::start(binary, &workload::documents(JOURNEYS), customers.into()).await?;
    node.send_rounds(customers.into(), 0..history).await?;
    let mut seconds = 0.0;
    let mut events = 0.0;
    for round in history..history + COLD_ROUNDS {
        node.restart().await?;
        let before = node.cpu_seconds()?;
        node.send_rounds(customers.into(), round..round + 1).await?;
        seconds += node.cpu_seconds()? - before;
        events += f64::from(customers);
    }
    Ok(seconds * 1e6 / events)
}

/// Microseconds of CPU for each recipient of a scheduled message to a segment of 1 %, and of one to all customers. Each
/// is measured from the publish of the journey until the node is idle after the last message.
#[expect(clippy::disallowed_methods, reason = "the node under measurement follows the real clock")]
async fn broadcast(binary: &Path, customers: u32) -> anyhow::Result<CostPair> {
    let mut node =
        MeasuredNode::start(binary, &format!("{}---\n{}", workload::BASE, workload::ONE_CITY), customers.into())
            .await?;
    let mut send = async |id: &str, audience: Option<&str>, recipients: u32| {
        // A customer whom the publish reaches after the scheduled time does not enter.
        let lead = SignedDuration::from_secs(i64::from(15 + recipients / 4_000));
        node.restart().await?;
        let began = Instant::now();
        let cpu = node.cpu_seconds()?;
        let expected = node.sent() + u64::from(recipients);
        node.apply(&workload::newsletter(id, Timestamp::now() + lead, audience)).await?;
        while node.sent() < expected {
            ensure!(began.elapsed() < WAIT_MAX, "{} messages are missing", expected - node.sent());
            sleep(Duration::from_secs(1)).await;
        }
        node.wait_until_idle().await?;
        ensure!(node.sent() == expected, "more messages were sent than the audience has customers");
        Ok((node.cpu_seconds()? - cpu) * 1e6 / f64::from(recipients))
    };
    let in_city = (customers - 7).div_ceil(100);
    Ok((send("some", Some("{segment: city}"), in_city).await?, send("all", None, customers).await?))
}

/// The memory of a restarted node with 2 MB of documents after so many edits, and after one.
async fn edits(binary: &Path, count: u32) -> anyhow::Result<CostPair> {
    let mut node = MeasuredNode::start(binary, &workload::large_documents(), 0).await?;
    let mut after = async |edits: std::ops::Range<u32>| {
        for number in edits {
            node.apply(&format!("{{kind: Topic, id: news, default: subscribed, name: News {number}}}")).await?;
        }
        node.restart().await?;
        node.memory_mib()
    };
    let one = after(0..1).await?;
    Ok((after(1..count).await?, one))
}
