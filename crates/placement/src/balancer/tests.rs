//! Tests when the balancer repairs, splits and evens out, with simulated time.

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
        let view = ClusterView { layout, version: version(minute), silence, has_running_moves, split: None };
        state.evaluate(now, PATIENCE, view)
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
        Some(BalancerAction::Move { lost: [NodeId(2)].into(), scope: PlanScope::Urgent })
    );
    assert_eq!(
        evaluate_until_patience_ends(&layout(), |_| 1, 2, true),
        Some(BalancerAction::Move { lost: [NodeId(2)].into(), scope: PlanScope::Urgent }),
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
    let replicas = [(RaftGroup::Shard(ShardId(0)), ReplicaStatus { bytes: 100, ..ReplicaStatus::default() })].into();
    layout.observed.statuses.insert(NodeId(3), NodeStatus { replicas, ..NodeStatus::default() });
    let action = evaluate_until_patience_ends(&layout, |minute| minute, 0, true);
    assert_eq!(action, Some(BalancerAction::Move { lost: BTreeSet::new(), scope: PlanScope::Urgent }));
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
        Some(BalancerAction::Move { lost: BTreeSet::new(), scope: PlanScope::All })
    );
    assert_eq!(
        evaluate_until_patience_ends(&layout(), |minute| minute / 3, 0, false),
        None,
        "the layout keeps changing"
    );
    assert_eq!(evaluate_until_patience_ends(&layout(), |_| 1, 0, true), None, "moves are running");
    assert_eq!(evaluate_until_patience_ends(&layout(), |_| 1, 4, false), None, "nothing goes to a node that is silent");
}

/// Each character is a minute. A digit is the shard that should be split, and those before it have been. With `.` none
/// should, with `-` a split runs, with `!` a node is silent, and with `u` a replica is missing. `S` starts a split.
#[test]
fn a_split_waits_for_the_delay_and_further_ones_follow_at_once() {
    for (minutes, expected, why) in [
        ("000000-1", ".....S.S", "the second split follows the first"),
        ("000000-000000", ".....S......S", "a split that has failed waits again"),
        ("000.000000", ".........S", "the need must last"),
        ("00000!0", "......S", "the cluster must be stable"),
        ("00000u0", "......S", "a repair goes first"),
    ] {
        let mut state = BalancerState::default();
        let evaluate = |(minute, moment)| {
            let mut layout = layout();
            let mut silence = BTreeMap::new();
            match moment {
                '1' => drop(layout.shards.remove(&ShardId(0))),
                '!' => drop(silence.insert(NodeId(4), SILENCE_MAX)),
                'u' => layout.shards.get_mut(&ShardId(1)).unwrap().truncate(2),
                _ => {}
            }
            let split = layout.shards.keys().copied().next().filter(|_| !".-".contains(moment));
            let has_running_moves = moment == '-';
            let view = ClusterView { layout: &layout, version: minute, silence, has_running_moves, split };
            let action = state.evaluate(Duration::from_mins(minute), PATIENCE, view);
            if action == Some(BalancerAction::Split) { 'S' } else { '.' }
        };
        assert_eq!((0..).zip(minutes.chars()).map(evaluate).collect::<String>(), expected, "{why}");
    }
}
