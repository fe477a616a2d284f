//! The shards that have a replica on this node. Replicas are started and stopped to match the topology, each with the
//! actor that makes decisions while the replica leads.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use baton_actors::{ActorsConfig, Arbiters, ShardHandle, ShardPorts, WaitingSends};
use baton_consensus::group::GroupHandle;
use baton_consensus::group::candidacy::LeaderEligibility;
use baton_consensus::group::checkpoint::CheckpointError;
use baton_consensus::group::error::{CreateGroupError, RetireError};
use baton_consensus::group::groups::{GroupSpec, RaftGroups, ReplicaStartMode};
use baton_consensus::group::leadership::GroupLeadership;
use baton_consensus::group::rebuild::RebuildError;
use baton_consensus::state_machine::generations::{GenerationError, GroupId, ReplicaStore};
use baton_control::load::LoadMeters;
use baton_control::rule_health::FailingRules;
use baton_control::suppression::LedReplicas;
use baton_control::system::SystemGroup;
use baton_control::system::reconcile::raft_member;
use baton_control::system::topology::Topology;
use baton_model::ids::{Epoch, NodeId, ReplicaId, ShardId};
use baton_placement::observed::RaftGroup;
use baton_ports::replica::ReplicaPort;
use baton_storage::records::ShardRecord;
use baton_storage::records::splits::SplitRecord;
use baton_telemetry::Metrics;
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::sleep;

use crate::observer::{ShardObserver, apply_lag};

/// How often a leader checks for Raft learners that the topology does not assign to its shard.
const ORPHAN_CHECK_EVERY: Duration = Duration::from_secs(10);

/// How often a replica that has left this node is checked for delivery attempts in flight.
const ATTEMPT_CHECK_EVERY: Duration = Duration::from_millis(200);

/// The next leader queries the outcomes of those attempts again within this time.
const OUTCOME_QUERY_WAIT: Duration = Duration::from_millis(500);

/// Gives the new leaders of these shards time to query the outcomes that only this node knows, if there are any.
pub(crate) async fn wait_for_outcome_queries(shards: &[Arc<ServedShard>]) {
    for served in shards {
        if served.handle.unsettled_attempts(Epoch(0)).await.is_none_or(|attempts| !attempts.is_empty()) {
            return sleep(OUTCOME_QUERY_WAIT).await;
        }
    }
}

/// The shards of this node.
pub struct LocalShards {
    node: NodeId,
    pub(crate) groups: RaftGroups,
    pub(crate) records: Arc<ReplicaStore>,
    arbiters: Arc<Arbiters>,
    config: ActorsConfig,
    /// Creates the ports of a shard from its replica and observer.
    make_ports: Box<dyn Fn(ShardReplica) -> ShardPorts + Send + Sync>,
    metrics: Arc<Metrics>,
    waiting: Arc<WaitingSends>,
    rules: Arc<FailingRules>,
    loads: Arc<LoadMeters>,
    served: RwLock<BTreeMap<ShardId, Arc<ServedShard>>>,
}

/// The parts of a shard's ports that are specific to that shard.
pub struct ShardReplica {
    /// The id of the shard.
    pub shard: ShardId,
    /// This node's replica of it.
    pub replica: Arc<dyn ReplicaPort>,
    /// Counts what its actors do.
    pub observer: Arc<ShardObserver>,
}

/// One shard with a replica on this node.
pub struct ServedShard {
    /// The id of the shard.
    pub shard: ShardId,
    /// Its actors.
    pub handle: ShardHandle,
    /// Its Raft group.
    pub group: GroupHandle,
    /// The same group, as the actors use it.
    pub replica: Arc<dyn ReplicaPort>,
    /// Held from reading to writing the state or the old rows of its change feed.
    pub feed_lock: tokio::sync::Mutex<()>,
}

impl ServedShard {
    /// Entries that are committed and not applied here.
    pub fn lag(&self) -> u64 {
        apply_lag(&self.group)
    }
}

/// What a node's shards are started with.
pub struct ShardsConfig {
    /// This node.
    pub node: NodeId,
    /// The Raft groups of this node.
    pub groups: RaftGroups,
    /// The store of customer records.
    pub records: Arc<ReplicaStore>,
    /// The threads on which actors run.
    pub arbiters: Arc<Arbiters>,
    /// The limits of the actors.
    pub config: ActorsConfig,
    /// The node's metrics.
    pub metrics: Arc<Metrics>,
    /// The sends that wait for a provider.
    pub waiting: Arc<WaitingSends>,
    /// The rules that are too expensive to evaluate.
    pub rules: Arc<FailingRules>,
    /// The load of the shards.
    pub loads: Arc<LoadMeters>,
    /// Creates the ports of a shard.
    pub make_ports: Box<dyn Fn(ShardReplica) -> ShardPorts + Send + Sync>,
}

impl LocalShards {
    /// Starts without shards.
    pub fn new(config: ShardsConfig) -> Arc<Self> {
        let ShardsConfig { node, groups, records, arbiters, config, metrics, waiting, rules, loads, make_ports } =
            config;
        let served = RwLock::default();
        Arc::new(Self { node, groups, records, arbiters, config, make_ports, metrics, waiting, rules, loads, served })
    }

    /// A shard that has a replica here.
    pub fn get(&self, shard: ShardId) -> Option<Arc<ServedShard>> {
        self.served.read().unwrap_or_else(PoisonError::into_inner).get(&shard).cloned()
    }

    /// The replica of a shard here. The child of a running split has one, but is not served.
    pub fn group(&self, shard: ShardId) -> Option<GroupHandle> {
        self.groups.group(group_of(shard))
    }

    /// Every shard that has a replica here, in order.
    pub fn all(&self) -> Vec<Arc<ServedShard>> {
        self.served.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    /// Starts and stops replicas as the topology changes, until one fails or the system group's replica stops.
    pub async fn follow_topology(self: Arc<Self>, system: Arc<SystemGroup>) -> Result<(), ReplicaError> {
        let mut topology = system.watch_topology();
        loop {
            let now = Arc::clone(&topology.borrow_and_update());
            self.match_topology(&now).await?;
            let has_left = |served: &Arc<ServedShard>| now.has_left(served.shard, self.node, served.group.replica_id());
            tokio::select! {
                () = sleep(ATTEMPT_CHECK_EVERY), if self.all().iter().any(has_left) => {}
                changed = topology.changed() => if changed.is_err() {
                    return Ok(());
                },
            }
        }
    }

    /// Removes learners that the topology does not assign to the shard. A controller can add one before it learns that
    /// the move has ended.
    pub async fn remove_orphans(self: Arc<Self>, system: Arc<SystemGroup>) {
        loop {
            sleep(ORPHAN_CHECK_EVERY).await;
            let topology = system.topology();
            for served in self.all() {
                let group = &served.group;
                let members = group.members();
                if !members.committed || !matches!(*group.leadership().borrow(), GroupLeadership::Leading { .. }) {
                    continue;
                }
                let learners = members.all.iter().filter(|(replica, _)| !members.voters.contains(replica));
                let learners = learners.map(|(replica, member)| (*replica, member.node));
                for replica in topology.orphans(served.shard, learners) {
                    let gone = group.remove_learner(replica).await;
                    tracing::info!(
                        shard = %served.shard,
                        %replica,
                        ?gone,
                        "removed a learner that is no longer assigned to the shard"
                    );
                }
            }
        }
    }

    /// The replicas of the shards whose actors lead here.
    pub fn led_replicas(&self) -> LedReplicas {
        let led = self.all().into_iter().filter(|served| served.handle.status().leading);
        led.map(|served| (served.shard, Arc::clone(&served.replica))).collect()
    }

    /// Stops the replicas that have left this node, and then starts those that are placed on it or moving to it. One
    /// failure does not stop the others, and the first error is returned. No replica starts while the data format is
    /// outdated.
    pub async fn match_topology(&self, topology: &Topology) -> Result<(), ReplicaError> {
        if topology.is_outdated() {
            return Ok(());
        }
        let records = Arc::clone(&self.records);
        let mut all = Ok(());
        for rebuild in topology.rebuilds.values() {
            self.groups.fence(group_of(rebuild.shard), rebuild.replica);
        }
        // The children of a split come first, because their customers are waiting.
        for shard in topology.shards.keys().filter(|shard| self.get(**shard).is_none()) {
            if let Some(group) =
                self.group(*shard).filter(|group| Some(group.replica_id()) == topology.replica_on(*shard, self.node))
            {
                self.serve(*shard, group);
            }
        }
        let taken = spawn_blocking(move || records.active_generations()).await??;
        for generation in &taken {
            if let Some(shard) = shard_of(generation.group)
                && topology.has_left(shard, self.node, generation.replica)
            {
                all = all.and(self.stop_replica(shard, generation.replica, topology).await);
            }
        }
        for record in topology.shards.values().chain(topology.running_splits().flat_map(SplitRecord::children)) {
            let shard = record.shard;
            let node = self.node;
            let replica = topology.replica_on(shard, node).or_else(|| topology.incoming_replica(shard, node));
            // After a crash, the topology can be older than the replica on disk.
            let is_superseded =
                taken.iter().any(|stored| stored.group == group_of(shard) && Some(stored.replica) > replica);
            if let Some(replica) = replica.filter(|_| !is_superseded && self.group(shard).is_none()) {
                let started = match self.start(record, replica, topology).await {
                    // The node crashed while deleting this replica, whose log is deleted first. The topology is older
                    // than that, and a newer one will show that the replica has left.
                    Err(ReplicaError::Create(error @ CreateGroupError::LogLost { .. })) => {
                        tracing::warn!(%shard, %error, "a replica is waiting to be deleted");
                        Ok(())
                    }
                    started => started,
                };
                all = all.and(started);
            }
        }
        all
    }

    /// Stops a replica. Its data is deleted, unless the shard is rebuilt from it.
    ///
    /// Does nothing while a delivery attempt is in flight, which only that attempt's own timeout limits. The new leader
    /// waits for the outcome, and would send the message again without it.
    async fn stop_replica(&self, shard: ShardId, replica: ReplicaId, topology: &Topology) -> Result<(), ReplicaError> {
        if let Some(served) = self.get(shard) {
            let _pause = served.handle.pause_delivery(Duration::ZERO).await;
            let attempts = served.handle.unsettled_attempts(Epoch(0)).await.unwrap_or_default();
            if attempts.iter().any(|attempt| attempt.end.is_none()) {
                return Ok(());
            }
            wait_for_outcome_queries(std::slice::from_ref(&served)).await;
            self.served.write().unwrap_or_else(PoisonError::into_inner).remove(&shard);
            served.handle.stop().await;
        }
        if let Some(rebuild) = topology.rebuilds.get(&shard).filter(|rebuild| rebuild.survivor.replica == replica)
            && let Some(node) = topology.nodes.get(&self.node)
        {
            self.groups.rebuild(group_of(shard), rebuild.replica, raft_member(node), &self.records).await?;
            tracing::warn!(%shard, %replica, "rebuilt a shard from this node's replica");
            return Ok(());
        }
        if !topology.shards.contains_key(&shard) {
            // After a crash, an older topology would create the parent of a split again, empty.
            self.groups.checkpoint().await?;
        }
        self.groups.retire(group_of(shard), &self.records).await?;
        tracing::info!(%shard, %replica, "removed a replica from this node and deleted its data");
        Ok(())
    }

    async fn start(&self, record: &ShardRecord, replica: ReplicaId, topology: &Topology) -> Result<(), ReplicaError> {
        let shard = record.shard;
        let member = |node| topology.nodes.get(&node).map(raft_member);
        let members =
            record.replicas.iter().filter_map(|placed| Some((placed.replica, member(placed.node)?))).collect();
        let first = record.replicas.first().map_or(replica, |placed| placed.replica);
        let is_initial = topology.has_initial_replicas(shard) && topology.replica_on(shard, self.node) == Some(replica);
        let beginning = if is_initial {
            ReplicaStartMode::Bootstrap { members, first_candidate: first }
        } else {
            ReplicaStartMode::Join
        };
        let records = Arc::clone(&self.records);
        let group = group_of(shard);
        let standing = LeaderEligibility::WhenAllowed;
        let group = self
            .groups
            .create_group(GroupSpec { group, replica, start_mode: beginning, eligibility: standing, records })
            .await?;
        if topology.shards.contains_key(&shard) {
            self.serve(shard, group);
        }
        Ok(())
    }

    fn serve(&self, shard: ShardId, group: GroupHandle) {
        let replica: Arc<dyn ReplicaPort> = Arc::new(group.clone());
        let metrics = Arc::clone(&self.metrics);
        let waiting = Arc::clone(&self.waiting);
        let observer = ShardObserver {
            shard,
            metrics,
            waiting,
            rules: Arc::clone(&self.rules),
            load: self.loads.register(shard),
            group: group.clone(),
        };
        let ports =
            (self.make_ports)(ShardReplica { shard, replica: Arc::clone(&replica), observer: Arc::new(observer) });
        let handle = ShardHandle::start(shard, &self.arbiters.next(), self.config.clone(), ports);
        let served = Arc::new(ServedShard { shard, handle, group, replica, feed_lock: tokio::sync::Mutex::default() });
        self.served.write().unwrap_or_else(PoisonError::into_inner).insert(shard, served);
    }
}

/// Why a replica cannot be started or stopped.
#[derive(Debug, thiserror::Error)]
pub enum ReplicaError {
    /// The replicas on the disk cannot be listed.
    #[error(transparent)]
    Generations(#[from] GenerationError),
    /// The task that lists them ended early.
    #[error("a startup task ended unexpectedly: {0}")]
    TaskFailed(#[from] JoinError),
    /// Its group does not start.
    #[error(transparent)]
    Create(#[from] CreateGroupError),
    /// The replica has left this node, but cannot be removed.
    #[error(transparent)]
    Retire(#[from] RetireError),
    /// The topology cannot be made durable.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    /// The shard cannot be rebuilt from it.
    #[error(transparent)]
    Rebuild(#[from] RebuildError),
}

/// The Raft group of a shard: group 0 is the system group.
fn group_of(shard: ShardId) -> GroupId {
    GroupId(RaftGroup::Shard(shard).number())
}

pub(crate) fn shard_of(group: GroupId) -> Option<ShardId> {
    RaftGroup::from_number(group.0).shard()
}
