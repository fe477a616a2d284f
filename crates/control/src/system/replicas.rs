//! Queries about which node has which replica, both now and after all *operations* (replica moves) have ended.

use std::collections::BTreeSet;

use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_placement::layout::{ClusterLayout, NodeSpec};
use baton_placement::observed::ObservedState;
use baton_placement::operation::{MoveOperation, ReplicaLocation};
use baton_placement::plan::PlacementPlan;
use baton_storage::records::scrubs::ScrubRun;
use baton_storage::records::{NodeRestriction, PlacedReplica, ShardRecord};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::topology::Topology;

impl Topology {
    /// Returns a version that grows with every stored change of the [layout](Self::layout).
    pub fn placement_version(&self) -> u64 {
        self.placement.version + self.cluster.as_ref().map_or(0, |cluster| cluster.next_node)
    }

    /// Returns the layout to plan with. Disk space is reserved for the replicas that are being moved.
    pub fn observed_layout(&self, mut observed: ObservedState) -> ClusterLayout {
        for operation in
            self.operations.values().filter(|operation| operation.state.may_change_membership() && !operation.cancelled)
        {
            observed.reserve(operation.to.node, operation.shard);
        }
        ClusterLayout { observed, ..self.layout() }
    }

    /// Identifies a plan by its changes and the placement that they start from. It has 40 bits, so that JSON keeps it
    /// exact.
    pub fn plan_version(&self, plan: &PlacementPlan) -> u64 {
        let moves: Vec<_> = plan.moves.iter().map(|it| (it.shard.0, it.from.map(|node| node.0), it.to.0)).collect();
        let leaders: Vec<_> = plan.leaders.iter().map(|(shard, node)| (shard.0, node.0)).collect();
        // Only numbers are hashed, so that the names of types have no effect.
        let changes = format!("{moves:?}{leaders:?}{}", plan.split.map_or_default(|split| split.shard.to_string()));
        xxh3_64_with_seed(changes.as_bytes(), self.placement_version()) >> 24
    }

    /// The nodes and replicas as they will be when all operations have ended.
    pub fn layout(&self) -> ClusterLayout {
        let nodes = self.nodes.values().map(|node| {
            let restriction = self.restriction(node.node);
            let takes_replicas = restriction != Some(NodeRestriction::Decommissioning);
            let may_lead = restriction.is_none();

            (node.node, NodeSpec { zone: node.zone.clone(), capacity: node.capacity, takes_replicas, may_lead })
        });
        let shards = self
            .shards
            .keys()
            .map(|shard| (*shard, self.planned_replicas(*shard).into_iter().map(|location| location.node).collect()));
        let pinned = self.placement.pins.iter().map(|pin| (pin.shard, pin.node)).collect();
        let splits = self.running_splits().map(|split| (split.shard, split.state)).collect();
        ClusterLayout {
            nodes: nodes.collect(),
            shards: shards.collect(),
            pinned,
            splits,
            observed: ObservedState::default(),
        }
    }

    /// The replicas that a shard will have when its operations have ended, the preferred leader first.
    pub(super) fn planned_replicas(&self, shard: ShardId) -> Vec<ReplicaLocation> {
        let placed = self.shards.get(&shard).into_iter().flat_map(|record| &record.replicas);
        let mut replicas: Vec<ReplicaLocation> = placed.map(replica_location).collect();
        let moves = |operation: &&MoveOperation| {
            operation.shard == shard && operation.state.may_change_membership() && !operation.cancelled
        };
        for operation in self.operations.values().filter(moves) {
            match replicas.iter_mut().find(|location| Some(**location) == operation.from) {
                Some(location) => *location = operation.to,
                None => replicas.push(operation.to),
            }
            if operation.leads
                && let Some(index) = replicas.iter().position(|location| *location == operation.to)
            {
                replicas.swap(0, index);
            }
        }
        replicas
    }

    /// Returns the removed nodes that are the target of a move which can be rolled back. A move that was about to
    /// change the voters could not be when its target was removed.
    pub(crate) fn stranded_move_targets(&self) -> BTreeSet<NodeId> {
        let open = self.operations.values().filter(|it| it.state.may_be_cancelled() && !it.cancelled);
        open.map(|operation| operation.to.node).filter(|node| self.was_removed(*node)).collect()
    }

    /// Returns the replicas of a shard that may vote. One that a move has just added comes last.
    pub(super) fn possible_voters(&self, shard: &ShardRecord) -> Vec<ReplicaLocation> {
        let moves = self.operations.values().filter(|it| it.shard == shard.shard && it.state.is_changing_voters());
        shard.replicas.iter().map(replica_location).chain(moves.map(|operation| operation.to)).collect()
    }

    /// Returns the replica of a shard that is being moved to a node, even if that move is being cancelled.
    pub fn incoming_replica(&self, shard: ShardId, node: NodeId) -> Option<ReplicaId> {
        let joins = |operation: &&MoveOperation| {
            operation.shard == shard && operation.to.node == node && operation.state.may_change_membership()
        };
        self.operations.values().find(joins).map(|operation| operation.to.replica)
    }

    /// Returns the highest id of a replica that was or is being moved to a node, or 0 if there is none.
    pub fn newest_arrival(&self, node: NodeId) -> ReplicaId {
        let arrivals = self.operations.values().filter(|operation| operation.to.node == node);
        arrivals.map(|operation| operation.to.replica).max().unwrap_or(ReplicaId(0))
    }

    /// Returns whether a node has rewritten its files for `scrub`, which removes erased data from disk. A later move to
    /// the node invalidates the rewrite, because it may bring deleted rows back.
    pub fn has_rewritten(&self, node: NodeId, scrub: &ScrubRun) -> bool {
        scrub.rewritten.get(&node).is_some_and(|newest| *newest >= self.newest_arrival(node))
    }

    /// Returns whether an active, uncancelled operation is adding this replica to the shard.
    pub fn is_incoming(&self, shard: ShardId, location: ReplicaLocation) -> bool {
        let brings = |operation: &MoveOperation| {
            operation.shard == shard
                && operation.to == location
                && operation.state.may_change_membership()
                && !operation.cancelled
        };
        self.operations.values().any(brings)
    }

    /// Returns whether a replica has been permanently removed from a node.
    pub fn has_left(&self, shard: ShardId, node: NodeId, replica: ReplicaId) -> bool {
        // A topology that predates the replica's id cannot tell.
        let known = self.cluster.as_ref().is_some_and(|cluster| replica.0 < cluster.next_replica);
        known && self.replica_on(shard, node) != Some(replica) && self.incoming_replica(shard, node) != Some(replica)
    }

    /// Returns those members of a shard's Raft group that have been permanently removed from the shard.
    pub fn orphans(&self, shard: ShardId, members: impl IntoIterator<Item = (ReplicaId, NodeId)>) -> Vec<ReplicaId> {
        let orphans = members.into_iter().filter(|(replica, node)| self.has_left(shard, *node, *replica));
        orphans.map(|(replica, _)| replica).collect()
    }

    /// Returns whether a shard still has the replicas that it was created with.
    pub fn has_initial_replicas(&self, shard: ShardId) -> bool {
        !self.placement.moved.contains(&shard)
    }

    /// Returns the number of shards with a replica on a node.
    pub fn replica_count(&self, node: NodeId) -> usize {
        self.shards.values().filter(|shard| shard.replicas.iter().any(|placed| placed.node == node)).count()
    }

    /// Returns whether a node is lost and all its replicas are repaired, so that no call needs it.
    pub fn awaits_removal(&self, node: NodeId) -> bool {
        self.placement.lost_since.contains_key(&node) && self.replica_count(node) == 0
    }

    /// Returns the restriction that an operator has put on a node.
    pub fn restriction(&self, node: NodeId) -> Option<NodeRestriction> {
        self.restrictions.get(&node).map(|record| record.restriction)
    }

    /// Returns whether a node may lead shards: it is neither in maintenance nor being decommissioned.
    pub fn may_lead(&self, node: NodeId) -> bool {
        !self.restrictions.contains_key(&node)
    }
}

pub(super) fn replica_location(placed: &PlacedReplica) -> ReplicaLocation {
    ReplicaLocation { replica: placed.replica, node: placed.node }
}
