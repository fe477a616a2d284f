//! Writes snapshots to the local disk before a checkpoint purges the log. A group with too few peers recovers lost
//! records (applied rows) from such a snapshot and the log after it.

use std::io;

use baton_ports::record_store::Records;

use super::GroupHandle;
use super::error::GroupReadError;
use super::groups::GroupsState;
use crate::snapshot::local::LocalSnapshots;
use crate::snapshot::{SnapshotData, SnapshotError};
use crate::state_machine::replica::error::StateMachineError;
use crate::state_machine::threads::StorageJobError;

/// A group with this many voters survives the loss of one, so it needs no local snapshots.
const FAULT_TOLERANT_VOTERS: usize = 3;

/// Where snapshots are kept, and how often they are written.
#[derive(Clone)]
pub(super) struct LocalSnapshotPolicy {
    local: LocalSnapshots,
    interval_bytes: u64,
}

/// Why there is no new local snapshot.
#[derive(Debug, thiserror::Error)]
enum LocalSnapshotError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Replica(#[from] StateMachineError),
    #[error(transparent)]
    Read(#[from] GroupReadError),
    #[error(transparent)]
    Lost(#[from] StorageJobError),
}

impl LocalSnapshotPolicy {
    /// Returns `None` on a node that keeps no local snapshots.
    pub(super) async fn for_node(inner: &GroupsState, groups: &[GroupHandle]) -> Option<Self> {
        let local = inner.config.local_snapshots.clone()?;
        let measured = local.clone();
        let ids: Vec<_> = groups.iter().map(GroupHandle::id).collect();
        let interval = tokio::task::spawn_blocking(move || measured.interval(&ids)).await;
        // A failure to list a group's snapshots is logged later, by `recoverable_through`.
        Some(Self { local, interval_bytes: interval.ok().and_then(Result::ok).unwrap_or(u64::MAX) })
    }

    /// Writes a snapshot if one is due, and returns the last index that the group can recover without its log. `None`
    /// means that the whole log must be kept. Snapshots that end before `required` are replaced.
    pub(super) async fn recoverable_through(
        &self,
        inner: &GroupsState,
        group: &GroupHandle,
        required: Option<u64>,
    ) -> Option<u64> {
        let mut stop = inner.stop.subscribe();
        let recoverable = tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => return None,
            recoverable = self.refresh(inner, group, required) => recoverable,
        };
        recoverable.unwrap_or_else(|error| {
            tracing::error!(group = %group.id(), %error, "cannot write a local snapshot; keeping the log");
            None
        })
    }

    async fn refresh(
        &self,
        inner: &GroupsState,
        group: &GroupHandle,
        required: Option<u64>,
    ) -> Result<Option<u64>, LocalSnapshotError> {
        let id = group.id();
        let readers = &group.inner().readers;
        let Self { local, interval_bytes } = self.clone();
        if group.members().voters.len() >= FAULT_TOLERANT_VOTERS {
            readers.run(move || local.remove_before(id, u64::MAX)).await??;
            return Ok(Some(u64::MAX));
        }
        let log = inner.log.clone();
        if readers.run(move || local.is_due(id, &log, interval_bytes, required)).await?? {
            self.write(group).await?;
        }
        let local = self.local.clone();
        let list = move || local.remove_before(id, required.unwrap_or(0)).and_then(|()| local.list(id));
        Ok(readers.run(list).await??.last().map(|oldest| oldest.last_log_id.index))
    }

    async fn write(&self, group: &GroupHandle) -> Result<(), LocalSnapshotError> {
        let replica = group.inner().replica.clone();
        let Some((meta, rows)) = group.inner().readers.run(move || replica.row_snapshot()).await?? else {
            return Ok(());
        };
        let Some(last) = meta.last_log_id else { return Ok(()) };
        let id = group.id();
        let local = self.local.clone();
        Ok(group
            .scan_view(rows, move |rows: &dyn Records| local.write(id, last, SnapshotData::from_view(rows)))
            .await??)
    }
}
