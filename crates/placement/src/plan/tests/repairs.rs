//! Simulates the repair of a lost node with the default settings, in clusters of three zones that have ten shards of
//! 25 GiB for each node. The balancer, the planner and the schedule are the real ones, and time is simulated.

use super::*;
use crate::balancer::{BalancerAction, BalancerState, ClusterView};
use crate::operation::{MoveOperation, MoveState};
use crate::schedule::due_operations;
use crate::schedule::tests::operation;

const SHARDS_PER_NODE: usize = 10;
const SHARD_BYTES: u64 = 25 << 30;

/// Enough for one node to take over all the replicas of the only other node in its zone.
const DISK_BYTES: u64 = 2 << 40;

/// How long one copy takes at 64 MiB/s, the default of `raft.snapshot_mib_per_second`.
const COPY_TIME: Duration = Duration::from_secs((SHARD_BYTES >> 20) / 64);

fn balanced_cluster(nodes: usize) -> ClusterLayout {
    let zones: Vec<_> = ["a", "b", "c"].into_iter().cycle().take(nodes).collect();
    plan(&cluster(&zones, &vec![&[][..]; SHARDS_PER_NODE * nodes])).after
}

/// Returns the cluster as it reports itself after a node has stopped, and its shards have elected other leaders.
fn after_failure(mut layout: ClusterLayout, failed: NodeId) -> ClusterLayout {
    for (shard, successor) in replacement_leaders(&layout, failed, &BTreeSet::new()) {
        layout.shards.get_mut(&shard).unwrap().sort_by_key(|node| Some(*node) != successor);
    }
    let sizes = vec![SHARD_BYTES; layout.shards.len()];
    with_unreachable(with_reports(layout, &sizes, DISK_BYTES), failed.0)
}

/// Returns the plan that the balancer starts once the node has been silent for its delay.
fn repair_plan(layout: &ClusterLayout, failed: NodeId) -> PlacementPlan {
    let patience = BalancerSettings::default().patience();
    let silence = [(failed, patience)].into();
    let view = ClusterView { layout, version: 0, silence, has_running_moves: false, split: None };
    let action = BalancerState::default().evaluate(patience, patience, view);
    let Some(BalancerAction::Move { lost, scope }) = action else { panic!("{action:?}") };
    plan_within(&layout.without(&lost), scope)
}

/// Carries out the moves, and returns how long that takes. All copies are equally long, so they run in rounds.
fn run_moves(layout: &ClusterLayout, moves: &[ReplicaMove]) -> Duration {
    let limits = BalancerSettings::default();
    let mut operations: Vec<MoveOperation> = (1..).zip(moves).map(|(id, change)| operation(id, *change)).collect();
    let mut elapsed = Duration::ZERO;
    while operations.iter().any(|operation| !operation.state.is_finished()) {
        let due = due_operations(&operations, &limits, &layout.observed, |_| false);
        let mut copies = BTreeMap::<NodeId, u32>::new();
        for node in due.iter().flat_map(|operation| [layout.shards[&operation.shard][0], operation.to.node]) {
            *copies.entry(node).or_default() += 1;
        }
        assert!(copies.values().max().is_some_and(|most| *most <= limits.moves_per_node), "{copies:?}");
        let done: BTreeSet<_> = due.iter().map(|operation| operation.id).collect();
        for operation in operations.iter_mut().filter(|operation| done.contains(&operation.id)) {
            operation.state = MoveState::Done;
        }
        elapsed += COPY_TIME;
    }
    elapsed
}

#[test]
fn a_larger_cluster_repairs_a_lost_node_sooner() {
    let durations = [6, 12, 30, 100].map(|nodes| {
        let balanced = balanced_cluster(nodes);
        // One node of each zone, because the zones of a cluster need not be equally large.
        let durations = [1, 2, 3].map(NodeId).map(|failed| {
            let layout = after_failure(balanced.clone(), failed);
            let plan = repair_plan(&layout, failed);
            assert_eq!(plan.moves.len(), layout.replica_counts()[&failed], "only the lost replicas move");
            assert!(plan.stuck.is_empty() && plan.after.fewest_zones() == 3, "{nodes} nodes");
            run_moves(&layout, &plan.moves)
        });
        let longest = durations.into_iter().max().unwrap();
        let minutes = longest.as_secs().div_ceil(60);
        println!("{nodes} nodes, {} shards: a lost node is repaired in {minutes} minutes", balanced.shards.len());
        longest
    });
    assert!(durations.is_sorted_by(|smaller, larger| smaller > larger), "{durations:?}");
}
