//! `baton bench soak`: half load for a long time, while nodes are killed one after the other.
//!
//! Memory, latency and throughput must stay stable, except around a kill. The chart and `seconds` in the JSON show
//! them. The run also verifies that nothing was lost.

use std::time::Duration;

use baton_control::clock::WallClock;
use baton_model::plural::counted;
use baton_ports::clock::Clock;
use tokio::time::sleep;

use crate::clients::LoadClients;
use crate::harness::BenchHarness;
use crate::numbers::{float, format_number};
use crate::options::SoakLoad;
use crate::phase::measure;
use crate::print_progress;
use crate::recorder::SecondStats;
use crate::report::BenchReport;
use crate::stream::LoadStream;
use crate::verification::verify_run;

/// How long the cluster is saturated before its throughput is measured. Throughput is 50 % higher in the first half
/// minute, and falls as compaction starts to take its share.
const SETTLING: Duration = Duration::from_mins(3);

/// How long throughput is measured at saturation. The soak runs at half that rate.
const SATURATION: Duration = Duration::from_mins(2);

/// Events per customer before any measurement. After that, 95 % of the customers exist and the cost of an event is
/// stable.
const WARM_UP_EVENTS: u64 = 3;

/// How often the warm-up checks whether it has sent enough events.
const WARM_UP_STEP: Duration = Duration::from_secs(5);

/// How often progress is printed.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

pub(crate) async fn run(harness: &BenchHarness, load: &SoakLoad) -> anyhow::Result<BenchReport> {
    let stream = LoadStream::purchases(WallClock::default().now(), load.customers, Some(load.events_each));
    let clients = LoadClients::connect(harness, load.calls, stream).await?;
    let mut phases = Vec::new();
    print_progress("warming up at saturation until the customers exist");
    while clients.stream().count() < WARM_UP_EVENTS * load.customers {
        clients.saturate(WARM_UP_STEP).await?;
    }
    let rate = if let Some(rate) = load.rate {
        f64::from(rate)
    } else {
        print_progress(&format!("saturating for {} more minutes, until compaction settles", SETTLING.as_secs() / 60));
        tokio::select! {
            ended = clients.saturate(SETTLING) => ended?,
            () = report_progress(harness) => {}
        }
        print_progress(&format!("measuring throughput at saturation for {} minutes", SATURATION.as_secs() / 60));
        let saturation = measure(harness, "saturation", async {
            tokio::select! {
                ended = clients.saturate(SATURATION) => ended,
                () = report_progress(harness) => Ok(()),
            }
        });
        let saturation = saturation.await?;
        let half = saturation.events_per_second / 2.0;
        phases.push(saturation);
        half
    };
    let took = Duration::from_secs(load.minutes * 60);
    print_progress(&format!("sending {rate:.0} events per second for {}", counted(load.minutes, "minute")));
    let soak = measure(harness, "soak", async {
        tokio::select! {
            ended = clients.pace(rate, took) => ended,
            failed = kill_periodically(harness, Duration::from_secs(load.kill_each)) => failed,
            () = report_progress(harness) => Ok(()),
        }
    });
    phases.push(soak.await?);
    let proof = verify_run(harness, &clients).await?;
    Ok(BenchReport::new("soak", harness, load.calls.batch, load.customers, phases, proof))
}

/// Prints progress periodically. Never returns.
async fn report_progress(harness: &BenchHarness) {
    loop {
        sleep(PROGRESS_INTERVAL).await;
        let recorder = harness.recorder.borrow();
        let newest: Vec<&SecondStats> = recorder
            .seconds
            .iter()
            .rev()
            .take_while(|moment| moment.seconds + PROGRESS_INTERVAL.as_secs_f64() >= recorder.elapsed_seconds())
            .collect();
        let count = float(newest.len().max(1) as u64);
        let mean = |of: fn(&SecondStats) -> f64| newest.iter().map(|moment| of(moment)).sum::<f64>() / count;
        let longest = newest.iter().filter_map(|moment| moment.max_ms).fold(0.0, f64::max);
        print_progress(&format!(
            "{:.0} s: {} events per second, maximum latency {} ms, {} % of CPU time stolen",
            recorder.elapsed_seconds(),
            format_number(mean(|moment| moment.events_per_second)),
            format_number(longest),
            format_number(mean(|moment| moment.stolen_percent)),
        ));
    }
}

/// Kills and restarts a node at each interval. Returns only on an error.
async fn kill_periodically(harness: &BenchHarness, each: Duration) -> anyhow::Result<()> {
    loop {
        sleep(each).await;
        harness.crash().await?;
    }
}
