//! Exponential backoff between retries, with jitter so that clients do not retry in lockstep.

use std::time::Duration;

use crate::routes::NO_LEADER;

/// The delay before the first retry. A leadership transfer takes a few milliseconds.
const FIRST: Duration = Duration::from_millis(5);

/// The maximum delay, unless the server requests a longer one.
pub const LONGEST: Duration = Duration::from_millis(500);

/// The maximum delay while a shard has no leader. It is short because it adds to the shard's downtime. Nodes that
/// expect an election request a longer one.
const LONGEST_WITHOUT_LEADER: Duration = Duration::from_millis(20);

/// Returns the maximum delay before resending an event that the server did not accept for `reason`.
pub fn longest_after(reason: &str) -> Duration {
    if reason == NO_LEADER { LONGEST_WITHOUT_LEADER } else { LONGEST }
}

/// Returns the delay after `tries` attempts without progress.
///
/// The nominal delay doubles with each attempt, up to `longest`. Half of it is fixed, or replaced by the delay that the
/// server `asked` for if that is longer. The other half is jitter, derived from the random number `chance`.
pub fn wait(tries: u32, asked: Duration, longest: Duration, chance: u128) -> Duration {
    let whole = FIRST.saturating_mul(2_u32.saturating_pow(tries)).min(longest);
    let half = whole / 2;
    let share = u32::try_from(chance % 1_000).expect("a remainder of 1,000 fits 32 bits");
    asked.max(half) + half * share / 1_000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_double_up_to_a_bound_and_jitter_stays_within() {
        for (tries, whole) in [5, 10, 20, 20].into_iter().enumerate() {
            let tries = u32::try_from(tries).unwrap();
            assert_eq!(wait(tries, Duration::ZERO, LONGEST_WITHOUT_LEADER, 0), Duration::from_millis(whole) / 2);
            let most = wait(tries, Duration::ZERO, LONGEST_WITHOUT_LEADER, 999);
            assert!(most <= Duration::from_millis(whole) && most > Duration::from_millis(whole * 9 / 10), "{most:?}");
        }
        assert!(wait(u32::MAX, Duration::ZERO, LONGEST, 999) <= LONGEST);
    }

    #[test]
    fn the_server_may_ask_for_longer() {
        assert_eq!(wait(0, Duration::from_secs(5), LONGEST, 0), Duration::from_secs(5));
    }
}
