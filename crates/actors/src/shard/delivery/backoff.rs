//! The exponential back-off between the delivery attempts of a send (an outbound message).
//!
//! The wait doubles with each attempt, up to a limit. A jitter of ±25%, derived from the send's id, keeps sends that
//! failed together from being retried together.

use std::time::Duration;

use baton_model::ids::SendId;

use super::outbox::WaitingSend;
use crate::config::ActorsConfig;

/// The longest wait of a send that no provider has considered, for example because the account is paused. Each retry
/// adds to the customer's history, but the send is at most this late once the account is fixed.
const NOT_ATTEMPTED_WAIT_MAX: Duration = Duration::from_mins(5);

/// A slow provider without an idempotency key may deliver every attempt that times out. After this many, the send
/// becomes a dead letter, so that an operator decides whether to risk another copy.
pub(super) const TIMEOUTS_MAX: u32 = 3;

/// The attempt that may be the last to time out waits about four minutes by default, so that it outlasts a short stall.
const LAST_CHANCE_DOUBLINGS: u32 = 8;

/// Returns the wait before the send's next attempt, which is at least the provider's `retry_after`.
pub(super) fn backoff(config: &ActorsConfig, waiting: &WaitingSend, retry_after: Option<Duration>) -> Duration {
    let doublings_min = if waiting.timeouts + 1 == TIMEOUTS_MAX { LAST_CHANCE_DOUBLINGS } else { 0 };
    let wait = match waiting.not_attempted_streak {
        0 => jittered_wait(config, waiting.attempts.saturating_sub(1).max(doublings_min), waiting.send),
        times => jittered_wait(config, times - 1, waiting.send).min(NOT_ATTEMPTED_WAIT_MAX),
    };
    retry_after.map_or(wait, |retry_after| retry_after.max(wait))
}

/// Doubles `retry_wait` `doublings` times, caps it at `retry_wait_max`, and returns 75 to 125% of that, depending on
/// the send's id.
fn jittered_wait(config: &ActorsConfig, doublings: u32, send: SendId) -> Duration {
    let doubled = config.retry_wait.saturating_mul(1_u32.checked_shl(doublings).unwrap_or(u32::MAX));
    let percent = 75 + u32::try_from((send.0 >> doublings.min(64)) % 51).unwrap_or(25);
    doubled.min(config.retry_wait_max).saturating_mul(percent) / 100
}

#[cfg(test)]
mod tests {
    use baton_model::text_id::CustomerId;
    use baton_ports::clock::MachineTime;

    use super::*;

    #[test]
    fn the_attempt_after_two_timeouts_waits_for_minutes() {
        let seconds = |timeouts| {
            let mut waiting = WaitingSend::new(SendId(0), CustomerId::new("ada").unwrap(), MachineTime::default());
            (waiting.attempts, waiting.timeouts) = (2, timeouts);
            backoff(&ActorsConfig::default(), &waiting, None).as_secs()
        };
        assert_eq!([0, 1, 2].map(seconds), [1, 1, 192]);
    }

    #[test]
    fn the_wait_doubles_up_to_a_limit_with_25_percent_jitter() {
        let config = ActorsConfig {
            retry_wait: Duration::from_secs(1),
            retry_wait_max: Duration::from_secs(10),
            ..ActorsConfig::default()
        };
        for (attempts, doubled) in [(1, 1), (2, 2), (3, 4), (4, 8), (5, 10), (60, 10)] {
            let percents = (0..51).map(|id| {
                // The jitter ignores one more low bit of the id with each doubling.
                let send = SendId(id << (attempts - 1));
                let customer = CustomerId::new("ana").unwrap();
                let mut waiting = WaitingSend::new(send, customer, MachineTime::default());
                waiting.attempts = attempts;
                backoff(&config, &waiting, None).as_millis() / (10 * doubled)
            });
            assert!(percents.eq(75..=125), "after {attempts} attempts");
        }
    }
}
