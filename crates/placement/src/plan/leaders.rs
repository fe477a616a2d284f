//! Chooses each shard's preferred leader, which is the first node in its replica list. Relative to their capacity,
//! nodes lead equally many shards while all shards are about equally busy, and carry equal load otherwise.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use baton_model::ids::{NodeId, ShardId};

use crate::layout::ClusterLayout;

/// A quieter shard counts as having this load, in microseconds of work per second. Only decisions are measured,
/// which are a small part of what a shard costs its leader.
const LOAD_MIN: u64 = 2_000;

/// The load is skewed if the busiest shard has more than this percentage of the quietest one's.
const SKEW_PERCENT: u64 = 150;

/// Leadership moves for load only if a node is this far from the mean.
const TOLERANCE_PERCENT: u128 = 25;

/// Leadership then moves until all nodes are this close to the mean, so that noise does not trigger it again.
const TARGET_PERCENT: u128 = 15;

/// If even the tolerance is out of reach, as with a hot shard, a plan must reduce the imbalance by this many percentage
/// points.
const GAIN_PERCENT: u128 = 10;

/// Chooses new leaders so that `node` leads nothing. Covers the shards that prefer `node`, and those in `currently_led`
/// whose preferred leader cannot lead. A shard gets `None` if no other node can lead it.
pub fn replacement_leaders(
    before: &ClusterLayout,
    node: NodeId,
    currently_led: &BTreeSet<ShardId>,
) -> Vec<(ShardId, Option<NodeId>)> {
    let mut after = before.clone();
    if let Some(spec) = after.nodes.get_mut(&node) {
        spec.may_lead = false;
    }
    let needs_replacement = |(shard, nodes): &(&ShardId, &Vec<NodeId>)| {
        let Some(first) = nodes.first() else { return false };
        *first == node || (currently_led.contains(shard) && !after.may_lead(*first))
    };
    let shards: Vec<ShardId> = after.shards.iter().filter(needs_replacement).map(|(shard, _)| *shard).collect();
    let mut count = after.leader_counts();
    shards.into_iter().map(|shard| (shard, reassign_leader(&mut after, &mut count, shard))).collect()
}

/// Returns the node that should lead each shard while its preferred leader is down. Each node's shards are spread
/// evenly over the others.
pub fn successors(layout: &ClusterLayout) -> BTreeMap<ShardId, NodeId> {
    let replacements = layout.nodes.keys().flat_map(|node| replacement_leaders(layout, *node, &BTreeSet::new()));
    replacements.filter_map(|(shard, node)| Some((shard, node?))).collect()
}

/// Gives the shard to the eligible node that leads the fewest shards for its capacity, and returns that node.
fn reassign_leader(
    layout: &mut ClusterLayout,
    leader_counts: &mut BTreeMap<NodeId, usize>,
    shard: ShardId,
) -> Option<NodeId> {
    let nodes = &layout.shards[&shard];
    let eligible = nodes.iter().copied().filter(|node| layout.may_lead(*node));
    let node = eligible.min_by_key(|node| (layout.utilisation(*node, leader_counts[node] as u64 + 1), *node))?;
    if let Some(before) = nodes.first().and_then(|first| leader_counts.get_mut(first)) {
        *before -= 1;
    }
    *leader_counts.entry(node).or_default() += 1;
    set_preferred_leader(layout, shard, node);
    Some(node)
}

/// Evens out the preferred leaders. A shard that an operator has pinned goes to its pinned node.
pub(super) fn even_out_leaders(layout: &mut ClusterLayout) {
    let pinned: Vec<_> = layout.shards.keys().filter_map(|shard| Some((*shard, layout.pinned_to(*shard)?))).collect();
    for (shard, node) in &pinned {
        set_preferred_leader(layout, *shard, *node);
    }
    let mut leader_counts = layout.leader_counts();
    let unable = |(_, nodes): &(&ShardId, &Vec<NodeId>)| nodes.first().is_some_and(|first| !layout.may_lead(*first));
    let unled: Vec<ShardId> = layout.shards.iter().filter(unable).map(|(shard, _)| *shard).collect();
    for shard in unled {
        // If no other node may lead, the shard keeps its preferred leader.
        let _ = reassign_leader(layout, &mut leader_counts, shard);
    }
    if has_skewed_load(layout) {
        return even_out_load(layout);
    }
    while let Some(path) = path_that_evens_leaders(layout) {
        for (shard, node) in path {
            set_preferred_leader(layout, shard, node);
        }
    }
}

fn set_preferred_leader(layout: &mut ClusterLayout, shard: ShardId, node: NodeId) {
    if let Some(nodes) = layout.shards.get_mut(&shard)
        && let Some(at) = nodes.iter().position(|other| *other == node)
    {
        nodes.swap(0, at);
    }
}

/// Finds a chain of transfers, each as `(shard, new leader)`, after which an overloaded node leads one shard fewer and
/// an underloaded node one more. Nodes in between keep their count.
fn path_that_evens_leaders(layout: &ClusterLayout) -> Option<Vec<(ShardId, NodeId)>> {
    let leader_counts = layout.leader_counts();
    let mut fullest: Vec<NodeId> = layout.nodes.keys().copied().filter(|node| layout.may_lead(*node)).collect();
    fullest.sort_by_key(|node| (Reverse(layout.utilisation(*node, leader_counts[node] as u64)), *node));
    fullest.into_iter().find_map(|from| path_from(layout, &leader_counts, from))
}

fn path_from(
    layout: &ClusterLayout,
    leader_counts: &BTreeMap<NodeId, usize>,
    start: NodeId,
) -> Option<Vec<(ShardId, NodeId)>> {
    // Breadth-first search. Maps each visited node to the shard that it would take over, and that shard's current
    // leader.
    let mut reached: BTreeMap<NodeId, (ShardId, NodeId)> = BTreeMap::new();
    let mut queue = VecDeque::from([start]);
    while let Some(from) = queue.pop_front() {
        if layout.is_uneven(leader_counts, start, from) {
            let mut path = Vec::new();
            let mut node = from;
            while node != start {
                let (shard, before) = reached[&node];
                path.push((shard, node));
                node = before;
            }
            return Some(path);
        }
        let is_movable = |(shard, nodes): &(&ShardId, &Vec<NodeId>)| {
            nodes.first() == Some(&from) && layout.pinned_to(**shard).is_none()
        };
        for (shard, nodes) in layout.shards.iter().filter(is_movable) {
            for node in nodes.iter().skip(1).copied().filter(|node| layout.may_lead(*node)) {
                if node != start && !reached.contains_key(&node) {
                    reached.insert(node, (*shard, from));
                    queue.push_back(node);
                }
            }
        }
    }
    None
}

/// Returns whether the shards differ enough for leadership to be balanced by load instead of by count.
pub fn has_skewed_load(layout: &ClusterLayout) -> bool {
    let weights = load_weights(layout);
    let extremes = weights.values().min().zip(weights.values().max());
    extremes.is_some_and(|(least, most)| *most > least.saturating_mul(SKEW_PERCENT) / 100)
}

fn load_weights(layout: &ClusterLayout) -> BTreeMap<ShardId, u64> {
    layout.shards.keys().map(|shard| (*shard, layout.observed.shard_load(*shard).max(LOAD_MIN))).collect()
}

fn even_out_load(layout: &mut ClusterLayout) {
    let weights = load_weights(layout);
    let before = imbalance(layout, &weights, TOLERANCE_PERCENT);
    if before == 0 {
        return;
    }
    let mut draft = layout.clone();
    while imbalance(&draft, &weights, TARGET_PERCENT) > 0
        && let Some((shard, node)) = transfer_that_evens_load(&draft, &weights)
    {
        set_preferred_leader(&mut draft, shard, node);
    }
    if imbalance(&draft, &weights, TOLERANCE_PERCENT) <= before.saturating_sub(GAIN_PERCENT) {
        *layout = draft;
    }
}

/// Sums, over all nodes that may lead, the percentage points by which a node deviates from its fair load beyond
/// `percent`.
fn imbalance(layout: &ClusterLayout, weights: &BTreeMap<ShardId, u64>, percent: u128) -> u128 {
    let mut loads = layout.sum_by_node(1, |shard| weights[&shard]);
    loads.retain(|node, _| layout.may_lead(*node));
    let total = u128::from(loads.values().sum::<u64>());
    let capacity: u128 = loads.keys().map(|node| u128::from(layout.capacity(*node))).sum();
    let node_imbalance = |(node, load): (NodeId, u64)| {
        let fair = (total * u128::from(layout.capacity(node)) / capacity).max(1);
        (u128::from(load).abs_diff(fair) * 100).div_ceil(fair).saturating_sub(percent)
    };
    loads.into_iter().map(node_imbalance).sum()
}

/// Returns the transfer `(shard, new leader)` that best relieves the busiest node.
fn transfer_that_evens_load(layout: &ClusterLayout, weights: &BTreeMap<ShardId, u64>) -> Option<(ShardId, NodeId)> {
    let loads = layout.sum_by_node(1, |shard| weights[&shard]);
    let movable = layout.shards.iter().filter(|(shard, _)| layout.pinned_to(**shard).is_none());
    let transfers = movable.flat_map(|(shard, nodes)| nodes.iter().skip(1).map(|to| (*shard, nodes[0], *to)));
    let rank = |(shard, from, to): (ShardId, NodeId, NodeId)| {
        let before = layout.utilisation(from, loads[&from]);
        let target = layout.utilisation(to, loads[&to] + weights[&shard]);
        let higher = target.max(layout.utilisation(from, loads[&from] - weights[&shard]));
        (layout.may_lead(to) && target < before).then_some((Reverse(before), higher, shard, to))
    };
    transfers.filter_map(rank).min().map(|(.., shard, to)| (shard, to))
}
