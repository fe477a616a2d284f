//! Rebuilds a shard that has lost the majority of its replicas.
//!
//! The surviving replica becomes the only one, under a new id, and ordinary moves add the others. Until an operator
//! *releases* the shard, it stays in a *catch-up*: it stores events without deciding them, and sends nothing.

use baton_model::catch_up::{CatchUpFinish, CatchUpPhase};
use baton_model::ids::{NodeId, ShardId};
use baton_model::time::saturating_add;
use baton_placement::observed::RaftGroup;
use baton_placement::operation::{MoveOperation, MoveState, ReplicaLocation};
use baton_placement::plan::plan;
use baton_ports::errors::ClusterError;
use baton_storage::records::rebuilds::{RebuildRecord, SystemRebuildRecord, rebuild_write, system_rebuild_write};
use baton_storage::records::{PlacedReplica, ShardRecord, cluster_write, shard_write};
use jiff::{SignedDuration, Timestamp};

use super::{TopologyUpdate, no_such_shard, refused};

/// More ids than a cluster issues while a node that is still a member is away.
const SKIPPED_NODE_IDS: u64 = 1_000;
const SKIPPED_REPLICA_IDS: u64 = 1_000_000;

/// What a rebuild keeps and gives up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RebuildPlan {
    /// The replica whose data is kept.
    pub survivor: ReplicaLocation,
    /// The nodes whose replicas are given up.
    pub lost: Vec<NodeId>,
    /// The time of the survivor's last write. Later ones may be lost.
    pub complete_at: Timestamp,
}

impl RebuildPlan {
    /// Returns the string with which an operator confirms the plan. Replica ids are never reused, so it cannot confirm
    /// another rebuild.
    pub fn confirmation(&self) -> String {
        format!("keep-replica-{}", self.survivor.replica)
    }
}

impl TopologyUpdate {
    /// Plans a rebuild without starting it. Fails if a rebuild is unnecessary or impossible.
    pub fn plan_rebuild(&self, shard: ShardId) -> Result<RebuildPlan, ClusterError> {
        let record = self.topology.shards.get(&shard).ok_or_else(|| no_such_shard(shard))?;
        if !self.observed.has_lost_majority(RaftGroup::Shard(shard)) {
            return Err(refused(format!(
                "a majority of the replicas of shard {shard} is reachable, so it recovers by itself"
            )));
        }
        if self.topology.catch_up().is_some() {
            return Err(refused("a shard cannot be rebuilt during a restore: restore a backup instead".to_owned()));
        }
        let (lost, reachable): (Vec<_>, Vec<_>) = self
            .topology
            .possible_voters(record)
            .into_iter()
            .partition(|location| self.observed.unreachable.contains(&location.node));
        let with_data = |location: ReplicaLocation| {
            Some((location, self.observed.replica(location.node, RaftGroup::Shard(shard))?.applied_at?))
        };
        let latest = reachable.into_iter().filter_map(with_data).max_by_key(|(_, applied_at)| *applied_at);
        let (survivor, applied_at) = latest.ok_or_else(|| {
            refused(format!(
                "no replica of shard {shard} is reachable: bring one of its nodes back, or restore a backup"
            ))
        })?;
        // Keep the time of an earlier, unreleased rebuild, because the events stored since must still be applied as of
        // their own time.
        let complete_at =
            self.topology.unreleased_rebuild(shard).map_or(applied_at, |earlier| earlier.catch_up.backup_at);
        Ok(RebuildPlan { survivor, lost: lost.into_iter().map(|location| location.node).collect(), complete_at })
    }

    /// Starts the rebuild that `confirmation` names. Idempotent. `now` is customer time, the time of rules and timers.
    pub fn rebuild(
        &mut self,
        shard: ShardId,
        confirmation: &str,
        now: Timestamp,
        by: &str,
    ) -> Result<RebuildPlan, ClusterError> {
        let earlier = self.topology.rebuilds.get(&shard).copied();
        let done = earlier.map(|it| RebuildPlan {
            survivor: it.survivor,
            lost: Vec::new(),
            complete_at: it.catch_up.backup_at,
        });
        if let Some(done) = done.filter(|done| done.confirmation() == confirmation) {
            return Ok(done);
        }
        let planned = self.plan_rebuild(shard)?;
        if planned.confirmation() != confirmation {
            return Err(refused(format!(
                "the confirmation does not match: run `baton cluster rebuild {shard}` to get it"
            )));
        }
        let is_open = |operation: &&MoveOperation| operation.shard == shard && operation.state.may_change_membership();
        for operation in self.topology.operations.values().filter(is_open).cloned().collect::<Vec<_>>() {
            self.set_operation_state(&operation, MoveState::Failed);
        }
        self.abandon_split(shard, |_| true);
        let replica = self.new_replica_id()?;
        let record = ShardRecord { shard, replicas: vec![PlacedReplica { replica, node: planned.survivor.node }] };
        self.writes.push(shard_write(&record));
        self.topology.shards.insert(shard, record);
        self.topology.placement.moved.extend(self.topology.has_initial_replicas(shard).then_some(shard));

        // `since` must be later than any earlier catch-up, because the shard tells catch-ups apart by it.
        let latest = now.max(planned.complete_at).max(earlier.map_or(now, |earlier| earlier.catch_up.since));
        let since = saturating_add(latest, SignedDuration::from_millis(1));
        let catch_up = CatchUpPhase { backup_at: planned.complete_at, since, finish: None };
        self.put_rebuild(RebuildRecord { shard, survivor: planned.survivor, replica, catch_up });
        for change in plan(&self.layout()).moves.into_iter().filter(|change| change.shard == shard) {
            self.begin_operation(change, by)?;
        }
        Ok(planned)
    }

    /// Finishes the catch-up of a rebuilt shard. Repeating it changes nothing.
    pub fn release(&mut self, shard: ShardId, finish: CatchUpFinish) -> Result<(), ClusterError> {
        let rebuild = self.topology.rebuilds.get(&shard).copied();
        let mut rebuild = rebuild.ok_or_else(|| refused(format!("shard {shard} was not rebuilt")))?;
        if finish.drop_before > Some(finish.at) {
            return Err(refused("drop_before is in the future: specify the time of the failure".to_owned()));
        }
        if rebuild.catch_up.finish.get_or_insert(finish).drop_before != finish.drop_before {
            return Err(refused(format!("shard {shard} has already been released")));
        }
        self.put_rebuild(rebuild);
        Ok(())
    }

    /// Stores a [rebuild of the system group or the suppression list](crate::system::rebuild), and removes its lost
    /// nodes although they have replicas. Those are repaired like any others.
    pub(in crate::system) fn record_system_rebuild(
        &mut self,
        rebuild: SystemRebuildRecord,
    ) -> Result<(), ClusterError> {
        for node in &rebuild.lost_nodes {
            self.delete_node(*node);
        }
        self.fail_moves_to(&rebuild.lost_nodes.iter().copied().collect())?;
        self.put_system_rebuild(rebuild);
        Ok(())
    }

    /// Skips the ids that the lost writes of the system group may have issued. A node with such an id counts as
    /// removed.
    pub(in crate::system) fn skip_ids(&mut self) {
        if let Some(cluster) = &mut self.topology.cluster {
            cluster.next_node += SKIPPED_NODE_IDS;
            cluster.next_replica += SKIPPED_REPLICA_IDS;
            self.writes.push(cluster_write(cluster));
        }
    }

    /// Allows messages again after such a rebuild.
    pub fn release_system_rebuild(&mut self) {
        if let Some(rebuild) = self.topology.unreleased_system_rebuild().cloned() {
            self.put_system_rebuild(SystemRebuildRecord { is_released: true, ..rebuild });
        }
    }

    fn put_system_rebuild(&mut self, rebuild: SystemRebuildRecord) {
        self.writes.push(system_rebuild_write(&rebuild));
        self.topology.system_rebuild = Some(rebuild);
    }

    fn put_rebuild(&mut self, rebuild: RebuildRecord) {
        self.writes.push(rebuild_write(&rebuild));
        self.topology.rebuilds.insert(rebuild.shard, rebuild);
    }
}
