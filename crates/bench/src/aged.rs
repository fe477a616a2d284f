//! `baton bench aged`: one event each for customers who have a history and are not in memory.

use std::time::Duration;

use baton_control::clock::WallClock;
use baton_ports::clock::Clock;
use tokio::time::sleep;

use crate::clients::LoadClients;
use crate::harness::BenchHarness;
use crate::options::AgedLoad;
use crate::phase::measure;
use crate::print_progress;
use crate::report::BenchReport;
use crate::stream::LoadStream;
use crate::verification::verify_run;

/// `actors.idle_seconds` of the cluster.
pub(crate) const IDLE_SECONDS: u64 = 2;

/// Long enough for the nodes to evict all customers.
const EVICTION_WAIT: Duration = Duration::from_secs(4 * IDLE_SECONDS);

/// The phases end with the stream, not by the clock.
const NO_END: Duration = Duration::from_hours(24);

pub(crate) async fn run(harness: &BenchHarness, load: &AgedLoad) -> anyhow::Result<BenchReport> {
    let clients =
        LoadClients::connect(harness, load.calls, LoadStream::views(WallClock::default().now(), load.customers))
            .await?;
    print_progress("writing the histories");
    clients.stream().end_at(load.customers * load.history);
    clients.saturate(NO_END).await?;
    print_progress("waiting until the customers have left memory");
    sleep(EVICTION_WAIT).await;

    clients.stream().end_at(load.customers * (load.history + 1));
    let phase = measure(harness, "on disk", clients.saturate(NO_END)).await?;
    let proof = verify_run(harness, &clients).await?;
    Ok(BenchReport::new("aged", harness, load.calls.batch, load.customers, vec![phase], proof))
}
