//! Makes delivery attempts that begin together report their outcomes together, if they end soon enough. Those outcomes
//! and the decisions that allow the next attempts then share one Raft commit, which costs as much CPU as a dozen
//! decisions.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// How long an attempt waits for the others, measured from its start. An attempt that takes longer than this is not
/// delayed.
const WAIT_MAX: Duration = Duration::from_millis(15);

/// The attempts that have begun since the last [`close`](Self::close). Each holds a sender until it ends.
#[derive(Default)]
pub(super) struct AttemptCohort(Option<watch::Sender<()>>);

impl AttemptCohort {
    /// Adds an attempt. The future resolves to its result once the others have also ended, or [`WAIT_MAX`] has passed.
    pub(super) fn join<F: Future>(&mut self, attempt: F) -> impl Future<Output = F::Output> + use<F> {
        let member = self.0.get_or_insert_default().clone();
        let mut others = member.subscribe();
        let deadline = Instant::now() + WAIT_MAX;
        async move {
            let result = attempt.await;
            drop(member);
            // Nothing is ever sent, so this ends when the last sender is dropped.
            let _ = timeout_at(deadline, others.changed()).await;
            result
        }
    }

    /// Closes the cohort, so that later attempts form a new one.
    pub(super) fn close(&mut self) {
        self.0 = None;
    }
}
