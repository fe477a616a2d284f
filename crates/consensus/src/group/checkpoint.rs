//! Checkpoints make the records (the applied rows) durable, and then purge the Raft log.
//!
//! The order of the steps ensures that a crash leaves more log than needed, never less:
//!
//! 1. Flush each group, and note its last applied entry.
//! 2. Persist every record store.
//! 3. Have openraft register a snapshot at that entry, and purge the log up to it.
//! 4. Have the log record its synced position and remove unused segments.
//!
//! A group with peers purges only up to the *previous* checkpoint. While the log is not too large, its leader also
//! keeps all entries that a member lacks, so a member catches up from the log after a short outage. After a long one it
//! gets a snapshot, and the entries after that snapshot are kept for it.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{MissedTickBehavior, interval};

use baton_ports::record_store::RecordError;
use baton_storage::disk_size::DiskSize;
use baton_storage::log::error::LogFailedError;

use super::GroupHandle;
use super::groups::{GroupsState, RaftGroups};
use super::local_recovery::LocalSnapshotPolicy;
use crate::snapshot::SnapshotMeta;
use crate::state_machine::generations::{GroupId, ReplicaStore};
use crate::state_machine::replica::StoredReplica;
use crate::state_machine::threads::StorageJobError;

/// How often the scheduler checks whether a checkpoint is due.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long openraft may take to register a snapshot or to purge. It only waits for its own queue. After a timeout, the
/// next checkpoint purges the entries.
const PURGE_WAIT_MAX: Duration = Duration::from_secs(10);
/// With less free space, checkpoints are postponed, because a failed write would stop the node. The reserve that a node
/// frees when its disk is full is larger, so a checkpoint can still purge the log then.
const FREE_BYTES_MIN: u64 = 32 << 20;

/// The entries that must be purged for a scrub, which removes deleted rows from all files. Empty for an ordinary
/// checkpoint.
#[derive(Default)]
pub(super) struct ScrubTargets {
    /// The last index to purge in each group.
    pub(super) through: BTreeMap<GroupId, u64>,
    /// Whether to purge them even if a member lacks them, which then needs a snapshot.
    pub(super) is_urgent: bool,
    /// Whether to purge them even if the archive (the continuous backup) lacks them, which then needs a new full copy.
    pub(super) overrides_archive: bool,
}

impl RaftGroups {
    /// Makes all applied rows durable, and purges the log entries that are no longer needed. The scheduler also does
    /// this periodically.
    pub fn checkpoint(&self) -> BoxFuture<'_, Result<(), CheckpointError>> {
        Box::pin(async move { checkpoint(&self.inner, &ScrubTargets::default()).await })
    }
}

/// Runs the checkpoint scheduler until `stop` is set or the groups are dropped.
pub(super) async fn run(groups: Weak<GroupsState>, mut stop: watch::Receiver<bool>) {
    let mut polls = interval(POLL_INTERVAL);
    polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut since_checkpoint = Duration::ZERO;
    loop {
        tokio::select! {
            _ = polls.tick() => since_checkpoint += POLL_INTERVAL,
            _ = stop.wait_for(|stop| *stop) => return,
        }
        let Some(inner) = groups.upgrade() else { return };
        let overdue = since_checkpoint >= Duration::from_secs(inner.config.checkpoint_interval_s);
        if !overdue && !inner.log.checkpoint_is_due() {
            continue;
        }
        if is_free_space_below(&inner, FREE_BYTES_MIN).await {
            tracing::warn!("checkpoints are postponed until there is enough disk space; keeping the log");
            continue;
        }
        since_checkpoint = Duration::ZERO;
        if let Err(error) = checkpoint(&inner, &ScrubTargets::default()).await {
            tracing::error!(%error, "a checkpoint failed; keeping the log");
        }
    }
}

/// Returns whether the data disk is known to have less than `bytes` free.
pub(super) async fn is_free_space_below(inner: &GroupsState, bytes: u64) -> bool {
    let Some(directory) = inner.config.data_directory.clone() else { return false };
    matches!(spawn_blocking(move || DiskSize::for_directory(&directory)).await, Ok(Ok(disk)) if disk.free_bytes < bytes)
}

/// Makes one checkpoint.
pub(super) async fn checkpoint(inner: &GroupsState, targets: &ScrubTargets) -> Result<(), CheckpointError> {
    let _checkpointing = inner.checkpointing.lock().await;
    let began = inner.observer.machine_time();
    let groups = inner.all();
    let replicas: Vec<Arc<StoredReplica>> = groups.iter().map(|group| group.inner().replica.clone()).collect();
    // Avoids the apply threads, so that entries are still applied during the sync.
    let persisted = spawn_blocking(move || persist(&replicas));
    let flushed = persisted.await.map_err(|_| StorageJobError::Panicked)??;
    let retains_log = update_absent_retention(inner, &groups);
    let snapshots = LocalSnapshotPolicy::for_node(inner, &groups).await;
    for (group, flushed) in groups.iter().zip(flushed) {
        let upto = flushed.last_log_id.map(|log_id| log_id.index);
        // `upto` is the last index to purge. `None` purges nothing, and compares below every index.
        let required = targets.through.get(&group.id()).copied().filter(|through| upto >= Some(*through));
        let previous_checkpoint = group.inner().replica.mark_durable(flushed);
        let upto = match group.members().all.len() {
            0 | 1 => upto,
            _ if retains_log => replicated_to_all(group, previous_checkpoint),
            _ => previous_checkpoint,
        };
        let snapshot_index = group.inner().replica.outgoing().last_index_min();
        let upto = snapshot_index.map_or(upto, |snapshot_index| upto.min(Some(snapshot_index)));
        let upto = upto.max(required.filter(|_| targets.is_urgent));
        let readers = [&inner.archived, &inner.copied].map(|indexes| indexes.borrow().get(&group.id()).copied());
        // A reader (archive or split) whose next entry is already purged cannot use the remaining entries.
        let slowest_reader = readers.into_iter().flatten().filter(|index| Some(*index) >= group.status().purged).min();
        let upto = slowest_reader
            .filter(|_| can_retain_log(inner) && !targets.overrides_archive)
            .map_or(upto, |index| upto.min(Some(index)));
        let recoverable = match &snapshots {
            Some(snapshots) => snapshots.recoverable_through(inner, group, required).await,
            None => upto,
        };
        if let Some(upto) = upto.min(recoverable) {
            purge(group, upto).await;
        }
    }
    inner.log.checkpoint().await?;
    inner.observer.checkpointed(inner.observer.machine_time().saturating_sub(began));
    Ok(())
}

/// Decides and returns whether the log is kept for unreachable members.
///
/// Retention ends when the log is too large or this node may not lead, as when its disk is full. Those members then get
/// snapshots. It resumes only when every member can catch up from the log again.
fn update_absent_retention(inner: &GroupsState, groups: &[GroupHandle]) -> bool {
    let retains_log = can_retain_log(inner)
        && (inner.retains_log_for_absent.load(Ordering::Relaxed) || groups.iter().all(has_log_for_all));
    inner.retains_log_for_absent.store(retains_log, Ordering::Relaxed);
    retains_log
}

fn can_retain_log(inner: &GroupsState) -> bool {
    inner.log.bytes() < inner.config.log_for_absent_bytes && *inner.may_lead.borrow()
}

fn has_log_for_all(group: &GroupHandle) -> bool {
    let purged = group.status().purged;
    group.matched().into_values().all(|matched| matched >= purged)
}

/// Lowers `upto` to the last entry that every member has. Returns `None` if a member's progress is unknown. Ignores
/// members that are behind the start of the log, since they need a snapshot anyway.
fn replicated_to_all(group: &GroupHandle, upto: Option<u64>) -> Option<u64> {
    let purged = group.status().purged;
    let matched = group.matched().into_values().filter(|matched| matched.is_none() || *matched >= purged);
    matched.min().map_or(upto, |matched| matched.min(upto))
}

/// Has openraft purge the group's log through `upto`, which must be durable in the records.
async fn purge(group: &GroupHandle, upto: u64) {
    let raft = &group.inner().raft;
    let purged = raft.data_metrics().borrow_watched().purged.map(|log_id| log_id.index);
    if purged >= Some(upto) {
        return;
    }
    let done = async {
        raft.trigger().snapshot().await.map_err(|fatal| fatal.to_string())?;
        let wait = || raft.wait(Some(PURGE_WAIT_MAX));
        let covers = |log_id: Option<crate::type_config::LogId>| log_id.map(|log_id| log_id.index) >= Some(upto);
        wait().metrics(|m| covers(m.snapshot), "the snapshot of a checkpoint").await.map_err(|e| e.to_string())?;
        raft.trigger().purge_log(upto).await.map_err(|fatal| fatal.to_string())?;
        wait().metrics(|m| covers(m.purged), "the purge of a checkpoint").await.map_err(|e| e.to_string())
    };
    if let Err::<_, String>(reason) = done.await {
        tracing::warn!(group = %group.id(), upto, reason, "cannot purge the log of a group");
    }
}

/// Makes the applied rows of all replicas durable. Returns the position of each replica.
fn persist(replicas: &[Arc<StoredReplica>]) -> Result<Vec<SnapshotMeta>, RecordError> {
    let flushed = replicas.iter().map(|replica| replica.flush()).collect::<Result<_, _>>()?;
    let mut stores: Vec<&Arc<ReplicaStore>> = Vec::new();
    for store in replicas.iter().map(|replica| replica.store()) {
        if !stores.iter().any(|known| Arc::ptr_eq(known, store)) {
            stores.push(store);
        }
    }
    stores.iter().try_for_each(|store| store.store().persist())?;
    Ok(flushed)
}

/// Why a checkpoint failed. The log keeps all entries since the previous checkpoint.
#[derive(Debug, thiserror::Error)]
pub enum CheckpointError {
    /// Records did not become durable.
    #[error(transparent)]
    Records(#[from] RecordError),
    /// The log failed.
    #[error(transparent)]
    Log(#[from] LogFailedError),
    /// The storage job did not complete.
    #[error(transparent)]
    Lost(#[from] StorageJobError),
}
