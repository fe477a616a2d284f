//! Batches the point reads of the suppression list that precede delivery attempts. Reads that arrive together share one
//! snapshot and one trip to a storage thread.

use std::sync::Arc;

use baton_ports::record_store::Records;
use baton_storage::records::ReadRowError;
use tokio::sync::oneshot;

use super::{ListHasher, QUEUED_MAX, SuppressionError, SuppressionList};

/// A closure that performs one read and sends the result to its caller.
pub(super) type QueuedLookup = Box<dyn FnOnce(&dyn Records, &ListHasher) + Send>;

impl SuppressionList {
    /// Like [`read`](Self::read), for a few rows. The snapshot is taken after the call.
    pub(super) async fn look_up<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Records, &ListHasher) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, SuppressionError> {
        let (sender, receiver) = oneshot::channel();
        let lookup: QueuedLookup = Box::new(move |records, hasher| drop(sender.send(read(records, hasher))));
        self.lookups.sender.send(lookup).await.map_err(SuppressionError::new)?;
        receiver
            .await
            .map_err(|_| SuppressionError::new("this node cannot read its copy"))?
            .map_err(SuppressionError::new)
    }

    /// Executes queued lookups until the node stops.
    pub async fn run_lookups(self: Arc<Self>) {
        let mut waiting = self.lookups.receiver.lock().await;
        while let Some(first) = waiting.recv().await {
            // Yield, so that other attempts released by the same commit can add their lookups to this batch.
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
