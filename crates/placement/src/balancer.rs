//! Decides when the cluster rebalances automatically: to move replicas off lost nodes, or to even out replicas and
//! leaders.
//!
//! The balancer acts only on a problem that has persisted for a configured delay, its *patience*, because a node may
//! just be restarting or under maintenance. Urgent moves then start whatever else is happening, and the others only in
//! a stable cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::ids::NodeId;
use jiff::Timestamp;

use crate::layout::ClusterLayout;
use crate::plan::{PlanScope, has_skewed_load, plan, plan_within};

/// A node that is silent for this long may be failing, so the balancer does not even out the cluster meanwhile.
pub const SILENCE_MAX: Duration = Duration::from_secs(5);

/// After the balancer has acted in a cluster under load, a plan that only moves leadership waits for this long.
const LOAD_COOLDOWN: Duration = Duration::from_mins(30);

/// The settings of the balancer, and the limits that apply to all replica moves, including manual ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BalancerSettings {
    /// While this pause lasts, the balancer starts no moves.
    pub paused: Option<BalancerPause>,
    /// How long a node must be silent, or the cluster uneven, before the balancer acts.
    pub patience_ms: u32,
    /// The most shards whose replicas move concurrently.
    pub moves_at_once: u32,
    /// The most concurrent moves to or from one node.
    pub moves_per_node: u32,
    /// The bandwidth limit of each snapshot transfer. If `None`, each node uses its own configuration.
    pub snapshot_mib_per_second: Option<u32>,
}

impl Default for BalancerSettings {
    fn default() -> Self {
        Self { paused: None, patience_ms: 300_000, moves_at_once: 4, moves_per_node: 2, snapshot_mib_per_second: None }
    }
}

impl BalancerSettings {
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
}

/// The timers that the balancer keeps between evaluations.
#[derive(Debug, Default)]
pub struct BalancerState {
    /// The layout version that was found to be uneven, and when that was first seen.
    uneven_since: Option<(u64, Duration)>,
    /// Since when urgent moves have been necessary.
    urgent_since: Option<Duration>,
    cooldown_until: Duration,
}

/// The plan that the balancer wants to start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BalancerAction {
    /// The nodes whose replicas must be recreated elsewhere.
    pub lost: BTreeSet<NodeId>,
    /// Which changes may start.
    pub scope: PlanScope,
}

impl BalancerState {
    /// Decides whether to rebalance. `now` is measured from any fixed instant.
    pub fn evaluate(&mut self, now: Duration, patience: Duration, view: ClusterView<'_>) -> Option<BalancerAction> {
        let ClusterView { layout, version, mut silence, has_running_moves } = view;
        // Neither kind of node that may not lead counts as lost: one in maintenance keeps its replicas, and a
        // decommissioned one has already given them up.
        let in_maintenance = layout.nodes.values().any(|spec| spec.takes_replicas && !spec.may_lead);
        silence.retain(|node, _| layout.nodes.get(node).is_some_and(|spec| spec.may_lead));
        // A node that is gone and has no replicas left is no reason to act or to wait.
        let replicas = layout.replica_counts();
        silence.retain(|node, silence| *silence < patience || replicas[node] > 0);
        let lost: BTreeSet<NodeId> =
            silence.iter().filter(|(_, silence)| **silence >= patience).map(|(node, _)| *node).collect();
        let is_stable = !has_running_moves && !in_maintenance && silence.values().all(|silence| *silence < SILENCE_MAX);

        let urgent = plan_within(&layout.without(&lost), PlanScope::Urgent).moves;
        self.urgent_since = (!urgent.is_empty()).then(|| self.urgent_since.unwrap_or(now));
        let is_urgent = urgent.iter().any(|change| change.from.is_some_and(|from| lost.contains(&from)))
            || self.urgent_since.is_some_and(|since| now.saturating_sub(since) >= patience);
        if !is_stable {
            self.uneven_since = None;
            return is_urgent.then_some(BalancerAction { lost, scope: PlanScope::Urgent });
        }
        let acts = is_urgent || self.should_even_out(now, patience, layout, version);
        acts.then_some(BalancerAction { lost, scope: PlanScope::All })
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
mod tests {
    use baton_model::ids::ShardId;

    use super::*;
    use crate::layout::NodeSpec;
    use crate::observed::{NodeStatus, RaftGroup, ReplicaStatus};
    use crate::split::SplitState;

    const PATIENCE: Duration = Duration::from_mins(5);

    /// Returns two shards on nodes 1 to 3, and an empty node 4.
    fn layout() -> ClusterLayout {
        let spec = || NodeSpec { zone: String::new(), capacity: 1, takes_replicas: true, may_lead: true };
        let nodes = (1..=4).map(|node| (NodeId(node), spec())).collect();
        let shards = (0..2).map(|shard| (ShardId(shard), [1, 2, 3].map(NodeId).to_vec())).collect();
        ClusterLayout { nodes, shards, ..ClusterLayout::default() }
    }

    /// Evaluates once a minute until the patience ends, checks that the balancer does not act earlier, and returns the
    /// last result. `version` maps the minute to the layout version. `silent_node` never responds; 0 means that all
    /// nodes do.
    fn evaluate_until_patience_ends(
        layout: &ClusterLayout,
        version: impl Fn(u64) -> u64,
        silent_node: u64,
        has_running_moves: bool,
    ) -> Option<BalancerAction> {
        let mut state = BalancerState::default();
        let evaluate = |minute| {
            let now = Duration::from_mins(minute);
            let silence =
                (1..=4).map(|node| (NodeId(node), if node == silent_node { now } else { Duration::ZERO })).collect();
            state.evaluate(now, PATIENCE, ClusterView { layout, version: version(minute), silence, has_running_moves })
        };
        let mut results: Vec<_> = (0..=5).map(evaluate).collect();
        let last = results.pop().flatten();
        assert!(results.iter().all(Option::is_none), "the balancer acted too soon: {results:?}");
        last
    }

    #[test]
    fn a_node_that_stays_silent_is_lost() {
        assert_eq!(
            evaluate_until_patience_ends(&layout(), |_| 1, 2, false),
            Some(BalancerAction { lost: [NodeId(2)].into(), scope: PlanScope::Urgent })
        );
        assert_eq!(
            evaluate_until_patience_ends(&layout(), |_| 1, 2, true),
            Some(BalancerAction { lost: [NodeId(2)].into(), scope: PlanScope::Urgent }),
            "running moves do not delay a repair"
        );
        let mut in_maintenance = layout();
        in_maintenance.nodes.get_mut(&NodeId(2)).unwrap().may_lead = false;
        assert_eq!(
            evaluate_until_patience_ends(&in_maintenance, |_| 1, 2, false),
            None,
            "a node in maintenance is expected to return"
        );
        let mut full = layout();
        full.nodes.remove(&NodeId(4));
        assert_eq!(evaluate_until_patience_ends(&full, |_| 1, 2, false), None, "no other node can take the replicas");
    }

    #[test]
    fn a_full_disk_is_relieved_in_an_unstable_cluster() {
        let mut layout = layout();
        layout.nodes.get_mut(&NodeId(2)).unwrap().may_lead = false;
        let replicas =
            [(RaftGroup::Shard(ShardId(0)), ReplicaStatus { bytes: 100, ..ReplicaStatus::default() })].into();
        layout.observed.statuses.insert(NodeId(3), NodeStatus { replicas, ..NodeStatus::default() });
        let action = evaluate_until_patience_ends(&layout, |minute| minute, 0, true);
        assert_eq!(action, Some(BalancerAction { lost: BTreeSet::new(), scope: PlanScope::Urgent }));
    }

    #[test]
    fn a_lost_node_without_replicas_makes_nothing_urgent() {
        let mut layout = layout();
        layout.nodes.insert(NodeId(5), layout.nodes[&NodeId(4)].clone());
        assert_eq!(evaluate_until_patience_ends(&layout, |_| 1, 4, true), None);
    }

    #[test]
    fn only_a_repair_ends_a_split_and_none_waits_for_a_sealing_one() {
        let splits = [(ShardId(0), SplitState::Sealing), (ShardId(1), SplitState::Copying)].into();
        let layout = ClusterLayout { splits, ..layout() };
        assert_eq!(plan(&layout).moves, []);
        let repairs = plan(&layout.without(&[NodeId(2)].into())).moves;
        assert_eq!(repairs.iter().map(|change| change.shard).collect::<Vec<_>>(), [ShardId(1)]);
    }

    #[test]
    fn replicas_that_stay_uneven_are_evened_out() {
        assert_eq!(
            evaluate_until_patience_ends(&layout(), |_| 1, 0, false),
            Some(BalancerAction { lost: BTreeSet::new(), scope: PlanScope::All })
        );
        assert_eq!(
            evaluate_until_patience_ends(&layout(), |minute| minute / 3, 0, false),
            None,
            "the layout keeps changing"
        );
        assert_eq!(evaluate_until_patience_ends(&layout(), |_| 1, 0, true), None, "moves are running");
        assert_eq!(
            evaluate_until_patience_ends(&layout(), |_| 1, 4, false),
            None,
            "nothing goes to a node that is silent"
        );
    }
}
