//! Point reads of the list before attempts. Those that arrive together share one snapshot and one trip to a storage thread.

use std::sync::Arc;

use baton_ports::record_store::Records;
use baton_storage::records::ReadRowError;
use tokio::sync::oneshot;

use super::{Hasher, ListError, QUEUED_MAX, SuppressionList};

/// A read that answers its own caller.
pub(super) type Lookup = Box<dyn FnOnce(&dyn Records, &Hasher) + Send>;

impl SuppressionList {
    /// Like [`read`](Self::read), for a few rows. The snapshot is taken after the call.
    pub(super) async fn look_up<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Records, &Hasher) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, ListError> {
        let (answer, answered) = oneshot::channel();
        let lookup: Lookup = Box::new(move |records, hasher| drop(answer.send(read(records, hasher))));
        self.lookups.sender.send(lookup).await.map_err(ListError::of)?;
        answered.await.map_err(|_| ListError::of("this node cannot read its copy"))?.map_err(ListError::of)
    }

    /// Answers lookups until the node stops.
    pub async fn keep_looking_up(self: Arc<Self>) {
        let mut waiting = self.lookups.receiver.lock().await;
        while let Some(first) = waiting.recv().await {
            // The other attempts of the same commit are ready to run, and will add theirs.
            tokio::task::yield_now().await;
            let others = std::iter::from_fn(|| waiting.try_recv().ok()).take(QUEUED_MAX);
            let lookups: Vec<_> = std::iter::once(first).chain(others).collect();
            let read = self.read(move |records, hasher| {
                for lookup in lookups {
                    lookup(records, hasher);
                }
                Ok(())
            });
            if let Err(error) = read.await {
                tracing::debug!(%error, "delivery attempts are waiting for the suppression list");
            }
        }
    }
}
