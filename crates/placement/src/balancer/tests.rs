//! Tests when the balancer repairs, splits and evens out, with simulated time.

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
