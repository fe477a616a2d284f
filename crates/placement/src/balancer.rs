//! Decides when the cluster rebalances automatically: to move replicas off lost nodes, to split a shard, or to even out
//! replicas and leaders.
//!
//! The balancer acts only on a problem that has persisted for a configured delay, its *patience*, because a node may
//! just be restarting or under maintenance. Urgent moves then start whatever else is happening, and the others only in
//! a stable cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::ids::{NodeId, ShardId};
use jiff::Timestamp;

use crate::layout::ClusterLayout;
use crate::loss::{SILENCE_MAX, lost_nodes};
use crate::plan::{PlanScope, has_skewed_load, plan, plan_within};

/// A lost node has a day to return, before it is removed and must join with an empty disk.
const REMOVAL_GRACE_MS: u32 = 24 * 3_600_000;

/// A larger shard takes too long to repair.
const SPLIT_ABOVE_MIB: u32 = 25 << 10;

/// After the balancer has acted in a cluster under load, a plan that only moves leadership waits for this long.
const LOAD_COOLDOWN: Duration = Duration::from_mins(30);

/// The settings of the balancer, and the limits that apply to all replica moves, including manual ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BalancerSettings {
    /// While this pause lasts, the balancer starts no moves.
    pub paused: Option<BalancerPause>,
    /// How long a node must be silent, or the cluster uneven, before the balancer acts.
    pub patience_ms: u32,
    /// The most shards whose replicas move concurrently, not counting repairs.
    pub moves_at_once: u32,
    /// The most replicas that one node sends or receives concurrently.
    pub moves_per_node: u32,
    /// The bandwidth limit of each snapshot transfer. If `None`, each node uses its own configuration.
    pub snapshot_mib_per_second: Option<u32>,
    /// The operator's choice for [`Self::removal_grace_ms`].
    pub removal_grace_ms: Option<u32>,
    /// The operator's choice for [`Self::split_above_mib`].
    pub split_above_mib: Option<u32>,
}

impl Default for BalancerSettings {
    fn default() -> Self {
        Self {
            paused: None,
            patience_ms: 300_000,
            moves_at_once: 4,
            moves_per_node: 2,
            snapshot_mib_per_second: None,
            removal_grace_ms: None,
            split_above_mib: None,
        }
    }
}

impl BalancerSettings {
    /// How long a problem must last before the balancer acts.
    pub fn patience(&self) -> Duration {
        Duration::from_millis(self.patience_ms.into())
    }

    /// How long a lost node must have been silent before it is removed.
    pub fn removal_grace_ms(&self) -> u32 {
        self.removal_grace_ms.unwrap_or(REMOVAL_GRACE_MS)
    }

    /// The size above which a shard is split.
    pub fn split_above_mib(&self) -> u32 {
        self.split_above_mib.unwrap_or(SPLIT_ABOVE_MIB)
    }

    /// Returns the pause if it is still in effect at `now`.
    pub fn paused_at(&self, now: Timestamp) -> Option<&BalancerPause> {
        self.paused.as_ref().filter(|pause| pause.until > now)
    }
}

/// An operator's request to suspend automatic balancing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BalancerPause {
    /// The name of the operator.
    pub by: String,
    /// The reason that the operator gave.
    pub reason: String,
    /// When the pause expires.
    pub until: Timestamp,
}

/// The cluster as the balancer sees it.
#[derive(Debug)]
pub struct ClusterView<'a> {
    /// The placement of replicas as it will be once all running moves have finished.
    pub layout: &'a ClusterLayout,
    /// The version of `layout`, which increases with each change.
    pub version: u64,
    /// The time since each node last responded.
    pub silence: BTreeMap<NodeId, Duration>,
    /// Whether any replica is being moved, or any split is unfinished.
    pub has_running_moves: bool,
    /// The shard that should be [split next](crate::split::next_split), if any.
    pub split: Option<ShardId>,
}

/// The timers that the balancer keeps between evaluations.
#[derive(Debug, Default)]
pub struct BalancerState {
    /// The layout version that was found to be uneven, and when that was first seen.
    uneven_since: Option<(u64, Duration)>,
    /// Since when urgent moves have been necessary.
    urgent_since: Option<Duration>,
    /// Since when every stable view has called for a split. One split can therefore follow another at once.
    split_since: Option<Duration>,
    /// The shard whose split was started last. If it still exists afterwards, its split has failed or was cancelled.
    last_split: Option<ShardId>,
    cooldown_until: Duration,
}

/// What the balancer wants to start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BalancerAction {
    /// The moves of a plan.
    Move {
        /// The nodes whose replicas must be recreated elsewhere.
        lost: BTreeSet<NodeId>,
        /// Which changes may start.
        scope: PlanScope,
    },
    /// The split of the view.
    Split,
}

impl BalancerState {
    /// Decides whether to rebalance. `now` is measured from any fixed instant.
    pub fn evaluate(&mut self, now: Duration, patience: Duration, view: ClusterView<'_>) -> Option<BalancerAction> {
        let ClusterView { layout, version, silence, has_running_moves, split } = view;
        // A lost node that has no replicas left is no reason to act or to wait.
        let replicas = layout.replica_counts();
        let (gone, lost): (BTreeSet<_>, BTreeSet<_>) =
            lost_nodes(layout, &silence, patience).into_iter().partition(|node| replicas[node] == 0);
        let is_working = |node: NodeId| {
            layout.nodes[&node].may_lead && silence.get(&node).is_none_or(|silence| *silence < SILENCE_MAX)
        };
        let is_stable =
            !has_running_moves && layout.eligible_nodes().all(|node| gone.contains(&node) || is_working(node));

        let urgent = plan_within(&layout.without(&lost), PlanScope::Urgent).moves;
        self.urgent_since = (!urgent.is_empty()).then(|| self.urgent_since.unwrap_or(now));
        let is_urgent = urgent.iter().any(|change| change.from.is_some_and(|from| lost.contains(&from)))
            || self.urgent_since.is_some_and(|since| now.saturating_sub(since) >= patience);
        if !is_stable {
            self.uneven_since = None;
            return is_urgent.then_some(BalancerAction::Move { lost, scope: PlanScope::Urgent });
        }
        if urgent.is_empty() && self.should_split(now, patience, layout, split) {
            return Some(BalancerAction::Split);
        }
        let acts = is_urgent || self.should_even_out(now, patience, layout, version);
        acts.then_some(BalancerAction::Move { lost, scope: PlanScope::All })
    }

    fn should_split(
        &mut self,
        now: Duration,
        patience: Duration,
        layout: &ClusterLayout,
        split: Option<ShardId>,
    ) -> bool {
        let has_failed = self.last_split.take().is_some_and(|shard| layout.shards.contains_key(&shard));
        let since = self.split_since.filter(|_| !has_failed).unwrap_or(now);
        self.split_since = split.map(|_| since);
        self.last_split = split.filter(|_| now.saturating_sub(since) >= patience);
        self.last_split.is_some()
    }

    fn should_even_out(&mut self, now: Duration, patience: Duration, layout: &ClusterLayout, version: u64) -> bool {
        let since = self.uneven_since.filter(|(before, _)| *before == version).unwrap_or((version, now));
        let plan = plan(layout);
        self.uneven_since = (!plan.is_empty()).then_some(since);
        let in_cooldown = plan.moves.is_empty() && now < self.cooldown_until && has_skewed_load(layout);
        if plan.is_empty() || in_cooldown || now.saturating_sub(since.1) < patience {
            return false;
        }
        if has_skewed_load(layout) {
            self.cooldown_until = now + LOAD_COOLDOWN;
        }
        true
    }
}

#[cfg(test)]
mod tests;
