//! `baton bench timers` and `recovery`: durable waits of distinct customers are armed, and then all fall due at an even
//! rate; with `recovery` a node is killed while they do.

use std::time::Duration;

use anyhow::Context;
use baton_control::clock::WallClock;
use baton_model::plural::counted;
use baton_ports::clock::Clock;
use tokio::time::{Instant, sleep};

use crate::clients::LoadClients;
use crate::harness::BenchHarness;
use crate::numbers::float;
use crate::options::TimerLoad;
use crate::phase::measure;
use crate::print_progress;
use crate::report::BenchReport;
use crate::stream::{LoadStream, TimerSchedule};
use crate::verification::{verify_run, wait_for_messages};

/// Whether a node is killed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CrashMode {
    Never,
    /// Once a third of the timers fired.
    WhileFiring,
}

/// The warm-up uses one in this many timers. They are due at once, and measure how fast timers are armed.
const WARM_UP_DIVISOR: u64 = 20;

/// The other timers become due after their estimated arming time, multiplied by this factor, plus `ARMING_MARGIN`.
const ARMING_TIME_FACTOR: f64 = 1.3;
const ARMING_MARGIN: Duration = Duration::from_secs(2);

/// Enough customers to almost certainly cover all 32 shards of a benchmark cluster.
const PROBE_CUSTOMERS: u64 = 500;

/// Arming ends with the stream, not by the clock.
const NO_END: Duration = Duration::from_hours(1);

pub(crate) async fn run(harness: &BenchHarness, load: &TimerLoad, crash: CrashMode) -> anyhow::Result<BenchReport> {
    let sink = harness.sink.as_ref().context("timers are measured by their messages: pass `--sink` to receive them")?;
    let clock = WallClock::default();
    let clients = LoadClients::connect(harness, load.calls, LoadStream::waits(clock.now())).await?;
    let warm_up = (load.timers / WARM_UP_DIVISOR).max(1);
    print_progress(&format!("warming up with {} due immediately", counted(warm_up, "timer")));
    let began = Instant::now();
    clients.stream().extend(warm_up, TimerSchedule { from: 0, first: clock.now(), interval: Duration::ZERO });
    clients.saturate(NO_END).await?;
    let each = began.elapsed().as_secs_f64() / float(warm_up);
    wait_for_messages(sink, warm_up).await;

    let armed = load.timers - warm_up;
    let room = ARMING_MARGIN + Duration::from_secs_f64(each * float(armed) * ARMING_TIME_FACTOR);
    let dues =
        TimerSchedule { from: warm_up, first: clock.now() + room, interval: Duration::from_secs(1) / load.due_rate };
    clients.stream().extend(load.timers, dues);
    sink.arrivals.borrow_mut().set_schedule(dues);
    print_progress(&format!("arming {}; the first is due in {:.0} s", counted(armed, "timer"), room.as_secs_f64()));
    let memory_before = memory(harness).await;
    let arming = measure(harness, "arming", clients.saturate(NO_END)).await?;
    let memory_per_timer =
        float(memory(harness).await.saturating_sub(memory_before)) * 1_048_576.0 / float(armed.max(1));
    let early = sink.arrivals.borrow().count() - warm_up;

    print_progress("waiting until the timers are due");
    sleep(clock.until(dues.first).unwrap_or_default()).await;
    let mut serving_after = None;
    let firing = measure(harness, "firing", async {
        if crash == CrashMode::WhileFiring {
            wait_for_messages(sink, warm_up + armed / 3).await;
            serving_after = Some(recover(harness, &clients, load.timers).await?);
        }
        wait_for_messages(sink, load.timers).await;
        Ok(())
    });
    let firing = firing.await?;
    let proof = verify_run(harness, &clients).await?;
    let workload = if crash == CrashMode::Never { "timers" } else { "recovery" };
    let report = BenchReport::new(workload, harness, load.calls.batch, load.timers, vec![arming, firing], proof);
    let report = report.with_metric("memory for each timer, its customer included", memory_per_timer, "B");
    let report = report.with_metric("fired before all were armed", float(early), "timers");
    Ok(match serving_after {
        Some(after) => report.with_metric("from kill -9 until every shard took events", after.as_secs_f64(), "s"),
        None => report,
    })
}

/// Kills a node, and returns how long it takes until all shards respond again.
async fn recover(harness: &BenchHarness, clients: &LoadClients, timers: u64) -> anyhow::Result<Duration> {
    let killed = Instant::now();
    harness.crash().await?;
    clients.count_known(0..PROBE_CUSTOMERS.min(timers)).await?;
    Ok(killed.elapsed())
}

/// Returns the total memory of the nodes, in MiB.
async fn memory(harness: &BenchHarness) -> u64 {
    harness.cluster.memory_mib().await.into_iter().sum()
}
