//! The record of a cluster's restore, and the marker that a shard has *caught up*: it has applied the events that it
//! stored after the restore.
//!
//! Keys: kind 0x58 alone, in the system group (the Raft group for cluster-wide state); kind 0x3f alone, in a shard.
//! Values: layout version 1.

use baton_model::catch_up::{CatchUpFinish, CatchUpPhase, RestoreState};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::ReadRowError;
use super::cluster::{VERSION, read_singleton, write};
use super::key::{self, RowKind};
use super::layout::{decode_row, layout_struct};

layout_struct!(RestoreState { lineage, catch_up });
layout_struct!(CatchUpPhase { backup_at, since, finish });
layout_struct!(CatchUpFinish { at, drop_before });

/// Returns the write that stores the restore record.
pub fn restoration_write(restoration: &RestoreState) -> RowWrite {
    write(key::prefix(RowKind::Restoration).into(), restoration)
}

/// Reads the restore record. It exists if the cluster was restored at data format 8 or later.
pub fn restoration(records: &dyn Records) -> Result<Option<RestoreState>, ReadRowError> {
    read_singleton(records, RowKind::Restoration, "restoration")
}

/// Removes the backed-up cluster's own restore record from the `rows` of a backup, and returns it.
pub fn take_restoration(rows: &mut Vec<RowWrite>) -> Result<Option<RestoreState>, ReadRowError> {
    let key = key::prefix(RowKind::Restoration);
    let taken = rows.extract_if(.., |row| row.key == key).filter_map(|row| row.value).last();
    taken
        .map(|value| decode_row(VERSION, &value))
        .transpose()
        .map_err(|cause| ReadRowError::row("restoration", &key, cause))
}

/// Returns the write that records when the shard caught up.
pub fn caught_up_write(at: Timestamp) -> RowWrite {
    write(key::prefix(RowKind::CaughtUp).into(), &at)
}

/// Reads when the shard last caught up.
pub fn caught_up_at(records: &dyn Records) -> Result<Option<Timestamp>, ReadRowError> {
    read_singleton(records, RowKind::CaughtUp, "catch-up")
}
