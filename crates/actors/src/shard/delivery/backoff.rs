//! The back-off: how long a send waits for its next attempt when no provider took it.
//!
//! The wait doubles with each attempt, up to a bound. Of that it is 75 to 125 %, spread by the send's id: so sends that failed together do
//! not come back together.

use std::time::Duration;

use baton_model::ids::SendId;

use super::outbox::WaitingSend;
use crate::config::ActorsConfig;

/// The longest wait of a send that a provider turned away without judging it. A single send that probes a paused account adds to its
/// customer's history each time, and is late by this much at most once the account is fixed.
const TURNED_AWAY_WAIT_MAX: Duration = Duration::from_mins(5);

/// The wait before the next attempt at a send, and no shorter than the provider asked for.
pub(super) fn backoff(config: &ActorsConfig, waiting: &WaitingSend, asked: Option<Duration>) -> Duration {
    let wait = match waiting.turned_away {
        0 => spread(config, waiting.attempts.saturating_sub(1), waiting.send),
        times => spread(config, times - 1, waiting.send).min(TURNED_AWAY_WAIT_MAX),
    };
    asked.map_or(wait, |asked| asked.max(wait))
}

/// 75 to 125 % of `retry_wait`, doubled that often, or of `retry_wait_max` if that is less. The percentage follows from the send's id.
fn spread(config: &ActorsConfig, doublings: u32, send: SendId) -> Duration {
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
    fn the_wait_is_75_to_125_percent_of_what_doubles_up_to_a_bound() {
        let config = ActorsConfig {
            retry_wait: Duration::from_secs(1),
            retry_wait_max: Duration::from_secs(10),
            ..ActorsConfig::default()
        };
        for (attempts, doubled) in [(1, 1), (2, 2), (3, 4), (4, 8), (5, 10), (60, 10)] {
            let percents = (0..51).map(|id| {
                // All but the lowest bits decide after some doublings.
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
