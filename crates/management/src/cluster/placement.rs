//! Lists the operations that move replicas, and drains, decommissions and removes nodes.

use std::collections::BTreeSet;

use baton_control::controller::operations::TransferStatus;
use baton_control::system::audit::AuditedCall;
use baton_control::system::update::TopologyUpdate;
use baton_control::system::update::requests::DrainOutcome;
use baton_model::ids::{NodeId, ShardId};
use baton_placement::operation::{MoveOperation, OperationId, ReplicaLocation, SnapshotProgress};
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::{RequestError, invalid_field};
use baton_rpc::status::RpcError;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;

use super::ClusterService;
use super::split::split_to_pb;

/// A requested change to a node's duty: whether it may lead shards and have replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NodeDutyChange {
    /// Cancels a decommissioning, so that the node serves normally.
    Recommission,
    /// The node keeps its replicas but leads no shard.
    EnterMaintenance,
    /// Ends the maintenance.
    LeaveMaintenance,
    /// The node leads no shard, and its replicas move to other nodes.
    Decommission,
    /// Removes the node from the cluster. Refused while it has a replica.
    Remove,
}

impl ClusterService {
    /// Returns all running operations and the most recently finished ones, in the order in which they began.
    pub(super) fn operations(&self) -> pb::Operations {
        let topology = self.system.topology();
        let moves = topology.operations.values().cloned().map(operation_to_pb);
        let mut operations: Vec<_> = moves.chain(topology.splits.values().map(split_to_pb)).collect();
        operations.sort_by_key(|operation| operation.id);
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

    pub(super) async fn drain_here(
        &self,
        request: pb::DrainRequest,
        by: &AuditActor,
    ) -> Result<pb::DrainResponse, RpcError> {
        let call = AuditedCall::new("drain", by);
        let node = parse_node("node", request.node)?;
        let led = self.led_by(node);
        let DrainOutcome { leaders, remaining: stay } =
            self.system.administer(call, |placing| placing.drain(node, &led)).await?;
        let leads = leaders.into_iter().map(lead_to_pb);
        let stay = stay.into_iter().map(|shard| shard.0);
        Ok(pb::DrainResponse { leads: leads.collect(), stay: stay.collect() })
    }

    /// Returns the shards that a node leads, according to its latest report.
    fn led_by(&self, node: NodeId) -> BTreeSet<ShardId> {
        if node == self.system.node() {
            return self.customers.led().iter().map(|served| served.shard).collect();
        }
        let clocks = self.vitals.leadership.clocks.borrow();
        clocks.leaders.iter().filter(|(_, (_, leader))| *leader == node).map(|(shard, _)| *shard).collect()
    }

    /// Changes a node's duty, and returns the operations that this starts.
    pub(super) async fn set_duty(
        &self,
        number: u64,
        duty: NodeDutyChange,
        by: &AuditActor,
        reason: String,
        dry_run: bool,
    ) -> Result<pb::Operations, RpcError> {
        let node = parse_node("node", number)?;
        if duty == NodeDutyChange::EnterMaintenance {
            // A report from a second ago may not show that another node has just restarted, or has just caught up.
            self.system.poll_peers().await;
        }
        let action = match duty {
            NodeDutyChange::LeaveMaintenance => "maintenance --off",
            NodeDutyChange::Recommission => "recommission",
            NodeDutyChange::EnterMaintenance => "maintenance",
            NodeDutyChange::Decommission => "decommission",
            NodeDutyChange::Remove => "remove",
        };
        let decide = |placing: &mut TopologyUpdate| match duty {
            NodeDutyChange::LeaveMaintenance => placing.end_maintenance(node).map(|()| Vec::new()),
            NodeDutyChange::Recommission => placing.recommission(node, by.as_str()).map(|()| Vec::new()),
            NodeDutyChange::EnterMaintenance => {
                placing.begin_maintenance(node, by.as_str(), &reason).map(|()| Vec::new())
            }
            NodeDutyChange::Decommission => placing.decommission(node, by.as_str(), &reason),
            NodeDutyChange::Remove => placing.remove_node(node).map(|()| Vec::new()),
        };
        let is_removal = matches!(duty, NodeDutyChange::Remove);
        let removes_a_copy = is_removal && !self.system.topology().was_removed(node);
        let behind = if removes_a_copy { self.list.nodes_behind().await } else { Vec::new() };
        if let Some(other) = behind.iter().find(|other| **other != node) {
            let reason = format!(
                "node {other} does not have an up-to-date copy of the suppression list yet: wait for it to catch up"
            );
            return Err(ClusterError::Refused { reason }.into());
        }
        if dry_run {
            return Ok(operations_to_pb(
                self.system.update_topology(|placing| decide(placing).inspect(|_| placing.discard_writes())).await?,
            ));
        }
        let operations = self.system.administer(AuditedCall::new(action, by), decide).await?;
        if is_removal {
            self.list.wait_for_voter_removal(node).await;
        }
        Ok(operations_to_pb(operations))
    }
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
    }
}
