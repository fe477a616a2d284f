//! Retries on behalf of senders that do not retry: events in order until each has a final outcome, and other calls
//! until they succeed.

use std::collections::VecDeque;
use std::time::Duration;

use baton_api::internal_client::{InternalCallError, InternalClient};
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use tokio::time::{Instant, sleep};

/// How long events are retried before the sender is asked to retry. It outlasts an election, and libraries wait ten
/// seconds for a response.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// The timeout that even the last attempt gets.
const ATTEMPT_TIMEOUT_MIN: Duration = Duration::from_secs(2);

/// The wait after an attempt that made no progress.
pub(crate) const RETRY_WAIT: Duration = Duration::from_millis(100);

/// Ingests the events, and returns the last outcome of each. An event that time ran out for before its first attempt is
/// `unknown`.
pub(crate) async fn ingest_with_retries(calls: &InternalClient, events: &[&IngestEvent]) -> Vec<EventOutcome> {
    let began = Instant::now();
    let mut outcomes = vec![EventOutcome::Unknown; events.len()];
    let mut waiting: VecDeque<usize> = (0..events.len()).collect();
    while !waiting.is_empty() && began.elapsed() < WAIT_MAX {
        let waited = began.elapsed();
        let before = waiting.len();
        let tried: Vec<usize> = waiting.drain(..before.min(InternalClient::EVENTS_MAX)).collect();
        let sent = tried.iter().map(|index| advance_sent_at(events[*index].clone(), waited)).collect();
        let results = calls
            .ingest(sent, ParkedEventPolicy::Store, WAIT_MAX.saturating_sub(waited).max(ATTEMPT_TIMEOUT_MIN))
            .await;
        for (index, outcome) in tried.into_iter().zip(results).rev() {
            if matches!(outcome, EventOutcome::Retry { .. } | EventOutcome::Unknown) {
                waiting.push_front(index);
            }
            outcomes[index] = outcome;
        }
        if waiting.len() == before {
            sleep(RETRY_WAIT).await;
        }
    }
    outcomes
}

/// Adds the time that the event waited here to `sent_at`. Otherwise the wait would be mistaken for skew of the sender's
/// clock.
fn advance_sent_at(mut event: IngestEvent, waited: Duration) -> IngestEvent {
    event.event.sent_at = event.event.sent_at.map(|sent_at| sent_at.checked_add(waited).unwrap_or(sent_at));
    event
}

/// Repeats a call until it succeeds, for at most [`WAIT_MAX`].
pub(crate) async fn retry<T, F: Future<Output = Result<T, InternalCallError>>>(
    call: impl Fn() -> F,
) -> Result<T, InternalCallError> {
    retry_until(Instant::now() + WAIT_MAX, call).await
}

/// Repeats a call until it succeeds, or fails at or after `end`.
pub(crate) async fn retry_until<T, E, F: Future<Output = Result<T, E>>>(
    end: Instant,
    call: impl Fn() -> F,
) -> Result<T, E> {
    loop {
        match call().await {
            Err(_) if Instant::now() < end => {}
            result => return result,
        }
        sleep(RETRY_WAIT).await;
    }
}
