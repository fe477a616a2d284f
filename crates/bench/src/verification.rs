//! Verifies that the cluster really did the measured work, with counts from the cluster and the sink rather than from
//! the senders.

use std::time::Duration;

use serde::Serialize;
use tokio::time::{Instant, sleep};

use crate::clients::LoadClients;
use crate::harness::BenchHarness;
use crate::print_progress;
use crate::sink::BenchSink;

/// How long to wait for a further message before the rest count as lost. After a crash, attempts are delayed by a
/// second or more.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// How many events are resent at the end. Each must be recognised as a duplicate.
const RESEND_SAMPLE_SIZE: u64 = 20_000;

/// The results of the verification. Each pair is `(expected, actual)`.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct RunVerification {
    /// Distinct events sent, and results `accepted`.
    pub accepted: (u64, u64),
    /// Repeats sent, and results `duplicate`. Each retry after an unknown outcome may add a duplicate.
    pub duplicates: (u64, u64),
    /// Events resent at the end, and how many of them the cluster recognised.
    pub known_again: (u64, u64),
    /// Events whose outcome was unknown after a call.
    pub unknown: u64,
    /// Events with the result `retry`.
    pub retries: u64,
    /// Messages caused, and distinct messages received. `None` without a sink.
    pub messages: Option<(u64, u64)>,
    /// Messages that arrived again with the same id, which is allowed after a crash.
    pub delivered_again: u64,
    /// Messages that arrived under a second id. Never allowed.
    pub under_second_id: u64,
    /// Messages that arrived before they were due. Never allowed.
    pub early: u64,
    /// Customers with events, and customers in the cluster. `None` unless the benchmark started the cluster.
    pub customers: Option<(u64, u64)>,
    /// The number of problems that a scan of all customers found.
    pub violations: usize,
}

impl RunVerification {
    /// Whether nothing was lost and nothing happened twice.
    pub(crate) fn passed(&self) -> bool {
        let exact = [Some(self.known_again), self.messages, self.customers];
        let doubtful = self.accepted.0.saturating_sub(self.accepted.1);
        exact.into_iter().flatten().all(|(sent, found)| sent == found)
            && self.under_second_id + self.early + self.violations as u64 == 0
            && self.accepted.1 <= self.accepted.0
            && doubtful <= self.unknown
            && self.duplicates.1 == self.duplicates.0 + doubtful
    }
}

/// Runs all checks after the load has ended.
pub(crate) async fn verify_run(harness: &BenchHarness, clients: &LoadClients) -> anyhow::Result<RunVerification> {
    clients.flush().await?;
    print_progress("verifying that nothing was lost or duplicated");
    let expected = clients.stream().expected();
    let tally = clients.tally();
    if let Some(sink) = &harness.sink {
        wait_for_messages(sink, expected.messages).await;
    }
    let count = clients.stream().count();
    let step = usize::try_from((count / RESEND_SAMPLE_SIZE).max(1))?;
    let known = clients.count_known((0..count).step_by(step)).await?;
    let sampled = count.div_ceil(step as u64);
    let checked = if harness.cluster.is_temporary() { Some(harness.check().await?) } else { None };
    let arrivals = harness.sink.as_ref().map(|sink| sink.arrivals.borrow());
    let arrivals = arrivals.as_deref();
    Ok(RunVerification {
        accepted: (expected.distinct, tally.accepted),
        duplicates: (expected.repeats, tally.duplicates),
        known_again: (sampled, known),
        unknown: tally.unknown,
        retries: tally.retries,
        messages: arrivals.map(|arrivals| (expected.messages, arrivals.count())),
        delivered_again: arrivals.map_or(0, |arrivals| arrivals.redeliveries),
        under_second_id: arrivals.map_or(0, |arrivals| arrivals.under_second_id),
        early: arrivals.map_or(0, |arrivals| arrivals.early),
        customers: checked.as_ref().map(|checked| (expected.customers, checked.customers)),
        violations: checked.map_or(0, |checked| checked.violations.len()),
    })
}

/// Waits until `count` distinct messages have arrived, or none has arrived for `SILENCE_MAX`.
pub(crate) async fn wait_for_messages(sink: &BenchSink, count: u64) {
    let mut seen = 0;
    let mut seen_at = Instant::now();
    loop {
        let arrived = sink.arrivals.borrow().count();
        if arrived > seen {
            seen = arrived;
            seen_at = Instant::now();
        }
        if arrived >= count || seen_at.elapsed() > SILENCE_MAX {
            return;
        }
        sleep(Duration::from_millis(5)).await;
    }
}
