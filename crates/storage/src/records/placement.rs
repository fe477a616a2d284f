//! What is on its way between nodes, in the system group: operations, and what operators keep nodes from.
//!
//! Keys: kind 0x44 alone for what is known of all placing; kind 0x45 and the operation (u64); kind 0x46 and the node (u64), big
//! endian; kind 0x47 alone for the balancer. A node without a row of 0x46 does everything. Values, layout version 1.

use baton_model::ids::{NodeId, ShardId};
use baton_placement::balancer::{Balancer, Pause};
use baton_placement::operation::{Operation, OperationId, Seat, State};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::cluster::{list, one, write};
use super::layout::{layout_enum, layout_struct, layout_words};
use super::{ReadError, key};

layout_words!(OperationId);
layout_struct!(Seat { replica, node });
layout_enum!(State {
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
layout_struct!(Operation { id, shard, from, to, leads, state, cancelled, target_lost, by, begun_at, changed_at });

/// What is known of all placing.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PlacementRecord {
    /// Grows with each change of where replicas are or may be: a plan for an older one is stale.
    pub version: u64,
    /// The last operation that was begun.
    pub last_operation: u64,
    /// Shards that have other replicas than they were born with: nobody founds their groups any more.
    pub moved: Vec<ShardId>,
    /// Shards for which an operator has chosen who is to lead.
    pub pins: Vec<Pin>,
}

layout_struct!(PlacementRecord { version, last_operation, moved, pins });

/// A shard that a node is to lead whenever it can.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pin {
    /// The shard.
    pub shard: ShardId,
    /// The node.
    pub node: NodeId,
}

layout_struct!(Pin { shard, node });

/// What a node is kept from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Duty {
    /// It leads no shard.
    Follows,
    /// It leads no shard, and its replicas go to others.
    Leaves,
}

layout_enum!(Duty { 1 => Follows, 2 => Leaves });

/// What an operator keeps a node from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DutyRecord {
    /// The node.
    pub node: NodeId,
    /// What it still does.
    pub duty: Duty,
    /// Who said so.
    pub by: String,
    /// Why.
    pub reason: String,
    /// Since when.
    pub since: Timestamp,
}

layout_struct!(DutyRecord { node, duty, by, reason, since });

layout_struct!(Balancer { paused, patience_ms, moves_at_once, moves_per_node, snapshot_mib_per_second });
layout_struct!(Pause { by, reason, until });

/// The row of all placing.
pub fn placement_write(placement: &PlacementRecord) -> RowWrite {
    write(key::prefix(key::Kind::Placement).into(), placement)
}

/// The row of an operation.
pub fn operation_write(operation: &Operation) -> RowWrite {
    write(key::operation(operation.id.0), operation)
}

/// Deletes the row of an operation.
pub fn operation_forget(operation: OperationId) -> RowWrite {
    delete(key::operation(operation.0))
}

/// The row of what a node is kept from; `None` deletes it.
pub fn duty_write(node: NodeId, duty: Option<&DutyRecord>) -> RowWrite {
    duty.map_or_else(|| delete(key::duty(node)), |duty| write(key::duty(node), duty))
}

/// The row of the balancer.
pub fn balancer_write(balancer: &Balancer) -> RowWrite {
    write(key::prefix(key::Kind::Balancer).into(), balancer)
}

fn delete(key: Bytes) -> RowWrite {
    RowWrite { key, value: None }
}

/// What is known of all placing.
pub fn placement(records: &dyn Records) -> Result<PlacementRecord, ReadError> {
    Ok(one(records, key::Kind::Placement, "placement")?.unwrap_or_default())
}

/// Every operation, in the order in which they were begun.
pub fn operations(records: &dyn Records) -> Result<Vec<Operation>, ReadError> {
    list(records, key::Kind::Operation, "operation")
}

/// What nodes are kept from.
pub fn duties(records: &dyn Records) -> Result<Vec<DutyRecord>, ReadError> {
    list(records, key::Kind::Duty, "duty")
}

/// How replicas move by themselves.
pub fn balancer(records: &dyn Records) -> Result<Balancer, ReadError> {
    Ok(one(records, key::Kind::Balancer, "balancer")?.unwrap_or_default())
}
