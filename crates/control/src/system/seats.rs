//! Who has a place in which shard, now and when all operations have ended.

use std::collections::BTreeSet;

use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_placement::layout::{Layout, Place};
use baton_placement::observed::ObservedState;
use baton_placement::operation::{Operation, Seat};
use baton_placement::plan::Plan;
use baton_storage::records::scrubs::ScrubRun;
use baton_storage::records::{NodeRestriction, PlacedReplica};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::topology::Topology;

impl Topology {
    /// Grows whenever a plan might come out differently.
    pub fn placement_version(&self) -> u64 {
        self.placement.version + self.cluster.as_ref().map_or(0, |cluster| cluster.next_node)
    }

    /// The layout to plan with. The replicas that are on their way have their space reserved.
    pub fn observed_layout(&self, mut observed: ObservedState) -> Layout {
        for operation in
            self.operations.values().filter(|operation| operation.state.holds_group() && !operation.cancelled)
        {
            observed.reserve(operation.to.node, operation.shard);
        }
        Layout { observed, ..self.layout() }
    }

    /// Identifies a plan by its changes and the placement that they start from. It has 40 bits, so that JSON keeps it exact.
    pub fn plan_version(&self, plan: &Plan) -> u64 {
        let changes = format!("{:?}{:?}", plan.moves, plan.leaders);
        xxh3_64_with_seed(changes.as_bytes(), self.placement_version()) >> 24
    }

    /// The nodes and replicas as they will be when all operations have ended.
    pub fn layout(&self) -> Layout {
        let nodes = self.nodes.values().map(|node| {
            let duty = self.duties.get(&node.node).map(|record| record.duty);
            let takes_replicas = duty != Some(NodeRestriction::Decommissioning);
            let may_lead = duty.is_none();

            (node.node, Place { zone: node.zone.clone(), capacity: node.capacity, takes_replicas, may_lead })
        });
        let shards =
            self.shards.keys().map(|shard| (*shard, self.seats(*shard).into_iter().map(|seat| seat.node).collect()));
        let pinned = self.placement.pins.iter().map(|pin| (pin.shard, pin.node)).collect();
        Layout { nodes: nodes.collect(), shards: shards.collect(), pinned, observed: ObservedState::default() }
    }

    /// The replicas that a shard will have when its operations have ended, the preferred leader first.
    pub(super) fn seats(&self, shard: ShardId) -> Vec<Seat> {
        let placed = self.shards.get(&shard).into_iter().flat_map(|record| &record.replicas);
        let mut seats: Vec<Seat> = placed.map(seat).collect();
        let moves =
            |operation: &&Operation| operation.shard == shard && operation.state.holds_group() && !operation.cancelled;
        for operation in self.operations.values().filter(moves) {
            match seats.iter_mut().find(|seat| Some(**seat) == operation.from) {
                Some(seat) => *seat = operation.to,
                None => seats.push(operation.to),
            }
            if operation.leads
                && let Some(at) = seats.iter().position(|seat| *seat == operation.to)
            {
                seats.swap(0, at);
            }
        }
        seats
    }

    /// The replica of a shard that is on its way to a node.
    pub fn joining(&self, shard: ShardId, node: NodeId) -> Option<ReplicaId> {
        let joins = |operation: &&Operation| {
            operation.shard == shard && operation.to.node == node && operation.state.holds_group()
        };
        self.operations.values().find(joins).map(|operation| operation.to.replica)
    }

    /// The newest replica that was moved to a node or is on its way there; 0 if there is none.
    pub fn newest_arrival(&self, node: NodeId) -> ReplicaId {
        let arrivals = self.operations.values().filter(|operation| operation.to.node == node);
        arrivals.map(|operation| operation.to.replica).max().unwrap_or(ReplicaId(0))
    }

    /// Whether a node has rewritten its files for the running scrub. A replica that arrives later may bring deleted rows back.
    pub fn has_rewritten(&self, node: NodeId, scrub: &ScrubRun) -> bool {
        scrub.rewritten.get(&node).is_some_and(|newest| *newest >= self.newest_arrival(node))
    }

    /// Whether an operation brings this replica to the group of a shard.
    pub fn arrives(&self, shard: ShardId, seat: Seat) -> bool {
        let brings = |operation: &Operation| {
            operation.shard == shard && operation.to == seat && operation.state.holds_group() && !operation.cancelled
        };
        self.operations.values().any(brings)
    }

    /// Whether a replica that was once on a node has no place there any more, and never will.
    pub fn has_left(&self, shard: ShardId, node: NodeId, replica: ReplicaId) -> bool {
        // Rows that are older than the replica say nothing about it.
        let known = self.cluster.as_ref().is_some_and(|cluster| replica.0 < cluster.next_replica);
        known && self.replica_on(shard, node) != Some(replica) && self.joining(shard, node) != Some(replica)
    }

    /// Those of a group's members that have no place in the shard and never will.
    pub fn orphans(&self, shard: ShardId, members: impl IntoIterator<Item = (ReplicaId, NodeId)>) -> Vec<ReplicaId> {
        let orphans = members.into_iter().filter(|(replica, node)| self.has_left(shard, *node, *replica));
        orphans.map(|(replica, _)| replica).collect()
    }

    /// Whether a shard still has the replicas that it was born with.
    pub fn is_as_born(&self, shard: ShardId) -> bool {
        !self.placement.moved.contains(&shard)
    }

    /// Whether an operator lets a node lead.
    pub fn may_lead(&self, node: NodeId) -> bool {
        !self.duties.contains_key(&node)
    }
}

/// The fewest zones that a shard is in.
pub(super) fn fewest_zones(layout: &Layout) -> usize {
    let zone = |node: &NodeId| layout.nodes.get(node).map(|place| place.zone.as_str());
    let zones = |nodes: &Vec<NodeId>| nodes.iter().filter_map(zone).collect::<BTreeSet<_>>().len();
    layout.shards.values().map(zones).min().unwrap_or(0)
}

pub(super) fn seat(placed: &PlacedReplica) -> Seat {
    Seat { replica: placed.replica, node: placed.node }
}
