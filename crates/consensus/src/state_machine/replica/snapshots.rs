//! Takes and installs snapshots of a replica's rows. Each snapshot is installed into a new keyspace, called a
//! *generation*.

use std::sync::PoisonError;

use baton_ports::record_store::Keyspace;
use baton_ports::replica::ApplyListener;

use super::error::StateMachineError;
use super::flush::RowSnapshot;
use super::{StoredReplica, index_of};
use crate::snapshot::{SnapshotData, SnapshotMeta};
use crate::state_machine::rows::AppliedState;
use crate::state_machine::write_buffer::WriteBuffer;
use crate::type_config::LogId;

/// The batch size for installing a snapshot. It is small because an engine may block the writes of other groups
/// meanwhile.
const ROWS_PER_WRITE: usize = 64;

impl StoredReplica {
    /// Returns a snapshot of the rows with its metadata, or `None` if no entry is applied yet.
    pub fn snapshot(&self) -> Result<Option<(SnapshotMeta, SnapshotData)>, StateMachineError> {
        Ok(self.row_snapshot()?.map(|(meta, rows)| (meta, SnapshotData::from_view(&*rows))))
    }

    /// Returns a snapshot for a lagging member. Reuses a partly sent snapshot, so that its transfer can resume.
    pub(crate) fn snapshot_to_send(&self) -> Result<Option<(SnapshotMeta, SnapshotData)>, StateMachineError> {
        if let Some(resumable) = self.outgoing.resumable() {
            return Ok(Some(resumable));
        }
        let bytes = self.disk_bytes();
        Ok(self.row_snapshot()?.map(|(meta, rows)| self.outgoing.begin(meta, rows, bytes)))
    }

    pub(crate) fn row_snapshot(&self) -> Result<Option<RowSnapshot>, StateMachineError> {
        let (meta, rows) = self.flush_and_snapshot()?;
        Ok(meta.last_log_id.is_some().then_some((meta, rows)))
    }

    /// Durably replaces all rows with a snapshot, whose last entry must be `announced`. A crash leaves the old rows
    /// until the new generation is activated, and the new rows afterwards.
    pub fn install(&self, announced: Option<LogId>, snapshot: SnapshotData) -> Result<(), StateMachineError> {
        let _write_lock = self.write_lock();
        let next = self.state().generation.next();
        let keyspaces = self.store.store();
        keyspaces.drop_keyspace(&next.keyspace())?;
        let keyspace = keyspaces.open(&next.keyspace())?;
        let installed = match fill(&*keyspace, announced, snapshot) {
            Ok(installed) => installed,
            Err(error) => {
                drop(keyspace);
                keyspaces.drop_keyspace(&next.keyspace())?;
                return Err(error);
            }
        };
        self.store.activate(next)?;
        let index = index_of(installed.position);
        let old = {
            let mut buffer = self.buffer();
            let mut state = self.state();
            *buffer = WriteBuffer::new(installed.clone());
            state.durable = Some(installed.snapshot_meta());
            state.applied = installed;
            *self.keyspace.write().unwrap_or_else(PoisonError::into_inner) = keyspace;
            self.notify(ApplyListener::replaced);
            std::mem::replace(&mut state.generation, next)
        };
        self.applied_index.send_replace(index);
        // The installation is complete. If this fails, the old rows are deleted when the store is next opened.
        if let Err(error) = keyspaces.drop_keyspace(&old.keyspace()) {
            tracing::warn!(%error, "cannot delete the records that a snapshot replaced");
        }
        Ok(())
    }
}

/// Writes a snapshot's rows to `keyspace`, and returns the applied state that they contain. Fails if its position is
/// not `announced`.
fn fill(
    keyspace: &dyn Keyspace,
    announced: Option<LogId>,
    snapshot: SnapshotData,
) -> Result<AppliedState, StateMachineError> {
    for chunk in snapshot.chunks() {
        chunk?.chunks(ROWS_PER_WRITE).try_for_each(|part| keyspace.write(part))?;
    }
    let installed = AppliedState::read(keyspace)?;
    if installed.position == announced {
        return Ok(installed);
    }
    Err(StateMachineError::SnapshotMismatch { announced, found: installed.position })
}
