//! The shards that have a replica on this node: started and ended as the topology says, each with the actor that decides while the
//! replica leads.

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
use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_placement::observed::RaftGroup;
use baton_ports::replica::ReplicaPort;
use baton_storage::records::ShardRecord;
use baton_storage::records::splits::SplitRecord;
use baton_telemetry::Metrics;
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::{Instant, sleep};

use crate::observer::{ShardObserver, apply_lag};

/// How often a leader looks for learners that have no place in its shard.
const LOOK_FOR_ORPHANS_EVERY: Duration = Duration::from_secs(10);

/// How long a node that led a shard stays around for attempts at messages that it has begun: somewhat longer than providers may take by
/// default.
pub(crate) const ATTEMPTS_END_WITHIN: Duration = Duration::from_secs(15);

/// Within this time the next leader asks again what became of them.
const HEARD_WITHIN: Duration = Duration::from_millis(500);

/// After a wait for attempts that took a while: gives the leaders of their shards the time to ask how they ended.
pub(crate) async fn be_heard(began: Instant) {
    if began.elapsed() > HEARD_WITHIN {
        sleep(HEARD_WITHIN).await;
    }
}

/// The shards of this node.
pub struct Shards {
    node: NodeId,
    pub(crate) groups: RaftGroups,
    pub(crate) records: Arc<ReplicaStore>,
    arbiters: Arc<Arbiters>,
    config: ActorsConfig,
    /// What every shard needs, but its replica and its observer.
    world: Box<dyn Fn(ShardReplica) -> ShardPorts + Send + Sync>,
    metrics: Arc<Metrics>,
    waiting: Arc<WaitingSends>,
    rules: Arc<FailingRules>,
    loads: Arc<LoadMeters>,
    served: RwLock<BTreeMap<ShardId, Arc<ServedShard>>>,
}

/// What differs from shard to shard in its ports.
pub struct ShardReplica {
    /// Which shard.
    pub shard: ShardId,
    /// This node's replica of it.
    pub replica: Arc<dyn ReplicaPort>,
    /// Counts what its actors do.
    pub observer: Arc<ShardObserver>,
}

/// One shard with a replica on this node.
pub struct ServedShard {
    /// Which shard.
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
    pub world: Box<dyn Fn(ShardReplica) -> ShardPorts + Send + Sync>,
}

impl Shards {
    /// Starts without shards.
    pub fn new(config: ShardsConfig) -> Arc<Self> {
        let ShardsConfig { node, groups, records, arbiters, config, metrics, waiting, rules, loads, world } = config;
        let served = RwLock::default();
        Arc::new(Self { node, groups, records, arbiters, config, world, metrics, waiting, rules, loads, served })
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

    /// Starts and ends replicas as the topology changes, until one fails or the system group's replica stops.
    pub async fn follow(self: Arc<Self>, system: Arc<SystemGroup>) -> Result<(), ReplicaError> {
        let mut topology = system.watch_topology();
        loop {
            let now = Arc::clone(&topology.borrow_and_update());
            self.match_topology(&now).await?;
            if topology.changed().await.is_err() {
                return Ok(());
            }
        }
    }

    /// Removes learners that have no place in the shard: they were added by a controller that did not know yet that their operation had
    /// ended.
    pub async fn remove_orphans(self: Arc<Self>, system: Arc<SystemGroup>) {
        loop {
            sleep(LOOK_FOR_ORPHANS_EVERY).await;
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

    /// Ends the replicas that have left, and then starts those that are placed here, or on their way, and do not run yet. One that
    /// fails keeps no other from it; the first error is told.
    pub async fn match_topology(&self, topology: &Topology) -> Result<(), ReplicaError> {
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
                all = all.and(self.end(shard, generation.replica, topology).await);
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
                    // A crash came while it left: its log goes first, and these rows are older than that. Newer ones say so.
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
    async fn end(&self, shard: ShardId, replica: ReplicaId, topology: &Topology) -> Result<(), ReplicaError> {
        if let Some(served) = self.get(shard) {
            // The leader may ask about these attempts: so the shard is known here until they have ended.
            let began = Instant::now();
            let _at_rest = served.handle.pause_delivery(ATTEMPTS_END_WITHIN).await;
            be_heard(began).await;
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
        let founds = topology.has_initial_replicas(shard) && topology.replica_on(shard, self.node) == Some(replica);
        let beginning = if founds {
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
        let ports = (self.world)(ShardReplica { shard, replica: Arc::clone(&replica), observer: Arc::new(observer) });
        let handle = ShardHandle::start(shard, &self.arbiters.next(), self.config.clone(), ports);
        let served = Arc::new(ServedShard { shard, handle, group, replica, feed_lock: tokio::sync::Mutex::default() });
        self.served.write().unwrap_or_else(PoisonError::into_inner).insert(shard, served);
    }
}

/// Why a replica does not start or end.
#[derive(Debug, thiserror::Error)]
pub enum ReplicaError {
    /// The replicas on the disk cannot be listed.
    #[error(transparent)]
    Generations(#[from] GenerationError),
    /// The task that lists them ended early.
    #[error("a startup task ended unexpectedly: {0}")]
    Ended(#[from] JoinError),
    /// Its group does not start.
    #[error(transparent)]
    Create(#[from] CreateGroupError),
    /// It has left this node, and does not end.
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
