//! That the numbers are numbers of a system that did its work: counted on the other side, not by those who sent.

use std::time::Duration;

use serde::Serialize;
use tokio::time::{Instant, sleep};

use super::clients::Clients;
use super::sink::Sink;
use super::stage::Stage;
use super::tell;

/// How long no message may arrive before those that are missing are given up. After a crash attempts wait a second and more.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// Events that are sent once more at the end: each must be known.
const SAMPLE: u64 = 20_000;

/// What was found. Pairs are what there should be, and what there is.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Proof {
    /// Distinct events that were sent, and events answered `accepted`.
    pub accepted: (u64, u64),
    /// Repeats that were sent, and events answered `duplicate`. An `unknown` that was sent again may add one.
    pub duplicates: (u64, u64),
    /// Events of the whole run sent once more, and those of them that were known.
    pub known_again: (u64, u64),
    /// Events of which a call did not say whether they were taken.
    pub unknown: u64,
    /// Events answered `retry`.
    pub retries: u64,
    /// Messages that were caused, and distinct ones that arrived; of a cluster that sends here.
    pub messages: Option<(u64, u64)>,
    /// Messages that arrived again under the same id: allowed after a crash, and known by their id.
    pub delivered_again: u64,
    /// Messages that arrived under a second id. Never allowed.
    pub under_second_id: u64,
    /// Messages before their time. Never allowed.
    pub early: u64,
    /// Customers that were written about, and those that the cluster has; of one that nobody else uses.
    pub customers: Option<(u64, u64)>,
    /// What a walk over all customers found wrong.
    pub violations: usize,
}

impl Proof {
    /// Whether nothing was lost and nothing happened twice.
    pub(super) fn holds(&self) -> bool {
        let exact = [Some(self.known_again), self.messages, self.customers];
        let doubtful = self.accepted.0.saturating_sub(self.accepted.1);
        exact.into_iter().flatten().all(|(sent, found)| sent == found)
            && self.under_second_id + self.early + self.violations as u64 == 0
            && self.accepted.1 <= self.accepted.0
            && doubtful <= self.unknown
            && self.duplicates.1 == self.duplicates.0 + doubtful
    }
}

/// Looks at everything once the load is over.
pub(super) async fn prove(stage: &Stage, clients: &Clients) -> anyhow::Result<Proof> {
    clients.flush().await?;
    tell("verifying that nothing was lost or duplicated");
    let expected = clients.stream().expected();
    let tally = clients.tally();
    if let Some(sink) = &stage.sink {
        arrival(sink, expected.messages).await;
    }
    let count = clients.stream().count();
    let step = usize::try_from((count / SAMPLE).max(1))?;
    let known = clients.known((0..count).step_by(step)).await?;
    let sampled = count.div_ceil(step as u64);
    let checked = if stage.subject.is_own() { Some(stage.check().await?) } else { None };
    let arrivals = stage.sink.as_ref().map(|sink| sink.arrivals.borrow());
    let arrivals = arrivals.as_deref();
    Ok(Proof {
        accepted: (expected.distinct, tally.accepted),
        duplicates: (expected.repeats, tally.duplicates),
        known_again: (sampled, known),
        unknown: tally.unknown,
        retries: tally.retries,
        messages: arrivals.map(|arrivals| (expected.messages, arrivals.count())),
        delivered_again: arrivals.map_or(0, |arrivals| arrivals.again),
        under_second_id: arrivals.map_or(0, |arrivals| arrivals.under_second_id),
        early: arrivals.map_or(0, |arrivals| arrivals.early),
        customers: checked.as_ref().map(|checked| (expected.customers, checked.customers)),
        violations: checked.map_or(0, |checked| checked.violations.len()),
    })
}

/// Waits until so many distinct messages have arrived, or none comes any more.
pub(super) async fn arrival(sink: &Sink, count: u64) {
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
