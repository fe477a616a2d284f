//! Tests how shard splits interact with disk space, replica moves and pinned leaders, on an in-memory topology. A split
//! copies a shard into two children, and then seals it against writes.

use baton_model::slots::SlotTable;
use baton_placement::observed::{NodeStatus, ReplicaStatus};

use super::super::splitting::SplitTarget;
use super::*;

/// Starts an update of a four-node cluster whose data format supports splits. Shard 0 (`SHARD`) is on nodes 1 to 3, and
/// shard 1 on nodes 2 to 4.
fn splittable_cluster() -> TopologyUpdate {
    let mut update = cluster();
    update.topology.slots = SlotTable::initial(2);
    update
}

/// Moves the split with operation id `id` to `state`.
fn advance(update: &mut TopologyUpdate, id: u64, state: SplitState) -> Result<(), ClusterError> {
    update.advance_split(&update.topology.splits[&OperationId(id)].clone(), state)
}

fn split_states(update: &TopologyUpdate) -> Vec<&str> {
    update.topology.splits.values().map(|split| split.state.as_str()).collect()
}

#[test]
fn a_split_needs_room_for_a_copy_on_each_node() {
    let mut update = splittable_cluster();
    let replicas = [(RaftGroup::Shard(SHARD), ReplicaStatus { bytes: 10 << 20, ..ReplicaStatus::default() })].into();
    update.observed.statuses.insert(NodeId(3), NodeStatus { spare_bytes: 15 << 20, replicas, ..NodeStatus::default() });
    let refusal = update.request_splits(SplitTarget::Shard(SHARD), "ada").unwrap_err().to_string();
    assert!(refusal.contains("node 3 has too little disk space for a copy of shard 0"), "{refusal}");
}

#[test]
fn a_repair_ends_a_split_and_those_of_its_children_but_a_manual_move_is_refused() {
    let mut update = splittable_cluster();
    for _ in 0..2 {
        assert_eq!(update.request_splits(SplitTarget::Count(5), "ada").unwrap().len(), 3);
    }
    advance(&mut update, 1, SplitState::Copying).unwrap();
    assert!(advance(&mut update, 2, SplitState::Copying).is_err());
    assert_already_started(update.begin_move(&move_request(1, 4)), "is being split");
    let child = update.topology.replica_on(ShardId(2), NodeId(2)).unwrap();
    update.balance(&[NodeId(1)].into(), PlanScope::Urgent, "balancer").unwrap();
    assert_eq!(split_states(&update), ["failed", "pending", "failed"]);
    assert!(update.topology.has_left(ShardId(2), NodeId(2), child));
}

#[test]
fn a_split_that_may_be_sealed_cannot_be_cancelled_and_passes_on_its_pin() {
    let mut update = splittable_cluster();
    update.request_splits(SplitTarget::Shard(SHARD), "ada").unwrap();
    advance(&mut update, 1, SplitState::Copying).unwrap();
    update.pin(SHARD, Some(NodeId(3))).unwrap();
    advance(&mut update, 1, SplitState::Sealing).unwrap();
    assert_already_started(update.cancel_split(OperationId(1)), "may already be sealed");
    advance(&mut update, 1, SplitState::Done).unwrap();
    let layout = update.topology.layout();
    assert_eq!(layout.pinned, [(ShardId(2), NodeId(3)), (ShardId(3), NodeId(3))].into());
    assert_eq!(layout.shards[&ShardId(3)][0], NodeId(3));
}

#[test]
fn a_decommission_moves_the_replicas_of_a_sealing_shard_after_its_split() {
    let mut update = splittable_cluster();
    update.request_splits(SplitTarget::Shard(SHARD), "ada").unwrap();
    advance(&mut update, 1, SplitState::Copying).unwrap();
    advance(&mut update, 1, SplitState::Sealing).unwrap();
    assert_eq!(decommission(&mut update, &[1]), Ok(Vec::new()));
    advance(&mut update, 1, SplitState::Done).unwrap();
    update.continue_evacuation("balancer").unwrap();
    assert_eq!(update.topology.operations.values().map(|operation| operation.shard.0).collect::<Vec<_>>(), [2, 3]);
}
