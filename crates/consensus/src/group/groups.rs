//! All groups of a node: they share a log, storage threads and one checkpoint schedule.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_model::ids::ReplicaId;
use baton_storage::log::{RaftLog, Row};
use baton_storage::priority::at_low_priority;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::candidacy::{Candidacy, Rules, Standing};
use super::checkpoint;
use super::error::{CreateError, OpenError, RetireError};
use super::failure::GroupFailed;
use super::freshness::Freshness;
use super::leadership::watch_leadership;
use super::ticks::{self, LastFollowed, Succession};
use super::{Group, Inner as GroupInner, Raft};
use crate::config::Config;
use crate::log_store::LogStore;
use crate::network::inbox::GroupsInbox;
use crate::network::incoming_snapshot;
use crate::network::link::Links;
use crate::network::peer::Peers;
use crate::network::send_snapshot::Sending;
use crate::network::transport::Transport;
use crate::observer::Observer;
use crate::state_machine::generations::{GroupId, ReplicaStore};
use crate::state_machine::replica::Replica;
use crate::state_machine::threads::StorageThreads;
use crate::state_machine::walkers::Walkers;
use crate::state_machine::{StateMachine, Threads};
use crate::type_config::Member;

/// How long a stopped Raft instance may take to let go of its records. It has nothing left to wait for but one apply.
const RELEASE_WAIT_MAX: Duration = Duration::from_secs(10);

/// Snapshots that are installed at a time: a node that comes back fetches many, and one after the other is soon enough.
const INSTALL_THREADS: usize = 1;

/// Owns the groups of a node. Clones share them.
#[derive(Clone)]
pub struct Groups {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    pub(super) config: Config,
    raft_config: Arc<openraft::Config>,
    pub(super) log: RaftLog,
    appliers: StorageThreads,
    readers: StorageThreads,
    /// Reads what nobody waits for.
    ahead: StorageThreads,
    walkers: Walkers,
    /// Installs snapshots, which takes as long as they are large: no apply waits behind one.
    installers: StorageThreads,
    /// Rewrites a record store, at low priority.
    pub(super) scrubber: StorageThreads,
    pub(super) links: Links,
    sending: Sending,
    pub(super) observer: Arc<dyn Observer>,
    groups: Mutex<BTreeMap<GroupId, Group>>,
    /// Where Raft runs: everything that it starts for a group is started here.
    runtime: Handle,
    /// One group is created at a time, so that none is created twice.
    creating: tokio::sync::Mutex<()>,
    /// The schedule and a scrub make one checkpoint at a time.
    pub(super) checkpointing: tokio::sync::Mutex<()>,
    /// Whether this node may lead groups of [`Standing::WhenAllowed`].
    pub(super) allowed: watch::Sender<bool>,
    /// Whether leaders keep the log that absent members lack.
    pub(super) waits_for_absent: AtomicBool,
    /// The last entry of each group that the cluster's archive has.
    pub(super) archived: watch::Sender<BTreeMap<GroupId, u64>>,
    /// The last entry of each splitting group that both children have.
    pub(super) copied: watch::Sender<BTreeMap<GroupId, u64>>,
    /// The first group that has stopped by itself.
    failed: watch::Sender<Option<GroupFailed>>,
    pub(super) stop: watch::Sender<bool>,
    scheduler: Mutex<Option<JoinHandle<()>>>,
}

/// A replica that this node is to run.
pub struct GroupSpec {
    /// Its group.
    pub group: GroupId,
    /// Its id, which no other replica ever had or will have.
    pub replica: ReplicaId,
    /// How the group comes to have members. Only used the first time; from then on the group's own log says it.
    pub beginning: Beginning,
    /// Whether leading it needs the node's permission.
    pub standing: Standing,
    /// Where its records are.
    pub records: Arc<ReplicaStore>,
}

/// How a new replica comes into its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Beginning {
    /// The group is new: every replica of it is started with the same members.
    Founding {
        /// Who the group starts with.
        members: BTreeMap<ReplicaId, Member>,
        /// Who of them stands for election at once. The others wait for a timeout, as ever.
        first: ReplicaId,
    },
    /// The group is there, and its leader adds this replica.
    Joining,
}

impl Groups {
    /// Starts the storage threads and the checkpoint schedule. Groups are added with [`Self::create_group`], and run on `runtime`. One
    /// that does nothing else keeps its votes and heartbeats in time, however busy the node is.
    pub fn open(
        config: Config,
        log: RaftLog,
        transport: Arc<dyn Transport>,
        observer: Arc<dyn Observer>,
        runtime: Handle,
    ) -> Result<Self, OpenError> {
        // What cannot be removed only takes space.
        if let Err(error) = incoming_snapshot::remove_left(&config.incoming_snapshots) {
            tracing::warn!(%error, "cannot delete the files left by interrupted snapshots");
        }
        let raft_config = Arc::new(config.raft()?);
        let appliers = StorageThreads::start("apply", config.apply_threads).map_err(OpenError::Threads)?;
        let readers = StorageThreads::start("read", config.read_threads).map_err(OpenError::Threads)?;
        let ahead = at_low_priority(|| StorageThreads::start("read-ahead", 1)).map_err(OpenError::Threads)?;
        let walkers = Walkers::start(crate::config::parallel_scans()).map_err(OpenError::Threads)?;
        let installers = StorageThreads::start("install", INSTALL_THREADS).map_err(OpenError::Threads)?;
        let scrubber = at_low_priority(|| StorageThreads::start("scrub", 1)).map_err(OpenError::Threads)?;
        let inner = Arc::new(Inner {
            sending: Sending::new(config.snapshot_bytes_per_second),
            config,
            raft_config,
            log,
            appliers,
            readers,
            ahead,
            walkers,
            installers,
            scrubber,
            links: Links::new(transport),
            observer,
            groups: Mutex::default(),
            runtime,
            creating: tokio::sync::Mutex::default(),
            checkpointing: tokio::sync::Mutex::default(),
            allowed: watch::Sender::new(true),
            waits_for_absent: AtomicBool::new(true),
            archived: watch::Sender::default(),
            copied: watch::Sender::default(),
            failed: watch::Sender::new(None),
            stop: watch::Sender::new(false),
            scheduler: Mutex::default(),
        });
        inner.runtime.spawn(ticks::run(Arc::downgrade(&inner), inner.config.patience(), inner.stop.subscribe()));
        let scheduler = tokio::spawn(checkpoint::run(Arc::downgrade(&inner), inner.stop.subscribe()));
        *inner.scheduler.lock().unwrap_or_else(PoisonError::into_inner) = Some(scheduler);
        Ok(Self { inner })
    }

    /// Starts a group's replica here: a new one, or the one whose log and records this node holds. A group with a single
    /// voter stands for election at once.
    pub fn create_group(&self, spec: GroupSpec) -> BoxFuture<'_, Result<Group, CreateError>> {
        let this = self.clone();
        let id = spec.group;
        Box::pin(async move {
            let created = self.inner.runtime.spawn(async move { this.create(spec).await }).await;
            created.unwrap_or_else(|lost| Err(CreateError::Raft { group: id, reason: lost.to_string() }))
        })
    }

    fn create(&self, spec: GroupSpec) -> BoxFuture<'_, Result<Group, CreateError>> {
        Box::pin(async move {
            let _creating = self.inner.creating.lock().await;
            let id = spec.group;
            if self.group(id).is_some() {
                return Err(CreateError::Exists { group: id });
            }
            let inner = &self.inner;
            let GroupSpec { replica: replica_id, beginning, standing, records, .. } = spec;
            let opened = inner.appliers.run(move || Replica::open(records, id, replica_id)).await?;
            let replica = Arc::new(opened.map_err(|source| CreateError::Records { group: id, source })?);
            inner.check_log(id, &replica).await?;
            let restarted = inner.log.row(id.0, Row::Vote).is_some();
            let (raft, released) = self.start_raft(id, replica_id, &replica).await?;
            let failed = |reason: String| CreateError::Raft { group: id, reason };
            let rules = Rules { standing, allowed: inner.allowed.subscribe(), restarted, lease: inner.config.lease() };
            let candidacy = Candidacy::begin(&raft, replica_id, beginning, rules).await.map_err(failed)?;
            let leadership = watch_leadership(&raft, when_failed(&inner.failed, &replica));
            let readers = inner.readers.clone();
            let ahead = inner.ahead.clone();
            let walkers = inner.walkers.clone();
            let group = GroupInner {
                id,
                replica_id,
                raft,
                replica,
                readers,
                ahead,
                walkers,
                walking: watch::Sender::default(),
                leadership,
                released,
                candidacy,
                freshness: Freshness::default(),
                trouble: Arc::default(),
                followed: LastFollowed::default(),
                succession: Succession::default(),
                incoming: tokio::sync::Mutex::default(),
            };
            let group = Group::new(group);
            inner.groups().insert(id, group.clone());
            Ok(group)
        })
    }

    async fn start_raft(
        &self,
        id: GroupId,
        replica_id: ReplicaId,
        replica: &Arc<Replica>,
    ) -> Result<(Raft, watch::Receiver<()>), CreateError> {
        let inner = &self.inner;
        let threads = Threads { apply: inner.appliers.clone(), install: inner.installers.clone() };
        let durable = inner.log.durable(id.0);
        let (state_machine, released) = StateMachine::new(replica.clone(), durable, threads, inner.observer.clone());
        let log = LogStore::new(inner.log.clone(), id.0);
        let links = inner.links.clone();
        let readers = inner.readers.clone();
        let sending = inner.sending.clone();
        let peers = Peers { group: id, replica: replica_id, links, sending, readers, agreed: Arc::default() };
        let raft = Raft::new(replica_id.0, inner.raft_config.clone(), peers, log, state_machine).await;
        let raft = raft.map_err(|fatal| CreateError::Raft { group: id, reason: fatal.to_string() })?;
        Ok((raft, released))
    }

    /// Ends this node's replica of a group for good, and deletes its log and then its records. The group must have let go of it:
    /// what it promised is forgotten. After a crash in between, [`ReplicaStore::taken`] still names it, and this goes on.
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

    /// Says whether this node may lead groups of [`Standing::WhenAllowed`], those that are here and those to come. It may
    /// until this is said. Leadership that it has stays with it: transfer it.
    pub fn allow_leading(&self, allowed: bool) {
        // Told each time, because a replica that was the only voter may have got others beside it.
        self.inner.allowed.send_replace(allowed);
    }

    /// Changes what one snapshot on its way to a peer takes of the network, and whether every peer reads compressed ones; also for those on
    /// their way. Until then they are not compressed.
    pub fn set_snapshots(&self, bytes_per_second: u64, compressed: bool) {
        self.inner.sending.set(bytes_per_second, compressed);
    }

    /// How long so many bytes take at that rate.
    pub fn transfer_time(&self, bytes: usize) -> Duration {
        self.inner.sending.time_of(bytes)
    }

    /// Becomes `Some` when a group has stopped here although nobody stopped it. Not for an entry that cannot be applied: the next process could
    /// not either, and would take all other groups down with it.
    pub fn failed(&self) -> watch::Receiver<Option<GroupFailed>> {
        self.inner.failed.subscribe()
    }

    /// What peers call to reach the replicas here.
    pub fn inbox(&self) -> GroupsInbox {
        GroupsInbox::new(self.clone(), self.inner.config.incoming_snapshots.clone())
    }

    /// A group that was created.
    pub fn group(&self, id: GroupId) -> Option<Group> {
        self.inner.groups().get(&id).cloned()
    }

    /// All groups that were created, in the order of their ids.
    pub fn all(&self) -> Vec<Group> {
        self.inner.all()
    }

    /// Stops all groups, after a last checkpoint, and returns when nothing here uses the log and the records any more.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let inner = &self.inner;
            inner.stop.send_replace(true);
            let scheduler = inner.scheduler.lock().unwrap_or_else(PoisonError::into_inner).take();
            if let Some(scheduler) = scheduler {
                // It ends by itself; a panic in it was reported where it happened.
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
            inner.ahead.stop().await;
            inner.walkers.stop().await;
            inner.installers.stop().await;
            // A compaction cannot be interrupted, and may take minutes. If the process ends first, nothing is lost.
            let _ = tokio::time::timeout(RELEASE_WAIT_MAX, inner.scrubber.run(|| ())).await;
        })
    }
}

/// What is done when a group stops by itself.
fn when_failed(failed: &watch::Sender<Option<GroupFailed>>, replica: &Replica) -> impl FnOnce(String) + Send + 'static {
    let failed = failed.clone();
    let group = replica.group();
    let is_stuck = replica.is_stuck();
    move |reason| {
        if !is_stuck.load(Ordering::Relaxed) {
            failed.send_replace(Some(GroupFailed { group, reason: reason.into() }));
        }
    }
}

/// Stops a group, and waits until openraft and whoever reads much have let go of its records.
pub(super) async fn stop(group: &Group) {
    // Fails only when the instance has ended before.
    let _ = group.inner().raft.shutdown().await;
    let gone = async {
        group.inner().until_released().await;
        group.inner().walking.closed().await;
    };
    if tokio::time::timeout(RELEASE_WAIT_MAX, gone).await.is_err() {
        tracing::warn!(group = %group.id(), "a stopped group has not released its records");
    }
}

impl Inner {
    pub(super) fn all(&self) -> Vec<Group> {
        self.groups().values().cloned().collect()
    }

    pub(super) fn groups(&self) -> MutexGuard<'_, BTreeMap<GroupId, Group>> {
        self.groups.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Refuses to run on a log and records that do not continue each other.
    async fn check_log(&self, group: GroupId, replica: &Arc<Replica>) -> Result<(), CreateError> {
        let applied = replica.applied_state().position.map(|log_id| log_id.index);
        let span = self.log.span(group.0);
        if let Some(purged) = span.purged.map(|purged| purged.through).filter(|purged| applied < Some(*purged))
            && !self.restore(group, replica, purged).await?
        {
            return Err(CreateError::RecordsBehindLog { group, applied, purged });
        }
        if applied.is_some() && self.log.row(group.0, Row::Vote).is_none() {
            return Err(CreateError::LogLost { group });
        }
        Ok(())
    }
}

impl Inner {
    /// Restores records that end before the log begins. `false` when there is nothing to restore them from.
    async fn restore(&self, group: GroupId, replica: &Arc<Replica>, purged: u64) -> Result<bool, CreateError> {
        let Some(local) = self.config.local_snapshots.clone() else { return Ok(false) };
        let replica = replica.clone();
        let restored = self.appliers.run(move || replica.restore(&local, purged)).await?;
        restored.map_err(|source| CreateError::Records { group, source })
    }
}
