//! Tests that a repeated request starts nothing, and returns the operations of the first one, even after their end.

use baton_model::slots::SlotTable;
use baton_placement::split::PlannedSplit;

use super::super::splitting::SplitTarget;
use super::*;

/// Makes a request, and returns the ids of its operations.
type Request = fn(&mut TopologyUpdate) -> Vec<u64>;

fn split(update: &mut TopologyUpdate, target: SplitTarget) -> Vec<u64> {
    update.request_splits(target, "ada").unwrap().iter().map(|split| split.id.0).collect()
}

/// Does what the controller would: it finishes all operations, and removes the decommissioned nodes.
fn finish_all(update: &mut TopologyUpdate) {
    for begun in update.topology.operations.clone().into_values() {
        assert!(update.commit_move(&begun));
        assert!(update.set_operation_state(&update.topology.operations[&begun.id].clone(), MoveState::Done));
    }
    for id in update.topology.splits.clone().into_keys() {
        for state in [SplitState::Copying, SplitState::Sealing, SplitState::Done] {
            update.advance_split(&update.topology.splits[&id].clone(), state).unwrap();
        }
    }
    for node in update.topology.restrictions.clone().into_keys() {
        update.remove_node(node).unwrap();
    }
}

#[test]
fn a_repeated_request_returns_its_operations() {
    let apply_plan = |update: &mut TopologyUpdate| {
        let plan = PlacementPlan { split: Some(PlannedSplit { shard: ShardId(1), reason: "" }), ..shown_plan() };
        let started = update.apply_plan(cluster().topology.plan_version(&plan), &plan, "ada").unwrap();
        (started.start.0..started.end.0).collect()
    };
    let requests: [(&str, Request, &[u64]); _] = [
        ("decommission", |update| decommission(update, &[2]).unwrap().iter().map(|it| it.id.0).collect(), &[1, 2]),
        ("move", |update| vec![update.begin_move(&move_request(1, 4)).unwrap().id.0], &[1]),
        ("apply-plan", apply_plan, &[1, 2]),
        ("split a shard", |update| split(update, SplitTarget::Shard(SHARD)), &[1]),
        ("split to a count", |update| split(update, SplitTarget::Count(4)), &[1, 2]),
    ];
    for (name, request, expected) in requests {
        let mut update = cluster();
        update.topology.slots = SlotTable::initial(2);
        update.topology.cluster.as_mut().unwrap().format = DataFormat::UNATTENDED.0;
        assert_eq!(request(&mut update), expected, "{name}");
        for has_ended in [false, true] {
            update.at += SignedDuration::from_secs(1);
            if has_ended {
                finish_all(&mut update);
            }
            update.take_rows();
            assert_eq!(request(&mut update), expected, "{name}, ended: {has_ended}");
            assert!(update.take_rows().is_empty(), "{name}, ended: {has_ended}");
        }
    }
}

#[test]
fn a_repeated_cancellation_returns_the_operation() {
    let mut update = cluster();
    update.topology.slots = SlotTable::initial(2);
    let id = update.begin_move(&move_request(1, 4)).unwrap().id;
    let cancelling = update.cancel(id).unwrap();
    assert_eq!(update.cancel(id).unwrap(), cancelling);
    assert!(update.abandon_operation(&cancelling, MoveState::Cancelled));
    assert_eq!(update.cancel(id).unwrap().state, MoveState::Cancelled);

    let id = OperationId(split(&mut update, SplitTarget::Shard(SHARD))[0]);
    for _ in 0..2 {
        assert_eq!(update.cancel_split(id).unwrap().unwrap().state, SplitState::Cancelled);
    }
    assert_eq!(update.cancel(OperationId(9)), Err(ClusterError::NotFound { kind: "operation", id: 9 }));
}

#[test]
fn a_repeated_recommission_leaves_later_moves_alone() {
    let mut update = cluster();
    let operation = update.begin_move(&move_request(1, 4)).unwrap();
    update.recommission(NodeId(1), "ben").unwrap();
    assert!(!update.topology.operations[&operation.id].cancelled);
}

#[test]
fn a_repeat_after_a_failure_does_not_deny_what_is_in_effect() {
    let mut update = cluster();
    update.pin(SHARD, Some(NodeId(3))).unwrap();
    update.begin_maintenance(NodeId(2), "ada", "").unwrap();
    update.observed.unreachable = [NodeId(3)].into();
    update.pin(SHARD, Some(NodeId(3))).unwrap();
    assert_not_yet(update.begin_maintenance(NodeId(2), "ada", ""), "node 2 is already in maintenance, but ");
}
