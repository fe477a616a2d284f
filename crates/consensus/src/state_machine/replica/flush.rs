//! Flushes a replica's buffered rows to the record store, and tracks how far they are durable. Flushed rows become
//! durable when the store next persists.

use std::sync::Arc;

use baton_ports::record_store::{RecordError, Records};

use super::{StoredReplica, index_of};
use crate::snapshot::SnapshotMeta;
use crate::state_machine::write_buffer::WriteBuffer;

/// A log position with its membership, and an immutable view of the rows at that position.
pub(super) type RowSnapshot = (SnapshotMeta, Arc<dyn Records>);

impl StoredReplica {
    /// Flushes all applied rows as one batch, and returns their log position. Pass it to [`Self::mark_durable`] after
    /// the next [`persist`](baton_ports::record_store::RecordStore::persist).
    pub fn flush(&self) -> Result<SnapshotMeta, RecordError> {
        self.flush_and_snapshot().map(|(meta, _)| meta)
    }

    /// Like [`Self::flush`], but also returns a view of the flushed rows.
    pub(crate) fn flush_and_snapshot(&self) -> Result<RowSnapshot, RecordError> {
        let mut buffer = self.buffer();
        self.flush_buffer(&mut buffer)?;
        Ok((buffer.flushed.snapshot_meta(), self.keyspace().snapshot()?))
    }

    pub(super) fn flush_buffer(&self, buffer: &mut WriteBuffer) -> Result<(), RecordError> {
        let rows = buffer.rows();
        if !rows.is_empty() {
            self.keyspace().write(&rows)?;
            *buffer = WriteBuffer::new(self.applied_state());
        }
        Ok(())
    }

    /// Drops the buffered rows of a replica that is about to be deleted, so that a concurrent checkpoint flushes
    /// nothing.
    pub fn discard_buffer(&self) {
        let mut buffer = self.buffer();
        *buffer = WriteBuffer::new(self.applied_state());
    }

    /// Records that the rows are durable up to `flushed`. Returns the previous durable index.
    pub fn mark_durable(&self, flushed: SnapshotMeta) -> Option<u64> {
        let mut state = self.state();
        let before = state.durable.as_ref().and_then(|durable| durable.last_log_id);
        if before.is_none() || before < flushed.last_log_id {
            state.durable = Some(flushed);
        }
        index_of(before)
    }

    /// Returns the last recorded durable position. If there is none yet, flushes and persists first.
    pub fn durable_position(&self) -> Result<SnapshotMeta, RecordError> {
        if let Some(durable) = self.state().durable.clone() {
            return Ok(durable);
        }
        let flushed = self.flush()?;
        self.store.store().persist()?;
        self.mark_durable(flushed.clone());
        Ok(flushed)
    }
}
