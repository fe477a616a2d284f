//! Measures how long shards are unavailable when one of three real nodes is lost.
//!
//! One writer per shard sends events in sequence, with the client's default retries. A node is killed, restarted and
//! given time to regain its leadership. Afterwards, nodes are shut down gracefully and restarted.
//!
//! The result of a kill is the longest time until an event was acknowledged, over the shards that the node led. It
//! therefore includes the client's back-off. Graceful shutdowns are measured the same way. Before the faults, each
//! node's idle CPU usage is measured.

mod idle;
mod moving;
mod writers;

use std::io::Write;
use std::time::Duration;

use anyhow::Context;
use baton_client::{Client, ClientConfig};
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use baton_model::ids::ShardId;
use clap::Parser;
use tokio::time::{Instant, sleep};

use self::writers::ShardWriters;

/// Nodes of the cluster.
const NODES: usize = 3;
/// The longest wait for the cluster to recover from a fault.
const SETTLE_MAX: Duration = Duration::from_mins(1);
/// The pause between faults, in which leadership returns to the preferred nodes and replicas catch up.
const PAUSE: Duration = Duration::from_secs(8);

/// Kills and stops nodes of a real cluster and reports how long their shards accepted no events.
#[derive(Debug, Clone, Copy, Parser)]
struct Options {
    /// Nodes killed, one after the other
    #[arg(long, default_value_t = 20)]
    kills: usize,
    /// Nodes shut down gracefully, one after the other
    #[arg(long, default_value_t = 6)]
    stops: usize,
    /// Shards of the cluster
    #[arg(long, default_value_t = 32)]
    shards: u32,
    /// Also move all replicas of one of four nodes away and back, and measure nothing else
    #[arg(long)]
    moving: bool,
    /// How long the idle cluster is watched
    #[arg(long, default_value_t = 20)]
    idle_seconds: u64,
    /// Keep the logs and the data of the nodes
    #[arg(long)]
    keep: bool,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let mut out = std::io::stdout();
    if options.moving {
        return report_moving(&mut out, moving::measure(binary, options.shards).await?);
    }
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).context("cannot create a temporary directory")?;
    let mut config = LocalClusterConfig::temporary(binary, NODES);
    config.directory = Some(directory.path().join("cluster"));
    config.shard_count = options.shards;
    let mut cluster = LocalCluster::start(config).await?;
    if options.keep {
        cluster.keep();
        writeln!(out, "the nodes live in {}", directory.keep().display())?;
    }
    sleep(PAUSE).await;
    let idle = idle::cpu_of_each(&mut cluster, Duration::from_secs(options.idle_seconds)).await?;
    let shown: Vec<String> = idle.iter().map(|share| format!("{:.1} %", share * 100.0)).collect();
    writeln!(out, "idle, {} shards: CPU of each node, of one core: {}", options.shards, shown.join(", "))?;

    let client = Client::connect(ClientConfig::to(cluster.endpoints()))?;
    let writers = ShardWriters::start(&client, options.shards);
    let mut kills = Vec::new();
    for number in (1..=NODES).cycle().take(options.kills) {
        sleep(PAUSE).await;
        let led = led_by(&client, &cluster, number).await?;
        let began = Instant::now();
        cluster.node_mut(number).kill().await?;
        // All shards of the killed node are unavailable. The last to recover counts.
        kills.extend(writers.longest_waits(&led, began, Instant::now()).await?.into_iter().max());
        cluster.node_mut(number).start()?;
        cluster.wait_until_ready(SETTLE_MAX).await?;
    }
    report(&mut out, "kill -9 of a node, until its last shard recovers", &mut kills)?;
    let mut stops = Vec::new();
    for number in (1..=NODES).cycle().take(options.stops) {
        sleep(PAUSE).await;
        let led = led_by(&client, &cluster, number).await?;
        let began = Instant::now();
        cluster.node_mut(number).stop().await?;
        stops.extend(writers.longest_waits(&led, began, Instant::now()).await?);
        cluster.node_mut(number).start()?;
        cluster.wait_until_ready(SETTLE_MAX).await?;
    }
    report(&mut out, "graceful shutdown of a node, each of its shards", &mut stops)?;
    let failed = writers.end().await;
    writeln!(out, "events that were not taken in the end: {failed}")?;
    anyhow::ensure!(failed == 0, "the client gave up on events");
    cluster.stop().await?;
    Ok(())
}

/// Returns the shards that a node leads. Fails if there are none, because its loss would measure nothing.
async fn led_by(client: &Client, cluster: &LocalCluster, number: usize) -> anyhow::Result<Vec<ShardId>> {
    let led = writers::led_by(client, cluster.node(number)).await?;
    anyhow::ensure!(!led.is_empty(), "node {number} leads no shard {PAUSE:?} after all nodes were ready");
    Ok(led)
}

fn report_moving(out: &mut impl Write, measured: moving::MoveMeasurements) -> anyhow::Result<()> {
    let moving::MoveMeasurements { mut rest, mut moving, moves, took, failed } = measured;
    report(out, "events at rest", &mut rest)?;
    report(out, &format!("events while {moves} replicas moved in {:.0} s", took.as_secs_f32()), &mut moving)?;
    writeln!(out, "events that were not taken in the end: {failed}")?;
    anyhow::ensure!(failed == 0, "the client gave up on events");
    Ok(())
}

fn report(out: &mut impl Write, what: &str, silences: &mut [Duration]) -> anyhow::Result<()> {
    silences.sort_unstable();
    let Some(longest) = silences.last() else { return Ok(()) };
    let at = |hundredths: usize| silences[silences.len() * hundredths / 100];
    let times = silences.len();
    let [median, p99, longest] = [at(50), at(99), *longest].map(|silence| silence.as_millis());
    writeln!(out, "{what}, {times} times: median {median} ms, p99 {p99} ms, longest {longest} ms")?;
    Ok(())
}
