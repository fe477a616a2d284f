//! The load generator. It runs events, timers and crashes against a temporary or an existing cluster, and then verifies
//! that nothing was lost or duplicated.
//!
//! The clients send a stream of events over gRPC to the shard leaders, which are separate processes. The nodes post
//! their messages to the sink over HTTP. The recorder collects the latency of calls and the lateness of messages.
//!
//! * At *saturation*, a fixed number of calls is always in flight. *Paced* calls start on a schedule, regardless of
//!   responses. Their latency counts from the scheduled start, so a stall shows in all the calls that it delays.
//! * The generator shares the machine with the nodes, so it must be cheap: it has one thread, patches pre-encoded
//!   requests, and parses only what it counts. The report includes its CPU time.

mod aged;
mod arrivals;
mod chart;
mod clients;
mod cluster;
mod event_template;
mod harness;
mod ingest;
mod machine;
mod numbers;
mod options;
mod phase;
mod recorder;
mod report;
mod routes;
mod sink;
mod soak;
mod stream;
mod timers;
mod timestamp_formatter;
mod verification;

use std::io::Write;

use anyhow::Context;
use baton_client::ClientConfig;
use baton_ctl::CommandOutput;
use tokio::task::LocalSet;

use harness::BenchHarness;
pub use options::BenchWorkload;

/// Runs one workload, against the `existing` cluster unless there is none or the workload asks for its own nodes.
pub async fn run(workload: BenchWorkload, existing: Option<ClientConfig>) -> anyhow::Result<CommandOutput> {
    // One dedicated thread runs everything, so there are no locks and a response wakes no other thread.
    let ended = tokio::task::spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        LocalSet::new().block_on(&runtime, load(&workload, existing))
    });
    ended.await.context("the load generator panicked")?
}

async fn load(workload: &BenchWorkload, existing: Option<ClientConfig>) -> anyhow::Result<CommandOutput> {
    let target = workload.target();
    let harness = BenchHarness::open(workload, existing).await?;
    let measured = match workload {
        BenchWorkload::Ingest(load) => ingest::run(&harness, load).await,
        BenchWorkload::Aged(load) => aged::run(&harness, load).await,
        BenchWorkload::Timers(load) => timers::run(&harness, load, timers::CrashMode::Never).await,
        BenchWorkload::Recovery(load) => timers::run(&harness, load, timers::CrashMode::WhileFiring).await,
        BenchWorkload::Soak(load) => soak::run(&harness, load).await,
    };
    if let Some(file) = &target.plot {
        let title = measured.as_ref().map_or_else(|error| format!("failed: {error:#}"), report::BenchReport::title);
        // A failure to draw the chart must not discard the measurements.
        chart::draw(file, &title, &harness.recorder.borrow())
            .unwrap_or_else(|error| print_progress(&format!("{error:#}")));
    }
    let ended = harness.stop(measured.is_err()).await;
    let report = measured?;
    ended?;
    report.into_output()
}

/// Prints a progress line to standard error.
fn print_progress(what: &str) {
    // There is nowhere to report a failed write.
    let _ = writeln!(std::io::stderr(), "{what}");
}
