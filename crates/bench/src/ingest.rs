//! `baton bench ingest`: measures the maximum throughput, the latency at half that rate, and the resources that both
//! use.

use std::time::Duration;

use baton_control::clock::WallClock;
use baton_ports::clock::Clock;

use crate::clients::LoadClients;
use crate::harness::BenchHarness;
use crate::options::IngestLoad;
use crate::phase::measure;
use crate::print_progress;
use crate::report::BenchReport;
use crate::stream::LoadStream;
use crate::verification::{verify_run, wait_for_messages};

pub(crate) async fn run(harness: &BenchHarness, load: &IngestLoad) -> anyhow::Result<BenchReport> {
    let stream = LoadStream::purchases(WallClock::default().now(), load.customers, None);
    let clients = LoadClients::connect(harness, load.calls, stream).await?;
    let took = Duration::from_secs(load.seconds);
    print_progress("warming up");
    run_and_drain(harness, &clients, clients.saturate(Duration::from_secs(load.warm_up))).await?;
    let mut phases = Vec::new();
    let (name, rate) = if let Some(rate) = load.rate {
        ("fixed rate", f64::from(rate))
    } else {
        print_progress("measuring throughput at saturation");
        let saturation =
            measure(harness, "saturation", run_and_drain(harness, &clients, clients.saturate(took))).await?;
        let half = saturation.events_per_second / 2.0;
        phases.push(saturation);
        ("half load", half)
    };
    print_progress(&format!("measuring latency at {rate:.0} events per second"));
    phases.push(measure(harness, name, run_and_drain(harness, &clients, clients.pace(rate, took))).await?);
    let proof = verify_run(harness, &clients).await?;
    Ok(BenchReport::new("ingest", harness, load.calls.batch, load.customers, phases, proof))
}

/// Runs a load until its messages have arrived, so that a phase pays for all its work and leaves no backlog to the
/// next.
async fn run_and_drain(
    harness: &BenchHarness,
    clients: &LoadClients,
    load: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    load.await?;
    clients.flush().await?;
    if let Some(sink) = &harness.sink {
        wait_for_messages(sink, clients.stream().messages()).await;
    }
    Ok(())
}
