//! Logs the failures of a task that tries again by itself.

use std::fmt::Display;
use std::time::Duration;

use tokio::time::Instant;

/// An election or a restart makes a task fail for less than this. A longer failure needs an operator.
const WARN_EVERY: Duration = Duration::from_mins(1);

/// Since when a task has failed without a warning.
#[derive(Default)]
pub(super) struct RepeatedFailure(Option<Instant>);

impl RepeatedFailure {
    /// Notes the result of an attempt at `task`, and warns once a minute while all attempts fail.
    pub(super) fn note<T>(&mut self, task: &str, result: &Result<T, impl Display>) {
        let Err(error) = result else { return self.0 = None };
        if self.0.get_or_insert_with(Instant::now).elapsed() < WARN_EVERY {
            tracing::debug!(%error, "failed to {task}; will retry");
        } else {
            tracing::warn!(%error, "still cannot {task}; will retry");
            self.0 = Some(Instant::now());
        }
    }
}
