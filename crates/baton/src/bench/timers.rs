//! `baton bench timers` and `recovery`: durable waits of distinct customers are armed, and then all fall due at an even rate;
//! with `recovery` a node is killed while they do.

use std::time::Duration;

use anyhow::Context;
use baton_control::clock::WallClock;
use baton_model::plural::counted;
use baton_ports::clock::Clock;
use tokio::time::{Instant, sleep};

use super::clients::Clients;
use super::figures::float;
use super::options::TimerLoad;
use super::phase::measure;
use super::proof::{arrival, prove};
use super::report::Report;
use super::stage::Stage;
use super::stream::{Dues, Stream};
use super::tell;

/// Whether a node dies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Crash {
    Never,
    /// Once a third of the timers fired.
    WhileFiring,
}

/// One timer in so many warms the cluster up: it is due at once, and tells how fast timers are armed.
const WARM_UP_EACH: u64 = 20;

/// The others are due once all can be armed, as fast as those: so much more time than that takes, and so long besides.
const ROOM: f64 = 1.3;
const ROOM_MIN: Duration = Duration::from_secs(2);

/// So many customers are of every shard, as good as certainly: a cluster of this bench has 32.
const OF_EVERY_SHARD: u64 = 500;

/// Arming ends with the stream, not by the clock.
const NO_END: Duration = Duration::from_hours(1);

pub(super) async fn run(stage: &Stage, load: &TimerLoad, crash: Crash) -> anyhow::Result<Report> {
    let sink = stage.sink.as_ref().context("timers are measured by their messages: pass `--sink` to receive them")?;
    let clock = WallClock::default();
    let clients = Clients::connect(stage, load.calls, Stream::waits(clock.now())).await?;
    let warm_up = (load.timers / WARM_UP_EACH).max(1);
    tell(&format!("warming up with {} due immediately", counted(warm_up, "timer")));
    let began = Instant::now();
    clients.stream().extend(warm_up, Dues { from: 0, first: clock.now(), each: Duration::ZERO });
    clients.saturate(NO_END).await?;
    let each = began.elapsed().as_secs_f64() / float(warm_up);
    arrival(sink, warm_up).await;

    let armed = load.timers - warm_up;
    let room = ROOM_MIN + Duration::from_secs_f64(each * float(armed) * ROOM);
    let dues = Dues { from: warm_up, first: clock.now() + room, each: Duration::from_secs(1) / load.due_rate };
    clients.stream().extend(load.timers, dues);
    sink.arrivals.borrow_mut().expect(dues);
    tell(&format!("arming {}; the first is due in {:.0} s", counted(armed, "timer"), room.as_secs_f64()));
    let memory_before = memory(stage).await;
    let arming = measure(stage, "arming", clients.saturate(NO_END)).await?;
    let memory_per_timer = float(memory(stage).await.saturating_sub(memory_before)) * 1_048_576.0 / float(armed.max(1));
    let early = sink.arrivals.borrow().count() - warm_up;

    tell("waiting until the timers are due");
    sleep(clock.until(dues.first).unwrap_or_default()).await;
    let mut serving_after = None;
    let firing = measure(stage, "firing", async {
        if crash == Crash::WhileFiring {
            arrival(sink, warm_up + armed / 3).await;
            serving_after = Some(recover(stage, &clients, load.timers).await?);
        }
        arrival(sink, load.timers).await;
        Ok(())
    });
    let firing = firing.await?;
    let proof = prove(stage, &clients).await?;
    let workload = if crash == Crash::Never { "timers" } else { "recovery" };
    let report = Report::new(workload, stage, (load.calls.batch, load.timers), vec![arming, firing], proof);
    let report = report.with_figure("memory for each timer, its customer included", memory_per_timer, "B");
    let report = report.with_figure("fired before all were armed", float(early), "timers");
    Ok(match serving_after {
        Some(after) => report.with_figure("from kill -9 until every shard took events", after.as_secs_f64(), "s"),
        None => report,
    })
}

/// Kills a node; returns how long it takes until all shards answer again.
async fn recover(stage: &Stage, clients: &Clients, timers: u64) -> anyhow::Result<Duration> {
    let killed = Instant::now();
    stage.crash().await?;
    clients.known(0..OF_EVERY_SHARD.min(timers)).await?;
    Ok(killed.elapsed())
}

/// What all nodes hold, in MiB.
async fn memory(stage: &Stage) -> u64 {
    stage.subject.memory_mib().await.into_iter().sum()
}
