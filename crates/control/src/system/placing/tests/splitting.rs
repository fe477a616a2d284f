//! Where splits meet disks, moves and pins.

use baton_model::slots::SlotTable;
use baton_placement::observed::{NodeStatus, ReplicaStatus};

use super::super::splitting::SplitTarget;
use super::*;

fn upgraded() -> Placing {
    let mut placing = cluster();
    placing.topology.cluster.as_mut().unwrap().format = DataFormat::SPLITS.0;
    placing.topology.slots = SlotTable::initial(2);
    placing
}

fn advance(placing: &mut Placing, id: u64, state: SplitState) -> Result<(), ClusterError> {
    placing.advance_split(&placing.topology.splits[&OperationId(id)].clone(), state)
}

fn states(placing: &Placing) -> Vec<&str> {
    placing.topology.splits.values().map(|split| split.state.as_str()).collect()
}

#[test]
fn a_split_needs_room_for_a_copy_on_each_node() {
    let mut placing = upgraded();
    let replicas = [(RaftGroup::Shard(SHARD), ReplicaStatus { bytes: 10 << 20, ..ReplicaStatus::default() })].into();
    placing
        .observed
        .statuses
        .insert(NodeId(3), NodeStatus { spare_bytes: 15 << 20, replicas, ..NodeStatus::default() });
    let refusal = placing.request_splits(SplitTarget::Shard(SHARD), "ada").unwrap_err().to_string();
    assert!(refusal.contains("node 3 has too little disk space for a copy of shard 0"), "{refusal}");
}

#[test]
fn a_repair_ends_a_split_and_those_of_its_children_but_a_manual_move_is_refused() {
    let mut placing = upgraded();
    for _ in 0..2 {
        assert_eq!(placing.request_splits(SplitTarget::Count(5), "ada").unwrap().len(), 3);
    }
    advance(&mut placing, 1, SplitState::Copying).unwrap();
    assert!(advance(&mut placing, 2, SplitState::Copying).is_err());
    assert!(placing.begin_move(&request(1, 4)).unwrap_err().to_string().contains("is being split"));
    let child = placing.topology.replica_on(ShardId(2), NodeId(2)).unwrap();
    placing.balance(&[NodeId(1)].into(), "balancer").unwrap();
    assert_eq!(states(&placing), ["failed", "pending", "failed"]);
    assert!(placing.topology.has_left(ShardId(2), NodeId(2), child));
}

#[test]
fn a_split_that_may_be_sealed_cannot_be_cancelled_and_passes_on_its_pin() {
    let mut placing = upgraded();
    placing.request_splits(SplitTarget::Shard(SHARD), "ada").unwrap();
    advance(&mut placing, 1, SplitState::Copying).unwrap();
    placing.pin(SHARD, Some(NodeId(3))).unwrap();
    advance(&mut placing, 1, SplitState::Sealing).unwrap();
    assert!(placing.cancel_split(OperationId(1)).is_err());
    advance(&mut placing, 1, SplitState::Done).unwrap();
    let layout = placing.topology.layout();
    assert_eq!(layout.pinned, [(ShardId(2), NodeId(3)), (ShardId(3), NodeId(3))].into());
    assert_eq!(layout.shards[&ShardId(3)][0], NodeId(3));
}
