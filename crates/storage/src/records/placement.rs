//! The state of replica placement, in the system group (the Raft group for cluster-wide state): replica moves
//! (*operations*), restrictions on nodes, and the balancer's settings.
//!
//! Keys, big endian: kind 0x44 alone for the cluster-wide state; kind 0x45 and the operation (u64); kind 0x46 and the
//! node (u64); kind 0x47 alone for the balancer. A node without a 0x46 row is unrestricted. Values: layout version 1.
//! Version 2 of the cluster-wide state and of the balancer appends the fields of data format 11, and is written only if
//! one of them is set.

use std::collections::BTreeMap;

use baton_model::ids::{NodeId, ShardId};
use baton_placement::balancer::{BalancerPause, BalancerSettings};
use baton_placement::operation::{MoveOperation, MoveState, OperationId, ReplicaLocation};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::cluster::{VERSION, read_all, write};
use super::layout::{Layout, decode_row, encode_row, layout_enum, layout_newtypes, layout_struct};
use super::{ReadRowError, key};

layout_newtypes!(OperationId);
layout_struct!(ReplicaLocation { replica, node });
layout_enum!(MoveState {
    1 => Pending,
    2 => LearnerAdded,
    3 => CatchingUp,
    4 => Transferring,
    5 => Joint,
    6 => LeavingJoint,
    7 => Removing,
    8 => Deleting,
    9 => Done,
    10 => Failed,
    11 => Cancelled,
});
layout_struct!(MoveOperation { id, shard, from, to, leads, state, cancelled, target_lost, by, begun_at, changed_at });

/// The cluster-wide state of replica placement.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PlacementRecord {
    /// Increases whenever the actual or permitted locations of replicas change. A plan for an older version is stale.
    pub version: u64,
    /// The id of the last operation that was started.
    pub last_operation: u64,
    /// The shards whose replicas differ from their initial ones. No node may bootstrap their Raft groups again.
    pub moved: Vec<ShardId>,
    /// The shards whose leader an operator has chosen.
    pub pins: Vec<LeaderPin>,
    /// Since when each lost node has been silent. A new controller therefore continues its grace period.
    pub lost_since: BTreeMap<NodeId, Timestamp>,
    /// The latest plans that operators have applied, oldest first.
    pub applied_plans: Vec<AppliedPlan>,
}

layout_struct!(PlacementRecord { version, last_operation, moved, pins } without { lost_since, applied_plans });

/// A plan that was applied, so that a repeated request can return its operations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppliedPlan {
    /// The plan's version.
    pub version: u64,
    /// The id of the last operation before the plan.
    pub after: u64,
    /// The id of its own last operation.
    pub last: u64,
}

layout_struct!(AppliedPlan { version, after, last });

/// An operator's choice of the node that leads a shard whenever it can.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderPin {
    /// The shard.
    pub shard: ShardId,
    /// The preferred leader.
    pub node: NodeId,
}

layout_struct!(LeaderPin { shard, node });

/// A limit on the work that a node gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeRestriction {
    /// The node leads no shard.
    Maintenance,
    /// The node leads no shard, and its replicas move to other nodes.
    Decommissioning,
}

layout_enum!(NodeRestriction { 1 => Maintenance, 2 => Decommissioning });

/// A restriction that an operator has put on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeRestrictionRecord {
    /// The node.
    pub node: NodeId,
    /// The restriction.
    pub restriction: NodeRestriction,
    /// The operator who set the restriction.
    pub by: String,
    /// The reason that the operator gave.
    pub reason: String,
    /// When the restriction was set.
    pub since: Timestamp,
}

layout_struct!(NodeRestrictionRecord { node, restriction, by, reason, since });

layout_struct!(BalancerSettings { paused, patience_ms, moves_at_once, moves_per_node, snapshot_mib_per_second } without { removal_grace_ms, split_above_mib });
layout_struct!(BalancerPause { by, reason, until });

/// Returns the write that stores the placement state.
pub fn placement_write(placement: &PlacementRecord) -> RowWrite {
    write_extended(key::RowKind::Placement, placement, (placement.lost_since.clone(), placement.applied_plans.clone()))
}

/// Returns the write that stores an operation.
pub fn operation_write(operation: &MoveOperation) -> RowWrite {
    write(key::operation(operation.id.0), operation)
}

/// Returns the write that deletes an operation.
pub fn operation_deletion(operation: OperationId) -> RowWrite {
    delete(key::operation(operation.0))
}

/// Returns the write that stores a node's restriction. `None` deletes it.
pub fn node_restriction_write(node: NodeId, restriction: Option<&NodeRestrictionRecord>) -> RowWrite {
    restriction.map_or_else(
        || delete(key::node_restriction(node)),
        |restriction| write(key::node_restriction(node), restriction),
    )
}

/// Returns the write that stores the balancer's settings.
pub fn balancer_write(balancer: &BalancerSettings) -> RowWrite {
    write_extended(key::RowKind::Balancer, balancer, (balancer.removal_grace_ms, balancer.split_above_mib))
}

fn delete(key: Bytes) -> RowWrite {
    RowWrite { key, value: None }
}

/// Reads the placement state.
pub fn placement(records: &dyn Records) -> Result<PlacementRecord, ReadRowError> {
    let (base, (lost_since, applied_plans)) = read_extended(records, key::RowKind::Placement, "placement")?;
    Ok(PlacementRecord { lost_since, applied_plans, ..base })
}

/// Reads all operations, oldest first.
pub fn operations(records: &dyn Records) -> Result<Vec<MoveOperation>, ReadRowError> {
    read_all(records, key::RowKind::Operation, "operation")
}

/// Reads the restrictions of all nodes.
pub fn node_restrictions(records: &dyn Records) -> Result<Vec<NodeRestrictionRecord>, ReadRowError> {
    read_all(records, key::RowKind::NodeRestriction, "duty")
}

/// Reads the settings of the balancer, which moves replicas automatically.
pub fn balancer(records: &dyn Records) -> Result<BalancerSettings, ReadRowError> {
    let (base, (removal_grace_ms, split_above_mib)) = read_extended(records, key::RowKind::Balancer, "balancer")?;
    Ok(BalancerSettings { removal_grace_ms, split_above_mib, ..base })
}

/// The layout version that has the added fields.
const EXTENDED: u8 = 2;

fn write_extended<T: Layout + Clone, A: Layout + Default + PartialEq>(
    kind: key::RowKind,
    base: &T,
    added: A,
) -> RowWrite {
    let key = key::prefix(kind).into();
    if added == A::default() {
        return write(key, base);
    }
    RowWrite { key, value: Some(encode_row(EXTENDED, &(base.clone(), added))) }
}

fn read_extended<T: Layout + Default, A: Layout + Default>(
    records: &dyn Records,
    kind: key::RowKind,
    name: &'static str,
) -> Result<(T, A), ReadRowError> {
    let key = key::prefix(kind);
    let decoded = match records.get(&key)? {
        None => Ok(Default::default()),
        Some(value) if value.first() == Some(&VERSION) => decode_row(VERSION, &value).map(|base| (base, A::default())),
        Some(value) => decode_row(EXTENDED, &value),
    };
    decoded.map_err(|cause| ReadRowError::row(name, &key, cause))
}
