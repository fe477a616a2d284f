//! Tests the loss of nodes during a move, and rebuilds from a copy that does not know all nodes.

use std::sync::Arc;

use baton_placement::observed::{NodeStatus, ReplicaStatus};

use super::*;
use crate::clock::WallClock;
use crate::peer_watch::PeerWatch;

/// Starts to move shard 0 from node 1 to node 4, and stops the move in `state`.
fn moving(state: MoveState) -> TopologyUpdate {
    let mut update = cluster();
    let operation = update.begin_move(&move_request(1, 4)).unwrap();
    assert!(update.set_operation_state(&operation, state));
    update
}

/// Observes the shard without a leader. The nodes that are not `lost` have applied one more second than the one before.
fn observe(update: &mut TopologyUpdate, lost: [u8; 2]) {
    let status = |node: u8| {
        let applied_at = Timestamp::from_second(node.into()).ok();
        let replicas = [(RaftGroup::Shard(SHARD), ReplicaStatus { applied_at, ..ReplicaStatus::default() })].into();
        (NodeId(node.into()), NodeStatus { replicas, ..NodeStatus::default() })
    };
    update.observed = update.topology.complete_observed(ObservedState {
        unreachable: lost.map(|node| NodeId(node.into())).into(),
        statuses: (1..=4).map(status).collect(),
        ..ObservedState::default()
    });
}

#[test]
fn a_shard_is_rebuilt_from_the_latest_replica_that_may_vote() {
    for (state, lost, survivor) in [
        (MoveState::CatchingUp, [3, 4], None),
        (MoveState::CatchingUp, [2, 3], Some(1)),
        (MoveState::Joint, [3, 4], Some(2)),
        (MoveState::Removing, [3, 4], Some(2)),
        (MoveState::Removing, [2, 3], Some(4)),
        (MoveState::Removing, [1, 4], None),
    ] {
        let mut update = moving(state);
        observe(&mut update, lost);
        let planned = update.plan_rebuild(SHARD).ok().map(|plan| plan.survivor.node.0);
        assert_eq!(planned, survivor, "{state:?} without {lost:?}");
    }
}

#[test]
fn a_move_to_a_removed_node_fails_once_it_can_be_rolled_back() {
    let mut update = moving(MoveState::Joint);
    update.record_system_rebuild(SystemRebuildRecord { lost_nodes: vec![NodeId(4)], ..Default::default() }).unwrap();
    let operation = update.topology.operations[&OperationId(1)].clone();
    assert!(!operation.cancelled && update.topology.stranded_move_targets().is_empty());

    assert!(update.set_operation_state(&operation, MoveState::CatchingUp));
    update.fail_moves_to(&update.topology.stranded_move_targets()).unwrap();
    let operation = &update.topology.operations[&OperationId(1)];
    assert!(operation.cancelled && operation.target_lost && update.topology.stranded_move_targets().is_empty());
}

#[test]
fn a_failed_move_takes_along_a_later_one_to_its_source() {
    let mut update = moving(MoveState::CatchingUp);
    let later = update.begin_move(&move_request(2, 1)).unwrap();
    update.fail_moves_to(&[NodeId(4)].into()).unwrap();
    assert!(update.topology.operations[&later.id].cancelled);
    assert_eq!(update.topology.layout().shards[&SHARD], [1, 2, 3].map(NodeId));
}

#[test]
fn a_caller_that_joined_after_the_last_local_write_is_noticed() {
    let topology = cluster().topology;
    let watch = PeerWatch::new(Arc::new(WallClock::default()));
    watch.record_call(NodeId(4));
    assert_eq!(watch.newer_caller(&topology), None);
    watch.record_call(NodeId(5));
    watch.follow_members(&topology, &BTreeSet::new());
    assert_eq!(watch.newer_caller(&topology), Some(NodeId(5)));
}

#[test]
fn a_node_that_only_the_lost_writes_knew_counts_as_removed() {
    let mut update = cluster();
    assert!(!update.topology.was_removed(NodeId(6)));
    update.skip_ids();
    assert!(update.topology.was_removed(NodeId(6)));
}
