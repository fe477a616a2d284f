//! Retries on behalf of senders that do not retry: events in order until each has a final answer, and other calls until they succeed.

use std::collections::VecDeque;
use std::time::Duration;

use baton_api::internal_client::{InternalCallError, InternalClient};
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use tokio::time::{Instant, sleep};

/// For how long events are tried again. It outlives an election, and libraries wait ten seconds for an answer. After it the sender is told
/// to come back.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// The time that even the last try has for its answers.
const TRY_MIN: Duration = Duration::from_secs(2);

/// The wait after a try of which nothing was taken.
pub(crate) const TRY_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// The last answer to each event. One that was never tried, because those before it took the time, is `unknown`.
pub(crate) async fn persist(calls: &InternalClient, events: &[&IngestEvent]) -> Vec<EventOutcome> {
    let began = Instant::now();
    let mut answers = vec![EventOutcome::Unknown; events.len()];
    let mut waiting: VecDeque<usize> = (0..events.len()).collect();
    while !waiting.is_empty() && began.elapsed() < WAIT_MAX {
        let waited = began.elapsed();
        let before = waiting.len();
        let tried: Vec<usize> = waiting.drain(..before.min(InternalClient::EVENTS_MAX)).collect();
        let sent = tried.iter().map(|place| sent_later(events[*place].clone(), waited)).collect();
        let answered = calls.ingest(sent, ParkedEventPolicy::Store, WAIT_MAX.saturating_sub(waited).max(TRY_MIN)).await;
        for (place, answer) in tried.into_iter().zip(answered).rev() {
            if matches!(answer, EventOutcome::Retry { .. } | EventOutcome::Unknown) {
                waiting.push_front(place);
            }
            answers[place] = answer;
        }
        if waiting.len() == before {
            sleep(TRY_AGAIN_AFTER).await;
        }
    }
    answers
}

/// The sender's clock has gone on while the event waited here; else the wait would pass for the error of that clock.
fn sent_later(mut event: IngestEvent, waited: Duration) -> IngestEvent {
    event.event.sent_at = event.event.sent_at.map(|sent_at| sent_at.checked_add(waited).unwrap_or(sent_at));
    event
}

/// Makes a call until it is answered, within [`WAIT_MAX`].
pub(crate) async fn retry<T, F: Future<Output = Result<T, InternalCallError>>>(
    call: impl Fn() -> F,
) -> Result<T, InternalCallError> {
    let end = Instant::now() + WAIT_MAX;
    loop {
        match call().await {
            Err(_) if Instant::now() < end => {}
            answered => return answered,
        }
        sleep(TRY_AGAIN_AFTER).await;
    }
}
