//! Polls for conditions that nodes reach asynchronously.

use std::time::Duration;

use tokio::time::Instant;

/// The timeout, long enough for a busy machine.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// The pause after a check is three times as long as the check, within these bounds. Otherwise a check that starts a
/// process would keep a core busy.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Calls `check` until it returns `Some`. On a timeout, panics with `what`.
pub async fn eventually<T>(what: &str, check: impl AsyncFnMut() -> Option<T>) -> T {
    eventually_within(WAIT_MAX, what, check).await
}

/// The same with another timeout, for a condition that takes many steps of the cluster.
pub async fn eventually_within<T>(wait_max: Duration, what: &str, mut check: impl AsyncFnMut() -> Option<T>) -> T {
    let looking = async {
        loop {
            let began = Instant::now();
            if let Some(seen) = check().await {
                return seen;
            }
            tokio::time::sleep((3 * began.elapsed()).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        }
    };
    let seen = tokio::time::timeout(wait_max, looking).await;
    seen.unwrap_or_else(|_| panic!("not within {wait_max:?}: {what}"))
}

/// The clock of this machine, which the nodes have too.
#[expect(clippy::disallowed_methods, reason = "tests compare the times of nodes with it")]
pub fn now() -> jiff::Timestamp {
    jiff::Timestamp::now()
}
