//! Waits for a state of the cluster, up to a deadline.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::CliError;

/// Repeats `fetch` until its result `is_done` or `wait_max` has passed, and returns the last result in both cases. An
/// error ends the wait.
pub(super) async fn poll_until<T, F: Future<Output = Result<T, CliError>>>(
    wait_max: Duration,
    interval: Duration,
    fetch: impl Fn() -> F,
    mut is_done: impl FnMut(&T) -> bool,
) -> Result<T, CliError> {
    let deadline = Instant::now() + wait_max;
    loop {
        let fetched = fetch().await?;
        if is_done(&fetched) || Instant::now() >= deadline {
            return Ok(fetched);
        }
        sleep(interval).await;
    }
}
