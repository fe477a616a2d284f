//! Plans the replica moves that make a cluster fault-tolerant and balanced.
//!
//! The planner edits a copy of the layout in phases, each of which preserves the results of the earlier ones:
//!
//! * Evacuate nodes that are leaving or lost.
//! * Add missing replicas.
//! * Spread each shard across zones.
//! * Relieve full disks.
//! * Even out the data by size.
//! * Choose the preferred leaders.
//!
//! The first three phases are *repairs*. They and the fourth are *urgent*, and only they may end a split. The plan is
//! the difference between the original and the edited layout.

mod leaders;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{AddAssign, SubAssign};
use std::time::Duration;

use baton_model::ids::{NodeId, ShardId};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::balancer::BalancerSettings;
use crate::layout::ClusterLayout;
use crate::split::PlannedSplit;

pub use leaders::{has_skewed_load, replacement_leaders, successors};

/// The number of replicas per shard, if there are enough nodes. Three keep a quorum when one is lost.
pub const REPLICAS: usize = 3;

/// A smaller shard counts as this large, so that a young cluster is balanced by the number of replicas.
pub(crate) const BYTES_MIN: u64 = 256 << 20;

/// Only a repair may fill a disk beyond this percentage.
const TARGET_PERCENT_MAX: u64 = 80;
/// Replicas move off a disk that is fuller than this percentage, and not even a repair fills one beyond it.
const SHED_PERCENT: u64 = 90;

/// The changes to replicas and preferred leaders that the planner proposes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PlacementPlan {
    /// The replica moves, ordered by shard.
    pub moves: Vec<ReplicaMove>,
    /// The reason for each move, by shard and target node.
    pub reasons: BTreeMap<(ShardId, NodeId), &'static str>,
    /// The shards whose preferred leader changes, each with the new leader's node.
    pub leaders: Vec<(ShardId, NodeId)>,
    /// The replicas that should leave their node, but that no other node can receive.
    pub stuck: Vec<(ShardId, NodeId)>,
    /// The split that follows the moves. The planner leaves it to [`next_split`](crate::split::next_split).
    pub split: Option<PlannedSplit>,
    /// The layout after the plan is carried out.
    pub after: ClusterLayout,
}

/// A planned move or addition of a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaMove {
    /// The replica's shard.
    pub shard: ShardId,
    /// The source node. `None` if the shard gains a replica.
    pub from: Option<NodeId>,
    /// The target node.
    pub to: NodeId,
}

impl PlacementPlan {
    /// Returns the reason why the plan changes the shard's preferred leader.
    pub fn leader_reason(&self, before: &ClusterLayout, shard: ShardId) -> &'static str {
        if self.after.pinned_to(shard).is_some() {
            "the shard is pinned"
        } else if before.shards[&shard].first().is_some_and(|leader| !before.may_lead(*leader)) {
            "its leader is down or must not lead"
        } else if has_skewed_load(before) {
            "evens out the load"
        } else {
            "evens out the number of leaders"
        }
    }

    /// Returns a lower bound for the duration of the moves, if each transfers `bytes_per_second`.
    pub fn duration(&self, limits: &BalancerSettings, bytes_per_second: u64) -> Duration {
        let mut bytes_by_node = BTreeMap::<NodeId, u64>::new();
        let mut bytes_by_shard = BTreeMap::<ShardId, u64>::new();
        let mut limited_bytes = 0;
        let observed = &self.after.observed;
        for ReplicaMove { shard, from, to } in &self.moves {
            let bytes = observed.shard_bytes(*shard);
            *bytes_by_shard.entry(*shard).or_default() += bytes;
            limited_bytes += if observed.is_repair(*from) { 0 } else { bytes };
            for node in observed.leader(*shard).into_iter().chain([*to]) {
                *bytes_by_node.entry(node).or_default() += bytes;
            }
        }
        let cluster_bound = limited_bytes / u64::from(limits.moves_at_once.max(1));
        let node_bounds = bytes_by_node.into_values().map(|bytes| bytes / u64::from(limits.moves_per_node.max(1)));
        Duration::from_secs(
            node_bounds
                .chain(bytes_by_shard.into_values())
                .fold(cluster_bound, u64::max)
                .div_ceil(bytes_per_second.max(1)),
        )
    }

    /// Returns whether the plan changes nothing.
    pub fn is_empty(&self) -> bool {
        self.moves.is_empty() && self.leaders.is_empty() && self.split.is_none()
    }
}

/// Which changes a plan includes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PlanScope {
    /// Moves off the nodes that are leaving or lost.
    Evacuation,
    /// All repairs, and the relief of full disks.
    Urgent,
    /// Those, and evening out data and leaders.
    All,
}

/// Computes the plan that repairs and balances `before`.
pub fn plan(before: &ClusterLayout) -> PlacementPlan {
    plan_within(before, PlanScope::All)
}

/// Computes the changes to `before` that `scope` includes.
pub fn plan_within(before: &ClusterLayout, scope: PlanScope) -> PlacementPlan {
    let mut planner = Planner::new(before);
    planner.evacuate_nodes();
    if scope >= PlanScope::Urgent {
        planner.add_missing_replicas();
        planner.spread_across_zones();
        planner.relieve_full_disks();
    }
    if scope == PlanScope::All {
        planner.even_out();
    }
    let moves = moves_between(before, &planner.layout);
    let mut moved = before.clone();
    for change in &moves {
        moved.apply_move(change);
    }
    let mut after = moved.clone();
    if scope == PlanScope::All {
        leaders::even_out_leaders(&mut after);
    }
    let first = |layout: &ClusterLayout, shard| layout.shards.get(shard).and_then(|nodes| nodes.first().copied());
    let leaders = after.shards.keys().filter(|shard| first(&moved, shard) != first(&after, shard));
    let leaders = leaders.filter_map(|shard| Some((*shard, first(&after, shard)?))).collect();
    let is_ineligible = |node: &&NodeId| !after.is_eligible(**node);
    let stuck =
        after.shards.iter().flat_map(|(shard, nodes)| nodes.iter().filter(is_ineligible).map(|node| (*shard, *node)));
    let stuck = stuck.collect();
    PlacementPlan { moves, reasons: planner.reasons, leaders, stuck, split: None, after }
}

impl ClusterLayout {
    /// Applies a move. The new replica takes the old one's position in the shard's list, and so inherits the role of
    /// preferred leader.
    fn apply_move(&mut self, change: &ReplicaMove) {
        let nodes = self.shards.entry(change.shard).or_default();
        match nodes.iter_mut().find(|node| Some(**node) == change.from) {
            Some(node) => *node = change.to,
            None => nodes.push(change.to),
        }
    }
}

/// A working copy of the layout, with running totals for each node.
struct Planner {
    layout: ClusterLayout,
    sizes: BTreeMap<ShardId, u64>,
    /// The space that each node has for shards, in bytes.
    disks: BTreeMap<NodeId, u64>,
    /// The total size of each node's replicas.
    bytes: BTreeMap<NodeId, u64>,
    /// Like `bytes`, but each replica counts as at least [`BYTES_MIN`].
    weights: BTreeMap<NodeId, u64>,
    replicas: BTreeMap<NodeId, usize>,
    reasons: BTreeMap<(ShardId, NodeId), &'static str>,
}

impl Planner {
    fn new(layout: &ClusterLayout) -> Self {
        let sizes: BTreeMap<_, _> =
            layout.shards.keys().map(|shard| (*shard, layout.observed.shard_bytes(*shard))).collect();
        Self {
            layout: layout.clone(),
            disks: layout.nodes.keys().filter_map(|node| Some((*node, layout.observed.disk_bytes(*node)?))).collect(),
            bytes: layout.bytes_by_node(),
            weights: layout.sum_by_node(usize::MAX, |shard| sizes[&shard].max(BYTES_MIN)),
            replicas: layout.replica_counts(),
            reasons: BTreeMap::new(),
            sizes,
        }
    }

    fn weight(&self, shard: ShardId) -> u64 {
        self.sizes[&shard].max(BYTES_MIN)
    }

    fn utilisation(&self, node: NodeId, extra_bytes: u64) -> u128 {
        self.layout.utilisation(node, self.weights[&node] + extra_bytes)
    }

    /// Breaks ties, so that a node shares its shards with many others. Otherwise a large cluster falls into groups of
    /// three nodes, between which no leadership can move.
    fn tie_breaker(&self, shard: ShardId, node: NodeId) -> u64 {
        if self.layout.nodes.len() < 2 * REPLICAS { 0 } else { xxh3_64_with_seed(&shard.0.to_be_bytes(), node.0) }
    }

    fn exceeds_disk_percent(&self, node: NodeId, extra_bytes: u64, percent: u64) -> bool {
        self.disks.get(&node).is_some_and(|disk| self.bytes[&node] + extra_bytes > disk.saturating_mul(percent) / 100)
    }

    /// Moves replicas off the nodes that may not keep any.
    fn evacuate_nodes(&mut self) {
        for shard in self.shards() {
            for node in self.layout.shards[&shard].clone() {
                if !self.layout.is_eligible(node)
                    && let Some(to) = self.best_target(shard, Some(node))
                {
                    self.record_move(shard, Some(node), to, "its node is leaving or lost");
                }
            }
        }
    }

    fn add_missing_replicas(&mut self) {
        let wanted = REPLICAS.min(self.layout.eligible_nodes().count());
        for shard in self.shards() {
            while self.layout.shards[&shard].len() < wanted {
                let Some(to) = self.best_target(shard, None) else { break };
                self.record_move(shard, None, to, "too few replicas");
            }
        }
    }

    /// Moves replicas that share a zone to zones without a replica of their shard, while there are such zones.
    fn spread_across_zones(&mut self) {
        for shard in self.shards() {
            while let Some((from, to)) = self.move_that_adds_zone(shard) {
                self.record_move(shard, Some(from), to, "two replicas share a zone");
            }
        }
    }

    /// Finds a move `(from, to)` that puts the shard into one more zone. The source is the fullest node that shares its
    /// zone with another replica.
    fn move_that_adds_zone(&self, shard: ShardId) -> Option<(NodeId, NodeId)> {
        let nodes = &self.layout.shards[&shard];
        let shares_zone = |node: &&NodeId| {
            let mut others = nodes.iter().filter(|other| other != node);
            others.any(|other| self.layout.zone(*other) == self.layout.zone(**node))
        };
        let from =
            *nodes.iter().filter(shares_zone).max_by_key(|node| (self.utilisation(**node, 0), Reverse(**node)))?;
        let to = self.best_target(shard, Some(from))?;
        let gains = self.zone_count_after(shard, from, to) > self.layout.zone_count(nodes);
        gains.then_some((from, to))
    }

    /// Moves replicas off almost full disks, the largest first.
    fn relieve_full_disks(&mut self) {
        let mut shards = self.shards();
        shards.sort_by_key(|shard| Reverse(self.sizes[shard]));
        for shard in shards {
            for from in self.layout.shards[&shard].clone() {
                if self.exceeds_disk_percent(from, 0, SHED_PERCENT)
                    && let Some(to) = self.best_target(shard, Some(from)).filter(|to| self.may_move(shard, from, *to))
                {
                    self.record_move(shard, Some(from), to, "its disk is almost full");
                }
            }
        }
    }

    /// Moves replicas from fuller to emptier nodes, as long as that improves the balance and no shard loses a zone.
    fn even_out(&mut self) {
        while let Some((shard, from, to)) = self.move_that_evens_out() {
            self.record_move(shard, Some(from), to, "evens out the data");
        }
    }

    fn move_that_evens_out(&self) -> Option<(ShardId, NodeId, NodeId)> {
        let mut fullest: Vec<_> = self.layout.eligible_nodes().collect();
        let mut emptiest = fullest.clone();
        fullest.sort_by_key(|node| Reverse((self.utilisation(*node, 0), *node)));
        emptiest.sort_by_key(|node| (self.utilisation(*node, BYTES_MIN), *node));
        fullest.into_iter().find_map(|from| {
            let source_shards = self.layout.shards.iter().filter(|(_, nodes)| nodes.contains(&from));
            let mut source_shards: Vec<_> = source_shards.map(|(shard, _)| *shard).collect();
            source_shards.retain(|shard| !self.layout.splits.contains_key(shard));
            source_shards.sort_by_key(|shard| self.tie_breaker(*shard, from));
            emptiest.iter().take_while(|to| self.is_worthwhile(BYTES_MIN, from, **to)).find_map(|to| {
                let shard = source_shards.iter().find(|shard| {
                    self.is_worthwhile(self.weight(**shard), from, *to) && self.may_move(**shard, from, *to)
                })?;
                Some((*shard, from, *to))
            })
        })
    }

    /// Returns whether a move improves the balance by enough that it will not be reversed, as sizes fluctuate with
    /// compactions. The target must stay below the source by a tenth of the source's data, and by half of the shard's.
    /// Both margins count only the bytes above [`BYTES_MIN`] per replica.
    fn is_worthwhile(&self, weight: u64, from: NodeId, to: NodeId) -> bool {
        let measured = self.weights[&from] - self.replicas[&from] as u64 * BYTES_MIN;
        let margin = (measured / 10).max((weight - BYTES_MIN) / 2);
        self.utilisation(to, weight) < self.layout.utilisation(from, self.weights[&from] - margin)
    }

    /// Returns whether a move that is not a repair is allowed.
    fn may_move(&self, shard: ShardId, from: NodeId, to: NodeId) -> bool {
        let nodes = &self.layout.shards[&shard];
        !nodes.contains(&to)
            && !self.exceeds_disk_percent(to, self.sizes[&shard], TARGET_PERCENT_MAX)
            && self.zone_count_after(shard, from, to) >= self.layout.zone_count(nodes)
            && self.layout.observed.may_receive(to, shard).is_ok()
    }

    /// Chooses the node for a new replica, which replaces the one on `replaced`, if given. Prefers a zone without a
    /// replica, then a disk with room, then a node that is not in maintenance, then the emptiest node.
    fn best_target(&self, shard: ShardId, replaced: Option<NodeId>) -> Option<NodeId> {
        let nodes = &self.layout.shards[&shard];
        let others: BTreeSet<&str> =
            nodes.iter().filter(|node| Some(**node) != replaced).filter_map(|node| self.layout.zone(*node)).collect();
        let has_room = |node: NodeId| {
            !self.exceeds_disk_percent(node, self.sizes[&shard], SHED_PERCENT)
                && self.layout.observed.may_receive(node, shard).is_ok()
        };
        let free = self.layout.eligible_nodes().filter(|node| !nodes.contains(node) && has_room(*node));
        free.min_by_key(|node| {
            let shares_zone = self.layout.zone(*node).is_some_and(|zone| others.contains(zone));
            (
                shares_zone,
                self.exceeds_disk_percent(*node, self.sizes[&shard], TARGET_PERCENT_MAX),
                self.layout.observed.in_maintenance.contains(node),
                self.utilisation(*node, self.weight(shard)),
                self.tie_breaker(shard, *node),
                *node,
            )
        })
    }

    fn zone_count_after(&self, shard: ShardId, from: NodeId, to: NodeId) -> usize {
        let nodes = &self.layout.shards[&shard];
        let after: Vec<NodeId> = nodes.iter().map(|node| if *node == from { to } else { *node }).collect();
        self.layout.zone_count(&after)
    }

    fn record_move(&mut self, shard: ShardId, from: Option<NodeId>, to: NodeId, reason: &'static str) {
        self.layout.apply_move(&ReplicaMove { shard, from, to });
        self.layout.observed.reserve(to, shard);
        // A replica that moves again during planning keeps its first reason.
        let reason = from.and_then(|from| self.reasons.remove(&(shard, from))).unwrap_or(reason);
        self.reasons.insert((shard, to), reason);
        let weight = self.weight(shard);
        shift(&mut self.weights, from, to, weight);
        shift(&mut self.bytes, from, to, self.sizes[&shard]);
        shift(&mut self.replicas, from, to, 1);
    }

    /// Returns the shards whose replicas can move. Those of a shard that may be sealed move later, as its children's.
    fn shards(&self) -> Vec<ShardId> {
        let can_move = |shard: &ShardId| self.layout.splits.get(shard).is_none_or(|split| split.may_be_cancelled());
        self.layout.shards.keys().copied().filter(can_move).collect()
    }
}

/// Moves `amount` from one node's total to another's.
fn shift<T: Copy + Default + AddAssign + SubAssign>(
    sums: &mut BTreeMap<NodeId, T>,
    from: Option<NodeId>,
    to: NodeId,
    amount: T,
) {
    if let Some(sum) = from.and_then(|from| sums.get_mut(&from)) {
        *sum -= amount;
    }
    *sums.entry(to).or_default() += amount;
}

/// Returns the difference between two layouts, so a replica that moved several times during planning gets a single
/// move.
fn moves_between(before: &ClusterLayout, after: &ClusterLayout) -> Vec<ReplicaMove> {
    let mut moves = Vec::new();
    for (shard, nodes) in &after.shards {
        let old = before.shards.get(shard).map_or_default(Vec::as_slice);
        let mut gone = old.iter().copied().filter(|node| !nodes.contains(node));
        let new = nodes.iter().copied().filter(|node| !old.contains(node));
        moves.extend(new.map(|to| ReplicaMove { shard: *shard, from: gone.next(), to }));
    }
    moves
}

#[cfg(test)]
pub(crate) mod tests;
