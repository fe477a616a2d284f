//! Reading many rows of a group.

use std::sync::Arc;
use std::time::Duration;

use baton_ports::record_store::{RecordError, Records};
use tokio::time::timeout;

use super::Group;
use super::error::ReadError;
use super::leadership::Leadership;
use crate::state_machine::replica::stop::RowsAfter;

impl Group {
    /// As [`Self::read`], for what looks at many rows: on a thread of low priority, one at a time in turns. It ends when the future is
    /// dropped or the group stops.
    pub async fn walk<T: Send + 'static>(
        &self,
        walk: impl FnOnce(&dyn Records) -> Result<T, RecordError> + Send + 'static,
    ) -> Result<T, ReadError> {
        let replica = self.inner.replica.clone();
        // Another thread gets the records: for a moment that takes a lock without which nothing is applied.
        let records = self.inner.readers.run(move || replica.view()).await??;
        Ok(self.walk_over(records, walk).await??)
    }

    /// The same over the rows as they are right after the entry at `index`. `None` if they have changed since, or do not come to it within
    /// `reach_max`.
    pub async fn walk_after<T: Send + 'static>(
        &self,
        index: u64,
        reach_max: Duration,
        walk: impl FnOnce(&dyn Records) -> Result<T, RecordError> + Send + 'static,
    ) -> Result<Option<T>, ReadError> {
        let replica = self.inner.replica.clone();
        let records = match self.inner.readers.run(move || replica.rows_after(index)).await?? {
            RowsAfter::Now(records) => records,
            RowsAfter::Gone => return Ok(None),
            RowsAfter::Later(records) => match timeout(reach_max, records).await {
                Ok(Ok(records)) => records,
                Ok(Err(_)) | Err(_) => return Ok(None),
            },
        };
        Ok(Some(self.walk_over(records, walk).await??))
    }

    /// The same over rows that stand still already.
    pub(crate) async fn walk_over<T: Send + 'static>(
        &self,
        records: Arc<dyn Records>,
        walk: impl FnOnce(&dyn Records) -> T + Send + 'static,
    ) -> Result<T, ReadError> {
        let in_flight = self.inner.walking.subscribe();
        let walked = self.inner.walkers.run(records, move |records| {
            let walked = walk(records);
            drop(in_flight);
            walked
        });
        let mut leadership = self.leadership();
        tokio::select! {
            walked = walked => Ok(walked?),
            _ = leadership.wait_for(|now| *now == Leadership::Stopped) => {
                Err(ReadError::Stopped { reason: "a read of its rows was interrupted".to_owned() })
            }
        }
    }
}
