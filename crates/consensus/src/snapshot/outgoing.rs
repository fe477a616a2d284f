//! Tracks the snapshots that a replica is sending to other members.
//!
//! After installing a snapshot, a member needs the log entries that follow it. But openraft allows them to be purged
//! during the transfer, and requests a new snapshot for each retry. Tracking the snapshots keeps those entries, and
//! lets a retry send the same snapshot, whose first parts the member already has.
//!
//! The log is not pinned for ever: a snapshot has finitely many parts, and is forgotten when no member accepts any
//! more. An installed snapshot is not sent again. If its member needs another, the log after it is gone, and the same
//! one would never be enough.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use baton_model::ids::ReplicaId;
use baton_ports::record_store::Records;
use tokio::time::Instant;

use super::{SnapshotData, SnapshotMeta};

/// How long a snapshot stays pinned after a member accepted a part. This covers a retry, which comes within seconds,
/// and catching up after the installation.
const RETENTION: Duration = Duration::from_mins(1);

/// The outgoing snapshots of one replica. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct OutgoingSnapshots {
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The snapshots of running transfers.
    pinned: Vec<Weak<SnapshotView>>,
    /// The snapshot of which a part was accepted most recently, and when.
    resumable: Option<(Arc<SnapshotView>, Instant)>,
    /// The last index of the snapshot that each member has recently installed, and when.
    installed: BTreeMap<ReplicaId, (u64, Instant)>,
    /// The progress of each unfinished transfer, and when it last advanced.
    progress: BTreeMap<ReplicaId, (SnapshotSendProgress, Instant)>,
}

/// The progress of a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SnapshotSendProgress {
    /// The bytes that the member has received.
    pub received: u64,
    /// The estimated size of the snapshot, in bytes.
    pub total: u64,
}

/// An immutable view of a replica's rows.
struct SnapshotView {
    meta: SnapshotMeta,
    view: Arc<dyn Records>,
    /// The size on disk. It approximates the size of the chunks, which are compressed in the same way.
    bytes: u64,
}

/// Held by a running transfer, to keep the log after its snapshot from being purged.
pub(crate) struct SnapshotPin {
    snapshot: Arc<SnapshotView>,
    outgoing: OutgoingSnapshots,
}

impl OutgoingSnapshots {
    /// Returns the snapshot that a retry should send, if a member has recently accepted a part of one.
    pub(crate) fn resumable(&self) -> Option<(SnapshotMeta, SnapshotData)> {
        let snapshot = self.state().resumable()?;
        Some(self.pin(snapshot))
    }

    /// Registers and returns a new snapshot of `view`, whose estimated size is `bytes`.
    pub(crate) fn begin(&self, meta: SnapshotMeta, view: Arc<dyn Records>, bytes: u64) -> (SnapshotMeta, SnapshotData) {
        self.pin(Arc::new(SnapshotView { meta, view, bytes }))
    }

    /// Returns the progress of unfinished transfers, by receiving member.
    pub(crate) fn progress(&self) -> BTreeMap<ReplicaId, SnapshotSendProgress> {
        let mut state = self.state();
        state.progress.retain(|_, (_, acked_at)| acked_at.elapsed() < RETENTION);
        state.progress.iter().map(|(member, (progress, _))| (*member, *progress)).collect()
    }

    /// Returns the last index of the oldest pinned snapshot, if any. The log must not be purged beyond it.
    pub(crate) fn last_index_min(&self) -> Option<u64> {
        let mut state = self.state();
        let resumable = state.resumable();
        state.pinned.retain(|snapshot| snapshot.strong_count() > 0);
        state.installed.retain(|_, (_, installed_at)| installed_at.elapsed() < RETENTION);
        let pinned = state.pinned.iter().filter_map(Weak::upgrade);
        let sending = pinned.chain(resumable).filter_map(|snapshot| snapshot.meta.last_log_id).map(|last| last.index);
        sending.chain(state.installed.values().map(|(index, _)| *index)).min()
    }

    fn pin(&self, snapshot: Arc<SnapshotView>) -> (SnapshotMeta, SnapshotData) {
        let mut state = self.state();
        state.pinned.retain(|snapshot| snapshot.strong_count() > 0);
        state.pinned.push(Arc::downgrade(&snapshot));
        drop(state);
        let meta = snapshot.meta.clone();
        let mut data = SnapshotData::from_view(&*snapshot.view);
        data.pin = Some(SnapshotPin { snapshot, outgoing: self.clone() });
        (meta, data)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn resumable(&mut self) -> Option<Arc<SnapshotView>> {
        self.resumable = self.resumable.take().filter(|(_, acked_at)| acked_at.elapsed() < RETENTION);
        self.resumable.as_ref().map(|(snapshot, _)| Arc::clone(snapshot))
    }
}

impl SnapshotPin {
    /// Records that `member` has received `bytes` in total, and makes retries reuse this snapshot. A retry starts at
    /// the first part again, which must not reduce the recorded progress.
    pub(crate) fn record_progress(&self, member: ReplicaId, bytes: u64) {
        let mut state = self.outgoing.state();
        let now = Instant::now();
        let is_same_snapshot =
            state.resumable.as_ref().is_some_and(|(resumable, _)| Arc::ptr_eq(resumable, &self.snapshot));
        let before =
            state.progress.get(&member).filter(|_| is_same_snapshot).map_or(0, |(progress, _)| progress.received);
        let received = bytes.max(before);
        state.resumable = Some((Arc::clone(&self.snapshot), now));
        let total = self.snapshot.bytes.max(received);
        state.progress.insert(member, (SnapshotSendProgress { received, total }, now));
    }

    /// Records that `member` has installed the snapshot.
    pub(crate) fn record_installed(&self, member: ReplicaId) {
        let mut state = self.outgoing.state();
        state.resumable.take_if(|(resumable, _)| Arc::ptr_eq(resumable, &self.snapshot));
        state.installed.extend(self.snapshot.meta.last_log_id.map(|last| (member, (last.index, Instant::now()))));
        state.progress.remove(&member);
    }
}
