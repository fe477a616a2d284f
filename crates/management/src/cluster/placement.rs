//! Lists the operations that move replicas and split shards.

use baton_control::controller::operations::TransferStatus;
use baton_control::system::topology::Topology;
use baton_model::ids::{NodeId, ShardId};
use baton_placement::operation::{MoveOperation, MoveState, OperationId, ReplicaLocation, SnapshotProgress};
use baton_rpc::request::{RequestError, invalid_field};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;

use super::ClusterService;
use super::split::split_to_pb;

impl ClusterService {
    /// Returns all running operations and the most recently finished ones, in the order in which they began.
    pub(super) fn operations(&self) -> pb::Operations {
        let topology = self.system.topology();
        let mut operations = stored_operations(&topology);
        for operation in &mut operations {
            let id = OperationId(operation.id);
            if topology.splits.get(&id).is_none_or(|split| !split.state.is_finished()) {
                let (waits_for, transfer) = self.waits.get(id);
                operation.waits_for = waits_for;
                operation.transfer = transfer.map(transfer_to_pb);
            }
        }
        pb::Operations { operations }
    }
}

/// Returns the stored fields of all moves and splits, in the order in which they began.
pub(super) fn stored_operations(topology: &Topology) -> Vec<pb::Operation> {
    let moves = topology.operations.values().cloned().map(operation_to_pb);
    let mut operations: Vec<_> = moves.chain(topology.splits.values().map(split_to_pb)).collect();
    operations.sort_by_key(|operation| operation.id);
    operations
}

/// Parses a required node number. 0 means that the field is missing.
pub(super) fn parse_node(field: &'static str, node: u64) -> Result<NodeId, RequestError> {
    if node == 0 { Err(invalid_field(field, "is required: specify a node number")) } else { Ok(NodeId(node)) }
}

pub(super) fn lead_to_pb((shard, node): (ShardId, NodeId)) -> pb::Lead {
    pb::Lead { shard: shard.0, node: node.0, reason: String::new() }
}

pub(super) fn operations_to_pb(operations: Vec<MoveOperation>) -> pb::Operations {
    let operations = operations.into_iter().map(operation_to_pb);
    pb::Operations { operations: operations.collect() }
}

fn transfer_to_pb(transfer: TransferStatus) -> pb::Transfer {
    let TransferStatus { progress: SnapshotProgress { sent, total }, bytes_per_second } = transfer;
    pb::Transfer { sent_bytes: sent, total_bytes: total, bytes_per_second }
}

/// Converts the stored fields of an operation.
pub(super) fn operation_to_pb(operation: MoveOperation) -> pb::Operation {
    let MoveOperation { id, shard, from, to, leads: _, state, cancelled, target_lost: _, by, begun_at, changed_at } =
        operation;
    pb::Operation {
        id: id.0,
        shard: shard.0,
        from: from.map_or(0, |ReplicaLocation { node, .. }| node.0),
        to: to.node.0,
        state: state.as_str().to_owned(),
        cancelling: cancelled && !state.is_finished(),
        waits_for: String::new(),
        by,
        begun_at: Some(instant::to_pb(begun_at)),
        changed_at: Some(instant::to_pb(changed_at)),
        transfer: None,
        children: Vec::new(),
        state_code: state_to_pb(state).into(),
    }
}

fn state_to_pb(state: MoveState) -> pb::OperationState {
    match state {
        MoveState::Pending => pb::OperationState::Pending,
        MoveState::LearnerAdded => pb::OperationState::LearnerAdded,
        MoveState::CatchingUp => pb::OperationState::CatchingUp,
        MoveState::Transferring => pb::OperationState::Transferring,
        MoveState::Joint => pb::OperationState::Joint,
        MoveState::LeavingJoint => pb::OperationState::LeavingJoint,
        MoveState::Removing => pb::OperationState::Removing,
        MoveState::Deleting => pb::OperationState::Deleting,
        MoveState::Done => pb::OperationState::Done,
        MoveState::Failed => pb::OperationState::Failed,
        MoveState::Cancelled => pb::OperationState::Cancelled,
    }
}
