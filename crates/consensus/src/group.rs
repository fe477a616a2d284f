//! The interface of one Raft group: propose entries, read the applied rows (the *records*) and watch leadership.
//!
//! [`RaftGroups`](groups::RaftGroups) owns all groups of a node. A failed proposal is never retried here, because only
//! the caller knows whether applying it twice is safe.
//!
//! A new leader first proposes an *activation*, which opens an *epoch*. The group's *gate* then rejects batches of rows
//! from older epochs.

pub mod archive;
pub mod candidacy;
pub mod checkpoint;
pub mod error;
pub mod failure;
pub(crate) mod freshness;
pub mod groups;
pub mod leadership;
mod local_recovery;
pub mod membership;
mod port;
pub(crate) mod read_failures;
pub mod rebuild;
mod scan;
pub mod scrub;
mod succession;
pub mod takeover;
#[cfg(test)]
pub(crate) mod tests;

use std::future::{Future, IntoFuture};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use baton_model::ids::{Epoch, ReplicaId};
use baton_ports::record_store::{RecordError, Records};
use baton_shard_protocol::entry::{Activate, ApplyOutcome, GroupEntry};
use baton_shard_protocol::gate::EpochGate;
use baton_storage::entry::encode;
use futures::FutureExt;
use futures::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::ClientWriteError;
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResult;
use openraft::raft::linearizable_read::LinearizerOption;
use tokio::sync::{oneshot, watch};
use tokio::task::unconstrained;

use self::candidacy::Candidacy;
use self::error::{GroupProposeError, GroupReadError};
use self::freshness::FreshnessTracker;
use self::leadership::GroupLeadership;
use self::read_failures::{MonitoredRecords, ReadFailureTracker};
use self::succession::{LeaderContact, Succession};
use crate::config::READ_LEASE_MS;
use crate::network::incoming_snapshot::IncomingSnapshot;
use crate::state_machine::StateMachine;
use crate::state_machine::generations::GroupId;
use crate::state_machine::replica::{StoredReplica, is_group_key};
use crate::state_machine::scan_pool::ScanPool;
use crate::state_machine::threads::StorageThreads;
use crate::type_config::{RaftPayload, TypeConfig};

/// openraft's handle of a group.
pub(crate) type RaftHandle = openraft::Raft<TypeConfig, StateMachine>;

/// The first delay before an activation is proposed again. It doubles with each retry.
const ACTIVATE_WAIT_MIN: Duration = Duration::from_millis(1);
/// The longest such delay. The retries end soon, because a leader either gets its lease within a heartbeat or loses
/// leadership.
const ACTIVATE_WAIT_MAX: Duration = Duration::from_millis(50);

/// How long a leader may serve reads after a quorum last acknowledged it.
const READ_LEASE: Duration = Duration::from_millis(READ_LEASE_MS);

/// A handle to this node's replica of a Raft group. Clones refer to the same replica.
#[derive(Clone)]
pub struct GroupHandle {
    inner: Arc<SharedGroupState>,
}

/// The state that all clones of a [`GroupHandle`] share.
pub(crate) struct SharedGroupState {
    pub(crate) id: GroupId,
    pub(crate) replica_id: ReplicaId,
    pub(crate) raft: RaftHandle,
    pub(crate) replica: Arc<StoredReplica>,
    pub(crate) readers: StorageThreads,
    /// Low-priority threads for reads that no request is waiting for.
    pub(crate) prefetchers: StorageThreads,
    /// Threads for scans of many rows.
    pub(crate) scan_pool: ScanPool,
    /// Each running scan holds a receiver, so that shutdown can wait for the scans to end.
    pub(crate) active_scans: watch::Sender<()>,
    pub(crate) leadership: watch::Receiver<GroupLeadership>,
    /// Closes when openraft has released the records.
    pub(crate) released: watch::Receiver<()>,
    /// Whether this replica may vote and start elections.
    pub(crate) candidacy: Candidacy,
    /// Tracks how stale the applied rows may be.
    pub(crate) freshness: FreshnessTracker,
    /// Recent failures to read the rows.
    pub(crate) read_failures: Arc<ReadFailureTracker>,
    /// When this replica last accepted a request from a leader.
    pub(crate) leader_contact: LeaderContact,
    /// The replicas that should lead, in order of preference.
    pub(crate) succession: Succession,
    /// The snapshot that is being received, if any.
    pub(crate) incoming_snapshot: tokio::sync::Mutex<Option<IncomingSnapshot>>,
}

impl SharedGroupState {
    pub(crate) fn may_vote(&self) -> bool {
        self.candidacy.may_vote()
    }

    pub(crate) fn may_lead(&self) -> bool {
        self.candidacy.may_lead()
    }

    /// Resolves when the group has stopped and openraft no longer uses the records.
    pub(crate) fn until_released(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut released = self.released.clone();
        async move { while released.changed().await.is_ok() {} }
    }
}

/// The progress of a replica, for operators and metrics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupStatus {
    /// The current term.
    pub term: u64,
    /// The last entry in the local log.
    pub last_log_index: Option<u64>,
    /// The last entry that is committed, as far as this replica knows. The difference to `applied` is the apply lag.
    pub committed: Option<u64>,
    /// The last entry that is applied.
    pub applied: Option<u64>,
    /// The last entry that was purged from the log.
    pub purged: Option<u64>,
    /// The replicas that vote.
    pub voters: Vec<ReplicaId>,
}

impl GroupHandle {
    pub(crate) fn new(inner: SharedGroupState) -> Self {
        Self { inner: Arc::new(inner) }
    }

    pub(crate) fn inner(&self) -> &SharedGroupState {
        &self.inner
    }

    /// Returns the id of the group.
    pub fn id(&self) -> GroupId {
        self.inner.id
    }

    /// Returns the id of this node's replica.
    pub fn replica_id(&self) -> ReplicaId {
        self.inner.replica_id
    }

    /// Submits an entry to the leader's log without waiting. Entries are appended in the order of these calls, whenever
    /// their results are awaited.
    pub fn submit(&self, entry: &GroupEntry) -> Result<PendingProposal, GroupProposeError> {
        if let GroupEntry::Batch(batch) = entry
            && let Some(row) = batch.writes.iter().find(|row| !is_group_key(&row.key))
        {
            return Err(GroupProposeError::ReservedKey { key: row.key.clone() });
        }
        let (responder, response) = ProgressResponder::complete_only();
        let submitting = self.inner.raft.write(RaftPayload(encode(entry))).responder(responder).into_future();
        // openraft accepts the entry on the first poll unless its queue is full. Waiting for room could reorder
        // entries, so the future is dropped instead, and the entry is never appended.
        match unconstrained(submitting).now_or_never() {
            Some(Ok(())) => Ok(PendingProposal { response }),
            Some(Err(fatal)) => Err(GroupProposeError::Stopped { reason: fatal.to_string() }),
            None => Err(GroupProposeError::Busy),
        }
    }

    /// Submits an entry and waits until it is applied here.
    pub async fn propose(&self, entry: &GroupEntry) -> Result<ApplyOutcome, GroupProposeError> {
        self.submit(entry)?.await
    }

    /// Opens an epoch, retrying until this newly elected leader may write.
    ///
    /// Unlike other entries, an activation is safe to propose again: each one that is applied just opens another epoch.
    pub async fn activate(&self, activate: &Activate) -> Result<Epoch, GroupProposeError> {
        let entry = GroupEntry::Activate(activate.clone());
        let mut wait = ACTIVATE_WAIT_MIN;
        loop {
            match self.propose(&entry).await {
                Ok(ApplyOutcome::Activated(epoch)) => return Ok(epoch),
                Ok(other) => {
                    return Err(GroupProposeError::Stopped {
                        reason: format!("unexpected activation result: {other:?}"),
                    });
                }
                Err(GroupProposeError::NotLeader { hint: None }) if self.is_leader() => {}
                Err(error) => return Err(error),
            }
            tokio::time::sleep(wait).await;
            wait = (wait * 2).min(ACTIVATE_WAIT_MAX);
        }
    }

    /// Returns a receiver of leadership changes.
    pub fn leadership(&self) -> watch::Receiver<GroupLeadership> {
        self.inner.leadership.clone()
    }

    /// Returns the gate as of the last applied entry.
    pub fn gate(&self) -> EpochGate {
        self.inner.replica.gate()
    }

    /// Returns a receiver of the index of the last applied entry.
    pub fn applied(&self) -> watch::Receiver<Option<u64>> {
        self.inner.replica.applied()
    }

    /// Runs `read` on a storage thread, with an immutable view of the applied rows.
    ///
    /// The rows are committed but may be stale. To read the latest state on a leader, call
    /// [`Self::ensure_linearizable`] first.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Records) -> Result<T, RecordError> + Send + 'static,
    ) -> Result<T, GroupReadError> {
        let replica = self.inner.replica.clone();
        let read_failures = Arc::clone(&self.inner.read_failures);
        let job = move || {
            let records = replica.view().inspect_err(|error| read_failures.record(error))?;
            read(&MonitoredRecords { records: &*records, read_failures: &read_failures })
        };
        Ok(self.inner.readers.run(job).await??)
    }

    /// Like [`Self::read`], but on the calling thread, which may block on the disk.
    pub fn read_blocking<T>(&self, read: impl FnOnce(&dyn Records) -> T) -> Result<T, RecordError> {
        let read_failures = &self.inner.read_failures;
        let records = self.inner.replica.view().inspect_err(|error| read_failures.record(error))?;
        Ok(read(&MonitoredRecords { records: &*records, read_failures }))
    }

    /// Like [`Self::read`], but on a low-priority thread. A normal thread creates the view, because that briefly holds
    /// a lock which blocks applying.
    pub async fn read_ahead<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Records) -> Result<T, RecordError> + Send + 'static,
    ) -> Result<T, GroupReadError> {
        let replica = self.inner.replica.clone();
        let records = self.inner.readers.run(move || replica.view()).await??;
        Ok(self.inner.prefetchers.run(move || read(&*records)).await??)
    }

    /// Confirms that this replica leads, and waits until it has applied everything committed before the call. Sends a
    /// round of heartbeats if the read lease has expired.
    pub fn ensure_linearizable(&self) -> BoxFuture<'_, Result<(), GroupReadError>> {
        Box::pin(async move {
            let lease = LinearizerOption::new(Some(READ_LEASE), true);
            match self.inner.raft.ensure_linearizable(lease).await {
                Ok(_) if self.gate().is_sealed() => {
                    Err(GroupReadError::Stopped { reason: "the shard has just been split".to_owned() })
                }
                Ok(_) => Ok(()),
                Err(error) => Err(GroupReadError::from_leadership_check(error)),
            }
        })
    }

    /// Returns the approximate size of the rows on disk. The latest rows may not be counted yet.
    pub fn disk_bytes(&self) -> u64 {
        self.inner.replica.disk_bytes()
    }

    /// Returns the progress of this replica.
    pub fn status(&self) -> GroupStatus {
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        GroupStatus {
            term: metrics.current_term,
            last_log_index: metrics.last_log_index,
            committed: metrics.local_committed.map(|log_id| log_id.index),
            applied: metrics.last_applied.map(|log_id| log_id.index),
            purged: metrics.purged.map(|log_id| log_id.index),
            voters: metrics.membership_config.voter_ids().map(ReplicaId).collect(),
        }
    }

    /// Sets the replicas that should lead, in order of preference.
    ///
    /// The first of them that is not the current leader is the *preferred successor*. If the leader fails, the other
    /// replicas let the successor start its election first.
    pub fn set_succession(&self, replicas: Vec<ReplicaId>) {
        self.inner.succession.set(replicas);
    }

    /// Returns the order last given to [`Self::set_succession`].
    pub fn succession(&self) -> Vec<ReplicaId> {
        self.inner.succession.all()
    }

    /// Returns the replica that should take over from the current leader, if the succession names one.
    pub fn preferred_successor(&self) -> Option<ReplicaId> {
        let leader = match &*self.inner.leadership.borrow() {
            GroupLeadership::Leading { .. } => Some(self.inner.replica_id),
            GroupLeadership::Following { leader } => leader.as_ref().map(|leader| leader.replica),
            GroupLeadership::Stopped => None,
        };
        self.inner.succession.successor_of(leader)
    }

    /// Returns whether another replica should start an election before this one does.
    fn yields_to_successor(&self) -> bool {
        !self.is_leader() && self.preferred_successor().is_some_and(|successor| successor != self.inner.replica_id)
    }

    fn is_leader(&self) -> bool {
        matches!(*self.inner.leadership.borrow(), GroupLeadership::Leading { .. })
    }
}

/// A submitted entry. Resolves when this replica has applied the entry, or when the proposal fails.
#[must_use = "the result reports whether the entry was applied"]
pub struct PendingProposal {
    response: oneshot::Receiver<ClientWriteResult<TypeConfig>>,
}

impl Future for PendingProposal {
    type Output = Result<ApplyOutcome, GroupProposeError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.response).poll(cx).map(|response| match response {
            Ok(Ok(written)) => Ok(written.data.into()),
            Ok(Err(ClientWriteError::ForwardToLeader(forward))) => Err(GroupProposeError::not_leader(forward)),
            // The entry was discarded, or the Raft instance stopped. Either way it may have been replicated.
            Ok(Err(_)) | Err(_) => Err(GroupProposeError::Unknown),
        })
    }
}
