//! Scans: reads of many rows of a group, which must not delay other work.

use std::sync::Arc;
use std::time::Duration;

use baton_ports::record_store::{RecordError, Records};
use tokio::time::timeout;

use super::GroupHandle;
use super::error::GroupReadError;
use super::leadership::GroupLeadership;
use crate::state_machine::replica::view_at_index::ViewAtIndex;

impl GroupHandle {
    /// Runs `scan` over an immutable view of the applied rows. It runs on a low-priority thread and takes turns with
    /// other scans. It is cancelled when the future is dropped or the group stops.
    pub async fn scan<T: Send + 'static>(
        &self,
        scan: impl FnOnce(&dyn Records) -> Result<T, RecordError> + Send + 'static,
    ) -> Result<T, GroupReadError> {
        let replica = self.inner.replica.clone();
        // A normal-priority thread creates the view, because that briefly holds a lock which blocks applying.
        let records = self.inner.readers.run(move || replica.view()).await??;
        Ok(self.scan_view(records, scan).await??)
    }

    /// Scans the rows as they are right after the entry at `index` is applied. Returns `None` if the replica is past
    /// that entry, or does not reach it within `wait_max`.
    pub async fn scan_at<T: Send + 'static>(
        &self,
        index: u64,
        wait_max: Duration,
        scan: impl FnOnce(&dyn Records) -> Result<T, RecordError> + Send + 'static,
    ) -> Result<Option<T>, GroupReadError> {
        let replica = self.inner.replica.clone();
        let records = match self.inner.readers.run(move || replica.view_at(index)).await?? {
            ViewAtIndex::Ready(records) => records,
            ViewAtIndex::Passed => return Ok(None),
            ViewAtIndex::Pending(records) => match timeout(wait_max, records).await {
                Ok(Ok(records)) => records,
                Ok(Err(_)) | Err(_) => return Ok(None),
            },
        };
        Ok(Some(self.scan_view(records, scan).await??))
    }

    /// Like [`Self::scan`], but over an existing view.
    pub(crate) async fn scan_view<T: Send + 'static>(
        &self,
        records: Arc<dyn Records>,
        scan: impl FnOnce(&dyn Records) -> T + Send + 'static,
    ) -> Result<T, GroupReadError> {
        let in_flight = self.inner.active_scans.subscribe();
        let result = self.inner.scan_pool.run(records, move |records| {
            let result = scan(records);
            drop(in_flight);
            result
        });
        let mut leadership = self.leadership();
        tokio::select! {
            result = result => Ok(result?),
            _ = leadership.wait_for(|now| *now == GroupLeadership::Stopped) => {
                Err(GroupReadError::Stopped { reason: "a read of its rows was interrupted".to_owned() })
            }
        }
    }
}
