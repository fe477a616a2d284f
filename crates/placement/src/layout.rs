//! The input to placement planning: the nodes, and which of them have a replica of each shard.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::AddAssign;

use baton_model::ids::{NodeId, ShardId};

use crate::observed::ObservedState;
use crate::split::SplitState;

/// The largest capacity of a node. The smallest is 1.
pub const CAPACITY_MAX: u32 = 1_000;

/// The nodes of a cluster and the replicas on them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClusterLayout {
    /// Every node.
    pub nodes: BTreeMap<NodeId, NodeSpec>,
    /// The nodes with a replica of each shard, the preferred leader first.
    pub shards: BTreeMap<ShardId, Vec<NodeId>>,
    /// Shards whose preferred leader an operator has chosen.
    pub pinned: BTreeMap<ShardId, NodeId>,
    /// The shards that are being split. Moving one of their replicas ends the split.
    pub splits: BTreeMap<ShardId, SplitState>,
    /// Reachability, disk space and load. A node that is unreachable or short of space keeps its replicas, but gets no
    /// new ones.
    pub observed: ObservedState,
}

/// The properties of a node that determine which replicas are placed on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeSpec {
    /// The node's failure domain. All nodes with an empty string count as one zone.
    pub zone: String,
    /// The node's weight relative to other nodes, from 1 to [`CAPACITY_MAX`].
    pub capacity: u32,
    /// Whether the node may receive and keep replicas.
    pub takes_replicas: bool,
    /// Whether the node's replicas may be leaders.
    pub may_lead: bool,
}

impl ClusterLayout {
    /// Returns the nodes that may receive and keep replicas.
    pub(crate) fn eligible_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().filter(|(_, spec)| spec.takes_replicas).map(|(node, _)| *node)
    }

    /// Returns whether the node may receive and keep replicas.
    pub fn is_eligible(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|spec| spec.takes_replicas)
    }

    /// Returns whether the node is reachable and allowed to lead.
    pub fn may_lead(&self, node: NodeId) -> bool {
        !self.observed.unreachable.contains(&node) && self.nodes.get(&node).is_some_and(|spec| spec.may_lead)
    }

    /// Returns the node to which the shard's leadership is pinned, provided that the node has a replica and may lead.
    pub(crate) fn pinned_to(&self, shard: ShardId) -> Option<NodeId> {
        let node = *self.pinned.get(&shard)?;
        (self.may_lead(node) && self.shards.get(&shard)?.contains(&node)).then_some(node)
    }

    /// Returns the zone of a node, or `None` if there is no such node.
    pub(crate) fn zone(&self, node: NodeId) -> Option<&str> {
        self.nodes.get(&node).map(|spec| spec.zone.as_str())
    }

    /// Returns `amount` (of shards, bytes or load) divided by the node's capacity, as a fixed-point number. Its 32
    /// fractional bits are enough to keep unequal ratios distinct.
    pub(crate) fn utilisation(&self, node: NodeId, amount: u64) -> u128 {
        (u128::from(amount) << 32) / u128::from(self.capacity(node))
    }

    pub(crate) fn capacity(&self, node: NodeId) -> u32 {
        self.nodes.get(&node).map_or(1, |spec| spec.capacity.max(1))
    }

    /// Returns whether moving one of the counted items from `from` to `to` would balance the two nodes better.
    pub(crate) fn is_uneven(&self, counts: &BTreeMap<NodeId, usize>, from: NodeId, to: NodeId) -> bool {
        self.utilisation(to, counts[&to] as u64 + 1) < self.utilisation(from, counts[&from] as u64)
    }

    /// Returns a copy in which the `lost` nodes may neither keep replicas nor lead.
    #[must_use]
    pub fn without(&self, lost: &BTreeSet<NodeId>) -> Self {
        let mut layout = self.clone();
        for (_, spec) in layout.nodes.iter_mut().filter(|(node, _)| lost.contains(node)) {
            spec.takes_replicas = false;
            spec.may_lead = false;
        }
        layout
    }

    /// Returns the number of distinct zones of `nodes`.
    pub(crate) fn zone_count(&self, nodes: &[NodeId]) -> usize {
        nodes.iter().filter_map(|node| self.zone(*node)).collect::<BTreeSet<_>>().len()
    }

    /// Returns the smallest number of zones that any shard spans.
    pub fn fewest_zones(&self) -> usize {
        self.shards.values().map(|nodes| self.zone_count(nodes)).min().unwrap_or(0)
    }

    /// Returns whether moving or adding a replica, which takes a shard from the nodes `before` to those `after`, puts
    /// it into the zone of another although a working node offers a zone of its own.
    pub fn wastes_zone(&self, before: &[NodeId], after: &[NodeId]) -> bool {
        let working: Vec<_> = self.eligible_nodes().filter(|node| !self.observed.unreachable.contains(node)).collect();
        let expected = self.zone_count(before) + after.len() - before.len();
        self.zone_count(after) < expected.min(self.zone_count(&working))
    }

    /// Returns the number of replicas on each node.
    pub fn replica_counts(&self) -> BTreeMap<NodeId, usize> {
        self.sum_by_node(usize::MAX, |_| 1)
    }

    /// Returns the number of shards that prefer each node as their leader.
    pub fn leader_counts(&self) -> BTreeMap<NodeId, usize> {
        self.sum_by_node(1, |_| 1)
    }

    /// Returns the total size of each node's replicas.
    pub fn bytes_by_node(&self) -> BTreeMap<NodeId, u64> {
        self.sum_by_node(usize::MAX, |shard| self.observed.shard_bytes(shard))
    }

    /// Returns the total load of the shards that prefer each node as their leader.
    pub fn load_by_node(&self) -> BTreeMap<NodeId, u64> {
        self.sum_by_node(1, |shard| self.observed.shard_load(shard))
    }

    /// Adds each shard's weight to the nodes of its first `replicas` replicas. Pass 1 to count only preferred leaders.
    pub(crate) fn sum_by_node<T: Copy + Default + AddAssign>(
        &self,
        replicas: usize,
        weight: impl Fn(ShardId) -> T,
    ) -> BTreeMap<NodeId, T> {
        let mut sums: BTreeMap<NodeId, T> = self.nodes.keys().map(|node| (*node, T::default())).collect();
        for (shard, nodes) in &self.shards {
            let weight = weight(*shard);
            for node in nodes.iter().take(replicas) {
                *sums.entry(*node).or_default() += weight;
            }
        }
        sums
    }
}
