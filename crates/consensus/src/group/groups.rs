//! Starts and stops the Raft groups of a node. They share one log, the storage threads and the checkpoint scheduler.
//!
//! A replica's *records* are its applied rows. A *checkpoint* makes them durable and purges the log. A *scrub* removes
//! deleted rows from all files.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_model::ids::ReplicaId;
use baton_storage::log::{MetadataRow, RaftLog};
use baton_storage::priority::at_low_priority;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::candidacy::{Candidacy, CandidacyRules, LeaderEligibility};
use super::checkpoint;
use super::error::{CreateGroupError, OpenGroupsError, RetireError};
use super::failure::GroupFatalError;
use super::freshness::FreshnessTracker;
use super::leadership::watch_leadership;
use super::succession::{self, LeaderContact, Succession};
use super::{GroupHandle, RaftHandle, SharedGroupState};
use crate::config::ConsensusConfig;
use crate::log_store::LogStore;
use crate::network::inbox::GroupsInbox;
use crate::network::incoming_snapshot;
use crate::network::link::PeerLinks;
use crate::network::peer::RaftClientFactory;
use crate::network::send_snapshot::SnapshotSendSettings;
use crate::network::transport::RaftTransport;
use crate::observer::ConsensusObserver;
use crate::state_machine::generations::{GroupId, ReplicaStore};
use crate::state_machine::replica::StoredReplica;
use crate::state_machine::scan_pool::ScanPool;
use crate::state_machine::threads::StorageThreads;
use crate::state_machine::{StateMachine, StateMachineThreads};
use crate::type_config::MemberLocation;

/// How long a stopped Raft instance may take to release its records. It has at most one apply left to finish.
const RELEASE_WAIT_MAX: Duration = Duration::from_secs(10);

/// How many snapshots are installed at once. A returning node needs many, but installing them in sequence is fast
/// enough.
const INSTALL_THREADS: usize = 1;

/// Owns the groups of a node. Clones share them.
#[derive(Clone)]
pub struct RaftGroups {
    pub(super) inner: Arc<GroupsState>,
}

/// The state that all clones of [`RaftGroups`] share.
pub(super) struct GroupsState {
    pub(super) config: ConsensusConfig,
    raft_config: Arc<openraft::Config>,
    pub(super) log: RaftLog,
    appliers: StorageThreads,
    readers: StorageThreads,
    /// A low-priority thread for reads that no request is waiting for.
    prefetchers: StorageThreads,
    scan_pool: ScanPool,
    /// Installs snapshots, so that a large one cannot block the apply threads.
    installers: StorageThreads,
    /// Rewrites a record store, at low priority.
    pub(super) scrubber: StorageThreads,
    pub(super) links: PeerLinks,
    snapshot_settings: SnapshotSendSettings,
    pub(super) observer: Arc<dyn ConsensusObserver>,
    groups: Mutex<BTreeMap<GroupId, GroupHandle>>,
    /// The runtime for all of openraft's tasks.
    runtime: Handle,
    /// One group is created at a time, so that none is created twice.
    creating: tokio::sync::Mutex<()>,
    /// Prevents concurrent checkpoints by the scheduler and a scrub.
    pub(super) checkpointing: tokio::sync::Mutex<()>,
    /// Whether this node may lead groups with [`LeaderEligibility::WhenAllowed`].
    pub(super) may_lead: watch::Sender<bool>,
    /// Whether leaders keep the entries that unreachable members lack.
    pub(super) retains_log_for_absent: AtomicBool,
    /// The last entry of each group that is in the archive, the cluster's continuous backup.
    pub(super) archived: watch::Sender<BTreeMap<GroupId, u64>>,
    /// The last entry of each splitting group that both children have.
    pub(super) copied: watch::Sender<BTreeMap<GroupId, u64>>,
    /// Set when a group stops unexpectedly.
    failed: watch::Sender<Option<GroupFatalError>>,
    pub(super) stop: watch::Sender<bool>,
    scheduler: Mutex<Option<JoinHandle<()>>>,
}

/// A replica that this node is to run.
pub struct GroupSpec {
    /// The replica's group.
    pub group: GroupId,
    /// The replica's id, which is never reused.
    pub replica: ReplicaId,
    /// How the replica learns the membership on its first start. Later starts read it from the log.
    pub start_mode: ReplicaStartMode,
    /// Whether leading the group needs the node's permission.
    pub eligibility: LeaderEligibility,
    /// The store for the replica's records.
    pub records: Arc<ReplicaStore>,
}

/// How a new replica becomes a member of its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplicaStartMode {
    /// The group is new: every replica of it is started with the same members.
    Bootstrap {
        /// The initial members.
        members: BTreeMap<ReplicaId, MemberLocation>,
        /// The member that starts an election immediately. The others wait for their election timeout.
        first_candidate: ReplicaId,
    },
    /// The group exists, and its leader adds this replica.
    Join,
}

impl RaftGroups {
    /// Starts the storage threads and the checkpoint scheduler.
    ///
    /// Groups are added with [`Self::create_group`], and run on `runtime`. A dedicated runtime keeps votes and
    /// heartbeats on time however busy the node is.
    pub fn open(
        config: ConsensusConfig,
        log: RaftLog,
        transport: Arc<dyn RaftTransport>,
        observer: Arc<dyn ConsensusObserver>,
        runtime: Handle,
    ) -> Result<Self, OpenGroupsError> {
        // Leftover files only waste space, so a failure is not fatal.
        if let Err(error) = incoming_snapshot::remove_leftovers(&config.incoming_snapshots) {
            tracing::warn!(%error, "cannot delete the files left by interrupted snapshots");
        }
        let raft_config = Arc::new(config.to_openraft()?);
        let appliers = StorageThreads::start("apply", config.apply_threads).map_err(OpenGroupsError::Threads)?;
        let readers = StorageThreads::start("read", config.read_threads).map_err(OpenGroupsError::Threads)?;
        let prefetchers =
            at_low_priority(|| StorageThreads::start("read-ahead", 1)).map_err(OpenGroupsError::Threads)?;
        let scan_pool = ScanPool::start(crate::config::parallel_scans()).map_err(OpenGroupsError::Threads)?;
        let installers = StorageThreads::start("install", INSTALL_THREADS).map_err(OpenGroupsError::Threads)?;
        let scrubber = at_low_priority(|| StorageThreads::start("scrub", 1)).map_err(OpenGroupsError::Threads)?;
        let inner = Arc::new(GroupsState {
            snapshot_settings: SnapshotSendSettings::new(config.snapshot_bytes_per_second),
            config,
            raft_config,
            log,
            appliers,
            readers,
            prefetchers,
            scan_pool,
            installers,
            scrubber,
            links: PeerLinks::new(transport),
            observer,
            groups: Mutex::default(),
            runtime,
            creating: tokio::sync::Mutex::default(),
            checkpointing: tokio::sync::Mutex::default(),
            may_lead: watch::Sender::new(true),
            retains_log_for_absent: AtomicBool::new(true),
            archived: watch::Sender::default(),
            copied: watch::Sender::default(),
            failed: watch::Sender::new(None),
            stop: watch::Sender::new(false),
            scheduler: Mutex::default(),
        });
        inner.runtime.spawn(succession::run(Arc::downgrade(&inner), inner.config.clone(), inner.stop.subscribe()));
        let scheduler = tokio::spawn(checkpoint::run(Arc::downgrade(&inner), inner.stop.subscribe()));
        *inner.scheduler.lock().unwrap_or_else(PoisonError::into_inner) = Some(scheduler);
        Ok(Self { inner })
    }

    /// Starts this node's replica of a group, from its existing log and records if there are any. A sole voter starts
    /// an election immediately.
    pub fn create_group(&self, spec: GroupSpec) -> BoxFuture<'_, Result<GroupHandle, CreateGroupError>> {
        let this = self.clone();
        let id = spec.group;
        Box::pin(async move {
            let created = self.inner.runtime.spawn(async move { this.create(spec).await }).await;
            created.unwrap_or_else(|error| Err(CreateGroupError::Raft { group: id, reason: error.to_string() }))
        })
    }

    fn create(&self, spec: GroupSpec) -> BoxFuture<'_, Result<GroupHandle, CreateGroupError>> {
        Box::pin(async move {
            let _creating = self.inner.creating.lock().await;
            let id = spec.group;
            if self.group(id).is_some() {
                return Err(CreateGroupError::Exists { group: id });
            }
            let inner = &self.inner;
            let GroupSpec { replica: replica_id, start_mode, eligibility, records, .. } = spec;
            let opened = inner.appliers.run(move || StoredReplica::open(records, id, replica_id)).await?;
            let replica = Arc::new(opened.map_err(|source| CreateGroupError::Records { group: id, source })?);
            inner.check_log(id, &replica).await?;
            let restarted = inner.log.row(id.0, MetadataRow::Vote).is_some();
            let (raft, released) = self.start_raft(id, replica_id, &replica).await?;
            let failed = |reason: String| CreateGroupError::Raft { group: id, reason };
            let rules = CandidacyRules {
                eligibility,
                allowed: inner.may_lead.subscribe(),
                restarted,
                lease: inner.config.lease(),
            };
            let candidacy = Candidacy::start(&raft, replica_id, start_mode, rules).await.map_err(failed)?;
            let leadership = watch_leadership(&raft, failure_handler(&inner.failed, &replica));
            let readers = inner.readers.clone();
            let prefetchers = inner.prefetchers.clone();
            let scan_pool = inner.scan_pool.clone();
            let group = SharedGroupState {
                id,
                replica_id,
                raft,
                replica,
                readers,
                prefetchers,
                scan_pool,
                active_scans: watch::Sender::default(),
                leadership,
                released,
                candidacy,
                freshness: FreshnessTracker::default(),
                read_failures: Arc::default(),
                leader_contact: LeaderContact::default(),
                succession: Succession::default(),
                incoming_snapshot: tokio::sync::Mutex::default(),
            };
            let group = GroupHandle::new(group);
            inner.groups().insert(id, group.clone());
            Ok(group)
        })
    }

    async fn start_raft(
        &self,
        id: GroupId,
        replica_id: ReplicaId,
        replica: &Arc<StoredReplica>,
    ) -> Result<(RaftHandle, watch::Receiver<()>), CreateGroupError> {
        let inner = &self.inner;
        let threads = StateMachineThreads { apply: inner.appliers.clone(), install: inner.installers.clone() };
        let durable = inner.log.durable(id.0);
        let (state_machine, released) = StateMachine::new(replica.clone(), durable, threads, inner.observer.clone());
        let log = LogStore::new(inner.log.clone(), id.0);
        let links = inner.links.clone();
        let readers = inner.readers.clone();
        let snapshot_settings = inner.snapshot_settings.clone();
        let peers = RaftClientFactory {
            group: id,
            replica: replica_id,
            links,
            snapshot_settings,
            readers,
            match_hints: Arc::default(),
        };
        let raft = RaftHandle::new(replica_id.0, inner.raft_config.clone(), peers, log, state_machine).await;
        let raft = raft.map_err(|fatal| CreateGroupError::Raft { group: id, reason: fatal.to_string() })?;
        Ok((raft, released))
    }

    /// Permanently stops this node's replica of a group, and deletes its log and then its records.
    ///
    /// The replica must already be removed from the membership, because its vote and acknowledged entries are lost.
    /// After a crash between the two deletions, [`ReplicaStore::active_generations`] still lists it, and another call
    /// finishes the job.
    pub fn retire<'a>(&'a self, id: GroupId, records: &Arc<ReplicaStore>) -> BoxFuture<'a, Result<(), RetireError>> {
        let records = Arc::clone(records);
        Box::pin(async move {
            let _creating = self.inner.creating.lock().await;
            let running = self.inner.groups().remove(&id);
            if let Some(group) = &running {
                stop(group).await;
            }
            self.inner.log.drop_group(id.0).await?;
            let remove = move || {
                if let Some(group) = running {
                    group.inner().replica.discard_buffer();
                }
                records.remove(id)
            };
            let removed = self.inner.installers.run(remove).await?;
            Ok(removed?)
        })
    }

    /// Sets whether this node may lead current and future groups with [`LeaderEligibility::WhenAllowed`]. The default
    /// is `true`. The caller must transfer any leadership that the node already has.
    pub fn allow_leading(&self, allowed: bool) {
        // Notifies even if the value is unchanged, because a replica may no longer be exempt as the sole voter.
        self.inner.may_lead.send_replace(allowed);
    }

    /// Sets the bandwidth limit of outgoing snapshots, including running transfers.
    pub fn limit_snapshot_transfers(&self, bytes_per_second: u64) {
        self.inner.snapshot_settings.set(bytes_per_second);
    }

    /// Returns how long `bytes` take at the bandwidth limit for snapshots.
    pub fn transfer_time(&self, bytes: usize) -> Duration {
        self.inner.snapshot_settings.transfer_time(bytes)
    }

    /// Returns a receiver that becomes `Some` when a group stops unexpectedly.
    ///
    /// The node exits on such a report. An entry that cannot be applied is therefore not reported: a restarted process
    /// would fail on it too, and take all other groups down with it.
    pub fn failed(&self) -> watch::Receiver<Option<GroupFatalError>> {
        self.inner.failed.subscribe()
    }

    /// Returns the handler for requests from peers to this node's replicas.
    pub fn inbox(&self) -> GroupsInbox {
        GroupsInbox::new(self.clone(), self.inner.config.incoming_snapshots.clone())
    }

    /// Returns a group, if this node runs it.
    pub fn group(&self, id: GroupId) -> Option<GroupHandle> {
        self.inner.groups().get(&id).cloned()
    }

    /// Returns all groups of this node, ordered by id.
    pub fn all(&self) -> Vec<GroupHandle> {
        self.inner.all()
    }

    /// Stops all groups, after a last checkpoint, and returns when nothing here uses the log and the records any more.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let inner = &self.inner;
            inner.stop.send_replace(true);
            let scheduler = inner.scheduler.lock().unwrap_or_else(PoisonError::into_inner).take();
            if let Some(scheduler) = scheduler {
                // The scheduler ends on `stop`. Any panic in it has already been reported.
                let _ = scheduler.await;
            }
            if let Err(error) = self.checkpoint().await {
                tracing::warn!(%error, "the final checkpoint failed; the next start will replay more of the log");
            }
            for group in inner.all() {
                stop(&group).await;
            }
            inner.groups().clear();
            inner.appliers.stop().await;
            inner.readers.stop().await;
            inner.prefetchers.stop().await;
            inner.scan_pool.stop().await;
            inner.installers.stop().await;
            // A compaction cannot be interrupted, and may take minutes. If the process ends first, nothing is lost.
            let _ = tokio::time::timeout(RELEASE_WAIT_MAX, inner.scrubber.run(|| ())).await;
        })
    }
}

/// Returns the callback that reports an unexpected stop, unless the cause is an entry that cannot be applied.
fn failure_handler(
    failed: &watch::Sender<Option<GroupFatalError>>,
    replica: &StoredReplica,
) -> impl FnOnce(String) + Send + 'static {
    let failed = failed.clone();
    let group = replica.group();
    let is_stuck = replica.is_stuck();
    move |reason| {
        if !is_stuck.load(Ordering::Relaxed) {
            failed.send_replace(Some(GroupFatalError { group, reason: reason.into() }));
        }
    }
}

/// Stops a group, and waits until openraft and all scans have released its records.
pub(super) async fn stop(group: &GroupHandle) {
    // Fails only if the instance has already stopped.
    let _ = group.inner().raft.shutdown().await;
    let released = async {
        group.inner().until_released().await;
        group.inner().active_scans.closed().await;
    };
    if tokio::time::timeout(RELEASE_WAIT_MAX, released).await.is_err() {
        tracing::warn!(group = %group.id(), "a stopped group has not released its records");
    }
}

impl GroupsState {
    pub(super) fn all(&self) -> Vec<GroupHandle> {
        self.groups().values().cloned().collect()
    }

    pub(super) fn groups(&self) -> MutexGuard<'_, BTreeMap<GroupId, GroupHandle>> {
        self.groups.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks that the log continues where the records end. Tries to close a gap with a local snapshot.
    async fn check_log(&self, group: GroupId, replica: &Arc<StoredReplica>) -> Result<(), CreateGroupError> {
        let applied = replica.applied_state().position.map(|log_id| log_id.index);
        let span = self.log.span(group.0);
        if let Some(purged) = span.purged.map(|purged| purged.through).filter(|purged| applied < Some(*purged))
            && !self.restore(group, replica, purged).await?
        {
            return Err(CreateGroupError::RecordsBehindLog { group, applied, purged });
        }
        if applied.is_some() && self.log.row(group.0, MetadataRow::Vote).is_none() {
            return Err(CreateGroupError::LogLost { group });
        }
        Ok(())
    }

    /// Restores records that end before the log begins. `false` when there is nothing to restore them from.
    async fn restore(
        &self,
        group: GroupId,
        replica: &Arc<StoredReplica>,
        purged: u64,
    ) -> Result<bool, CreateGroupError> {
        let Some(local) = self.config.local_snapshots.clone() else { return Ok(false) };
        let replica = replica.clone();
        let restored = self.appliers.run(move || replica.restore(&local, purged)).await?;
        restored.map_err(|source| CreateGroupError::Records { group, source })
    }
}
