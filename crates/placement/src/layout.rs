//! What a plan is made of: nodes as places, and the shards on them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::AddAssign;

use baton_model::ids::{NodeId, ShardId};

use crate::observed::ObservedState;

/// The largest node takes so many times what the smallest does.
pub const CAPACITY_MAX: u32 = 1_000;

/// The nodes of a cluster and the replicas on them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Layout {
    /// Every node.
    pub nodes: BTreeMap<NodeId, Place>,
    /// The nodes with a replica of each shard, the preferred leader first.
    pub shards: BTreeMap<ShardId, Vec<NodeId>>,
    /// Shards whose preferred leader an operator has chosen.
    pub pinned: BTreeMap<ShardId, NodeId>,
    /// A node that is unreachable or short of space keeps its replicas, and gets no new ones.
    pub observed: ObservedState,
}

/// A node as a place for replicas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// Its failure domain. Nodes without one share the empty one.
    pub zone: String,
    /// How much it takes beside others: 1 to [`CAPACITY_MAX`].
    pub capacity: u32,
    /// Replicas may come, and stay.
    pub takes_replicas: bool,
    /// Its replicas may lead.
    pub may_lead: bool,
}

impl Layout {
    /// The nodes that take replicas.
    pub(crate) fn open(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().filter(|(_, place)| place.takes_replicas).map(|(node, _)| *node)
    }

    /// Whether a node takes replicas.
    pub(crate) fn is_open(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|place| place.takes_replicas)
    }

    /// Whether a node may lead.
    pub fn may_lead(&self, node: NodeId) -> bool {
        !self.observed.unreachable.contains(&node) && self.nodes.get(&node).is_some_and(|place| place.may_lead)
    }

    /// The node to which a shard is pinned, as long as it has a replica of it and may lead.
    pub(crate) fn pinned_to(&self, shard: ShardId) -> Option<NodeId> {
        let node = *self.pinned.get(&shard)?;
        (self.may_lead(node) && self.shards.get(&shard)?.contains(&node)).then_some(node)
    }

    /// The zone of a node; `None` if there is no such node.
    pub(crate) fn zone(&self, node: NodeId) -> Option<&str> {
        self.nodes.get(&node).map(|place| place.zone.as_str())
    }

    /// How full a node is with so many shards, bytes or microseconds, beside its capacity. Different quotients of such numbers differ
    /// by more than a unit, so this tells them apart.
    pub(crate) fn fill(&self, node: NodeId, amount: u64) -> u128 {
        (u128::from(amount) << 32) / u128::from(self.capacity(node))
    }

    pub(crate) fn capacity(&self, node: NodeId) -> u32 {
        self.nodes.get(&node).map_or(1, |place| place.capacity.max(1))
    }

    /// Whether two nodes are more even once one of what they have goes from one to the other.
    pub(crate) fn is_uneven(&self, counts: &BTreeMap<NodeId, usize>, from: NodeId, to: NodeId) -> bool {
        self.fill(to, counts[&to] as u64 + 1) < self.fill(from, counts[&from] as u64)
    }

    /// The cluster as it would be if these nodes took nothing.
    #[must_use]
    pub fn without(&self, lost: &BTreeSet<NodeId>) -> Self {
        let mut layout = self.clone();
        for (_, place) in layout.nodes.iter_mut().filter(|(node, _)| lost.contains(node)) {
            place.takes_replicas = false;
            place.may_lead = false;
        }
        layout
    }

    /// In how many zones these nodes are.
    pub(crate) fn spread(&self, nodes: &[NodeId]) -> usize {
        nodes.iter().filter_map(|node| self.zone(*node)).collect::<BTreeSet<_>>().len()
    }

    /// How many replicas each node has.
    pub fn replicas(&self) -> BTreeMap<NodeId, usize> {
        self.sum(usize::MAX, |_| 1)
    }

    /// How many shards prefer each node as their leader.
    pub fn led(&self) -> BTreeMap<NodeId, usize> {
        self.sum(1, |_| 1)
    }

    /// The size of each node's replicas.
    pub fn bytes(&self) -> BTreeMap<NodeId, u64> {
        self.sum(usize::MAX, |shard| self.observed.shard_bytes(shard))
    }

    /// The load of the shards that prefer each node as their leader.
    pub fn load(&self) -> BTreeMap<NodeId, u64> {
        self.sum(1, |shard| self.observed.shard_load(shard))
    }

    /// Adds the weight of each shard to the nodes of its first so many replicas.
    pub(crate) fn sum<T: Copy + Default + AddAssign>(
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
