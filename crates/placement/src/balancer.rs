//! Decides when the cluster rebalances automatically: to move replicas off lost nodes, or to even out replicas and
//! leaders.
//!
//! The balancer acts only on a problem that has persisted for a configured delay, its *patience*, because a node may
//! just be restarting or under maintenance.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::ids::NodeId;
use jiff::Timestamp;

use crate::layout::ClusterLayout;
use crate::plan::{is_busy, plan};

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
    /// Whether any replica is being moved.
    pub has_running_moves: bool,
}

/// The timers that the balancer keeps between evaluations.
#[derive(Debug, Default)]
pub struct BalancerState {
    /// The layout version that was found to be uneven, and when that was first seen.
    uneven_since: Option<(u64, Duration)>,
    cooldown_until: Duration,
}

impl BalancerState {
    /// Decides whether to rebalance. `now` is measured from any fixed instant.
    ///
    /// Returns `None` to do nothing, or the lost nodes that the new plan must exclude. The set is empty if the plan
    /// only evens out the cluster.
    pub fn evaluate(&mut self, now: Duration, patience: Duration, view: ClusterView<'_>) -> Option<BTreeSet<NodeId>> {
        let ClusterView { layout, version, mut silence, has_running_moves } = view;
        // Neither kind of node that may not lead counts as lost: one in maintenance keeps its replicas, and a
        // decommissioned one has already given them up.
        let in_maintenance = layout.nodes.values().any(|spec| spec.takes_replicas && !spec.may_lead);
        silence.retain(|node, _| layout.nodes.get(node).is_some_and(|spec| spec.may_lead));
        let lost: BTreeSet<NodeId> =
            silence.iter().filter(|(_, silence)| **silence >= patience).map(|(node, _)| *node).collect();
        let moves = |layout: &ClusterLayout| !plan(layout).moves.is_empty();
        if !lost.is_empty() && moves(&layout.without(&lost)) {
            return Some(lost);
        }
        let is_stable = !has_running_moves && !in_maintenance && silence.values().all(|silence| *silence < SILENCE_MAX);
        let since = self.uneven_since.filter(|(before, _)| *before == version).unwrap_or((version, now));
        let plan = is_stable.then(|| plan(layout)).filter(|plan| !plan.is_empty());
        self.uneven_since = plan.as_ref().map(|_| since);
        let in_cooldown = plan?.moves.is_empty() && now < self.cooldown_until && is_busy(layout);
        if in_cooldown || now.saturating_sub(since.1) < patience {
            return None;
        }
        if is_busy(layout) {
            self.cooldown_until = now + LOAD_COOLDOWN;
        }
        Some(BTreeSet::new())
    }
}

#[cfg(test)]
mod tests {
    use baton_model::ids::ShardId;

    use super::*;
    use crate::layout::NodeSpec;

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
    ) -> Option<BTreeSet<NodeId>> {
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
        assert_eq!(evaluate_until_patience_ends(&layout(), |_| 1, 2, false), Some([NodeId(2)].into()));
        assert_eq!(
            evaluate_until_patience_ends(&layout(), |_| 1, 2, true),
            Some([NodeId(2)].into()),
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
    fn replicas_that_stay_uneven_are_evened_out() {
        assert_eq!(evaluate_until_patience_ends(&layout(), |_| 1, 0, false), Some(BTreeSet::new()));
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
