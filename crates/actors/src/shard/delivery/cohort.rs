//! Attempts that begin together report their outcomes together, if they end soon enough. Their outcomes and the permits of their successors
//! then share one commit, which costs as much CPU as a dozen decisions.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// How long after its beginning an attempt waits for the others. It adds nothing to the time of a slower provider.
const TOGETHER_MAX: Duration = Duration::from_millis(15);

/// The attempts that have begun since the last [`close`](Self::close). Each holds a sender until it ends.
#[derive(Default)]
pub(super) struct Cohort(Option<watch::Sender<()>>);

impl Cohort {
    /// Returns the result of the attempt once the others have ended, too.
    pub(super) fn join<F: Future>(&mut self, attempt: F) -> impl Future<Output = F::Output> + use<F> {
        let member = self.0.get_or_insert_default().clone();
        let mut others = member.subscribe();
        let deadline = Instant::now() + TOGETHER_MAX;
        async move {
            let result = attempt.await;
            drop(member);
            // Nothing is ever sent, so this ends when the last sender is dropped.
            let _ = timeout_at(deadline, others.changed()).await;
            result
        }
    }

    /// Later attempts form another cohort.
    pub(super) fn close(&mut self) {
        self.0 = None;
    }
}
