//! The entries of a Raft group's log: activations, batches of row writes, and the seal of a shard split. Each
//! activation by a leader starts an *epoch*, and a replica's [`EpochGate`] refuses batches of other epochs.
//!
//! Shards and the system group (cluster metadata) use the same entries. Rows are opaque bytes with their own format
//! version, so a replica can store rows that it cannot decode.

use baton_model::ids::{DefinitionsVersion, Epoch, NodeId, Seq};
use bytes::Bytes;
use jiff::Timestamp;

use crate::gate::EpochGate;

/// One entry of a group's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupEntry {
    /// Starts an epoch. Its number is the log index of this entry, or higher if that number was already used.
    Activate(Activate),
    /// Rows that the decisions of one epoch wrote.
    Batch(RowBatch),
    /// The commit point of a split, after which the shard refuses further writes. It is accepted only directly after
    /// the batch that it names.
    Seal {
        /// The epoch of that batch.
        epoch: Epoch,
        /// The sequence number of that batch.
        seq: Seq,
    },
    /// Undoes a seal whose split a rebuild has abandoned.
    Unseal,
}

/// A new leader's first entry: once applied, nothing of an earlier epoch can be applied any more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Activate {
    /// The node that leads. It is for diagnostics only.
    pub node: NodeId,
    /// The leader's shard time when it proposed. A shard's time never goes back.
    pub at: Timestamp,
    /// The new epoch must be greater than this. A restore sets it to the highest epoch in the restored rows; otherwise
    /// it is 0.
    pub above: Epoch,
}

/// The writes of the decisions that one proposal collected, in the order in which they were decided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowBatch {
    /// The epoch in which the decisions were made.
    pub epoch: Epoch,
    /// The batch's number within the epoch, from 1 without gaps.
    pub seq: Seq,
    /// The version of the published documents that the decisions used. Within a shard it never decreases.
    pub definitions_version: DefinitionsVersion,
    /// The shard's time at the last decision.
    pub at: Timestamp,
    /// The rows to write. Later writes of the same key win.
    pub writes: Vec<RowWrite>,
}

/// One row, written or deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowWrite {
    /// The key within the shard's keyspace.
    pub key: Bytes,
    /// The new value; `None` deletes the row.
    pub value: Option<Bytes>,
}

/// The result of applying a log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApplyOutcome {
    /// An `Activate` opened this epoch.
    Activated(Epoch),
    /// The entry took effect. For a batch, its rows are written.
    Accepted,
    /// The entry belongs to another epoch or is out of order, or the shard is sealed. It changed nothing, on any
    /// replica.
    Refused,
    /// An entry of Raft itself (a blank or a membership change).
    Internal,
}

/// The effect of consecutive entries.
#[derive(Debug, Clone)]
pub struct AppliedChanges {
    /// The log index just before the first entry.
    pub after: u64,
    /// The log index of the last entry.
    pub index: u64,
    /// The gate after the last entry.
    pub gate: EpochGate,
    /// The rows of the batches that the gate accepted.
    pub rows: Vec<RowWrite>,
}
