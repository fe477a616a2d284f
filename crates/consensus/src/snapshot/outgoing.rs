//! The snapshots that a replica is sending, as long as they may be needed.
//!
//! A member that has installed a snapshot goes on with the log above it. openraft lets that log be purged while the snapshot
//! is on its way, and wants other rows for each new try. So a replica remembers what it sends: checkpoints keep the log above
//! it, and a transfer that is tried again sends the same rows, of which the member has kept the first parts.
//!
//! That ends: a snapshot has finitely many parts, and one of which no member takes a part is forgotten.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use baton_model::ids::ReplicaId;
use baton_ports::record_store::Records;
use tokio::time::Instant;

use super::{SnapshotData, SnapshotMeta};

/// How long after a member took a part the rows are kept for the next try, which comes within seconds, and the log for a
/// member that has just installed them.
const KEPT: Duration = Duration::from_mins(1);

/// What one replica sends. Clones are the same.
#[derive(Clone, Default)]
pub(crate) struct Outgoing {
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// All that transfers hold.
    lent: Vec<Weak<Still>>,
    /// The rows of which a member took a part last, and when.
    begun: Option<(Arc<Still>, Instant)>,
    /// What has arrived at members that have not all of it, and when the last part did.
    arrived: BTreeMap<ReplicaId, (Arrived, Instant)>,
}

/// How much has arrived at a member, and how much it will be, about. Bytes of chunks.
pub type Arrived = (u64, u64);

/// The rows at one instant.
struct Still {
    meta: SnapshotMeta,
    view: Arc<dyn Records>,
    /// What they take on the disk, which is about what they take as chunks: both are compressed alike.
    bytes: u64,
}

/// The rows that one transfer sends. As long as it is there, the log above them is, too.
pub(crate) struct Lent {
    still: Arc<Still>,
    outgoing: Outgoing,
}

impl Outgoing {
    /// The snapshot of which a member has taken some parts a moment ago.
    pub(crate) fn begun(&self) -> Option<(SnapshotMeta, SnapshotData)> {
        let still = self.state().begun()?;
        Some(self.lend(still))
    }

    /// Another one, of these rows.
    pub(crate) fn begin(&self, meta: SnapshotMeta, view: Arc<dyn Records>, bytes: u64) -> (SnapshotMeta, SnapshotData) {
        self.lend(Arc::new(Still { meta, view, bytes }))
    }

    /// What is on its way, by the member to which it goes.
    pub(crate) fn arrived(&self) -> BTreeMap<ReplicaId, Arrived> {
        let mut state = self.state();
        state.arrived.retain(|_, (_, taken_at)| taken_at.elapsed() < KEPT);
        state.arrived.iter().map(|(member, (arrived, _))| (*member, *arrived)).collect()
    }

    /// The last entry that the log need not hold for any member that is being sent a snapshot; `None` when there is none.
    pub(crate) fn last_index_min(&self) -> Option<u64> {
        let mut state = self.state();
        let begun = state.begun();
        state.lent.retain(|still| still.strong_count() > 0);
        let lent = state.lent.iter().filter_map(Weak::upgrade);
        lent.chain(begun).filter_map(|still| still.meta.last_log_id).map(|last| last.index).min()
    }

    fn lend(&self, still: Arc<Still>) -> (SnapshotMeta, SnapshotData) {
        let mut state = self.state();
        state.lent.retain(|still| still.strong_count() > 0);
        state.lent.push(Arc::downgrade(&still));
        drop(state);
        let meta = still.meta.clone();
        let mut data = SnapshotData::of(&*still.view);
        data.lent = Some(Lent { still, outgoing: self.clone() });
        (meta, data)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn begun(&mut self) -> Option<Arc<Still>> {
        self.begun = self.begun.take().filter(|(_, taken_at)| taken_at.elapsed() < KEPT);
        self.begun.as_ref().map(|(still, _)| Arc::clone(still))
    }
}

impl Lent {
    /// A member has taken so many bytes of it: a further try is one of these rows. Such a try begins with the first part, though the member
    /// has more.
    pub(crate) fn took(&self, member: ReplicaId, bytes: u64) {
        let mut state = self.outgoing.state();
        let now = Instant::now();
        let again = state.begun.as_ref().is_some_and(|(begun, _)| Arc::ptr_eq(begun, &self.still));
        let before = state.arrived.get(&member).filter(|_| again).map_or(0, |((arrived, _), _)| *arrived);
        let arrived = bytes.max(before);
        state.begun = Some((Arc::clone(&self.still), now));
        state.arrived.insert(member, ((arrived, self.still.bytes.max(arrived)), now));
    }

    /// A member has all of it.
    pub(crate) fn installed(&self, member: ReplicaId) {
        let mut state = self.outgoing.state();
        state.begun = Some((Arc::clone(&self.still), Instant::now()));
        state.arrived.remove(&member);
    }
}
