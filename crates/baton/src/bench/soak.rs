//! `baton bench soak`: half load for a long time, while nodes are killed one after the other.
//!
//! What it shows lies in the chart and in the seconds of the JSON: memory, times and rate, which must stay as they are,
//! except around a kill. What it proves is that nothing was lost.

use std::time::Duration;

use baton_control::clock::WallClock;
use baton_model::plural::counted;
use baton_ports::clock::Clock;
use tokio::time::sleep;

use super::clients::Clients;
use super::figures::{float, readable};
use super::options::SoakLoad;
use super::phase::measure;
use super::proof::prove;
use super::recorder::Moment;
use super::report::Report;
use super::stage::Stage;
use super::stream::Stream;
use super::tell;

/// How long the cluster gets as many events as it takes before it is measured how many that are. It takes half as many again for half a
/// minute, and fewer from minute to minute: compaction of what it has written comes later, and takes its share from then on.
const SETTLING: Duration = Duration::from_mins(3);

/// How long saturation is measured, of which half is the load.
const SATURATION: Duration = Duration::from_mins(2);

/// Events for each customer before anything is measured. Then 95 % of them are known, and an event costs what it will.
const WARM_UP_EVENTS: u64 = 3;

/// How often it is looked whether there were as many.
const WARM_UP: Duration = Duration::from_secs(5);

/// How often somebody who waits hears how it goes.
const TOLD_EACH: Duration = Duration::from_secs(30);

pub(super) async fn run(stage: &Stage, load: &SoakLoad) -> anyhow::Result<Report> {
    let stream = Stream::purchases(WallClock::default().now(), load.customers, Some(load.events_each));
    let clients = Clients::connect(stage, load.calls, stream).await?;
    let mut phases = Vec::new();
    tell("warming up at saturation until the customers exist");
    while clients.stream().count() < WARM_UP_EVENTS * load.customers {
        clients.saturate(WARM_UP).await?;
    }
    let rate = if let Some(rate) = load.rate {
        f64::from(rate)
    } else {
        tell(&format!("saturating for {} more minutes, until compaction settles", SETTLING.as_secs() / 60));
        tokio::select! {
            ended = clients.saturate(SETTLING) => ended?,
            () = tell_how_it_goes(stage) => {}
        }
        tell(&format!("measuring throughput at saturation for {} minutes", SATURATION.as_secs() / 60));
        let saturation = measure(stage, "saturation", async {
            tokio::select! {
                ended = clients.saturate(SATURATION) => ended,
                () = tell_how_it_goes(stage) => Ok(()),
            }
        });
        let saturation = saturation.await?;
        let half = saturation.events_per_second / 2.0;
        phases.push(saturation);
        half
    };
    let took = Duration::from_secs(load.minutes * 60);
    tell(&format!("sending {rate:.0} events per second for {}", counted(load.minutes, "minute")));
    let soak = measure(stage, "soak", async {
        tokio::select! {
            ended = clients.pace(rate, took) => ended,
            failed = kill_each(stage, Duration::from_secs(load.kill_each)) => failed,
            () = tell_how_it_goes(stage) => Ok(()),
        }
    });
    phases.push(soak.await?);
    let proof = prove(stage, &clients).await?;
    Ok(Report::new("soak", stage, (load.calls.batch, load.customers), phases, proof))
}

/// Does not end.
async fn tell_how_it_goes(stage: &Stage) {
    loop {
        sleep(TOLD_EACH).await;
        let recorder = stage.recorder.borrow();
        let newest: Vec<&Moment> = recorder
            .seconds
            .iter()
            .rev()
            .take_while(|moment| moment.seconds + TOLD_EACH.as_secs_f64() >= recorder.now())
            .collect();
        let count = float(newest.len().max(1) as u64);
        let mean = |of: fn(&Moment) -> f64| newest.iter().map(|moment| of(moment)).sum::<f64>() / count;
        let longest = newest.iter().filter_map(|moment| moment.max_ms).fold(0.0, f64::max);
        tell(&format!(
            "{:.0} s: {} events per second, maximum latency {} ms, {} % of CPU time stolen",
            recorder.now(),
            readable(mean(|moment| moment.events_per_second)),
            readable(longest),
            readable(mean(|moment| moment.stolen_percent)),
        ));
    }
}

/// Ends only if it fails.
async fn kill_each(stage: &Stage, each: Duration) -> anyhow::Result<()> {
    loop {
        sleep(each).await;
        stage.crash().await?;
    }
}
