//! A replica's snapshots in files of this node.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use baton_ports::record_store::Records;

use super::Replica;
use super::error::ReplicaError;
use super::flush::RowSnapshot;
use crate::snapshot::local::LocalSnapshots;
use crate::snapshot::{SnapshotData, SnapshotError};
use crate::type_config::LogId;

/// Rows that are to become a local snapshot.
pub(crate) struct DueSnapshot {
    pub(crate) rows: Arc<dyn Records>,
    last_log_id: LogId,
    /// What was applied since the one before.
    applied_bytes: u64,
}

impl Replica {
    /// The rows for a local snapshot, if one is due or if none has the entry `required`.
    pub(crate) fn due_snapshot(
        &self,
        local: &LocalSnapshots,
        required: Option<u64>,
    ) -> Result<Option<DueSnapshot>, ReplicaError> {
        let applied_bytes = self.applied_bytes.load(Ordering::Relaxed);
        let newest =
            local.list(self.group()).map_err(SnapshotError::Io)?.first().map(|newest| newest.last_log_id.index);
        if newest >= required && !local.is_due(self.group(), applied_bytes).map_err(SnapshotError::Io)? {
            return Ok(None);
        }
        let due = |(meta, rows): RowSnapshot| {
            meta.last_log_id.map(|last_log_id| DueSnapshot { rows, last_log_id, applied_bytes })
        };
        Ok(self.row_snapshot()?.and_then(due))
    }

    /// Writes it, from `rows`: its own, however they are read.
    pub(crate) fn write_snapshot(
        &self,
        local: &LocalSnapshots,
        due: &DueSnapshot,
        rows: &dyn Records,
    ) -> Result<(), ReplicaError> {
        local.write(self.group(), due.last_log_id, SnapshotData::of(rows))?;
        self.applied_bytes.fetch_sub(due.applied_bytes, Ordering::Relaxed);
        Ok(())
    }

    /// The last entry of the oldest one that is kept: the log above it may still be needed. None is kept that lacks the entry `required`.
    pub(crate) fn oldest_snapshot(
        &self,
        local: &LocalSnapshots,
        required: Option<u64>,
    ) -> Result<Option<u64>, ReplicaError> {
        local.remove_before(self.group(), required.unwrap_or(0)).map_err(SnapshotError::Io)?;
        let oldest = local.list(self.group()).map_err(SnapshotError::Io)?.pop();
        Ok(oldest.map(|oldest| oldest.last_log_id.index))
    }

    /// Takes the newest local snapshot that can be read and from which the log, which begins after `purged`, goes on.
    /// `false` when there is none.
    pub fn restore(&self, local: &LocalSnapshots, purged: u64) -> Result<bool, ReplicaError> {
        let group = self.group();
        for found in local.list(group).map_err(SnapshotError::Io)? {
            if found.last_log_id.index < purged {
                break;
            }
            match found.read().map_err(Into::into).and_then(|data| self.install(Some(found.last_log_id), data)) {
                Ok(()) => {
                    tracing::warn!(%group, last = %found.last_log_id, "the records were restored from a local snapshot");
                    return Ok(true);
                }
                Err(error) => {
                    tracing::error!(%group, last = %found.last_log_id, %error, "cannot restore from a local snapshot");
                }
            }
        }
        Ok(false)
    }
}
