//! The record of a cluster's restore, and the marker that a shard has *caught up*: it has applied the events that it
//! stored after the restore.
//!
//! Keys: kind 0x58 alone, in the system group (the Raft group for cluster-wide state); kind 0x3f alone, in a shard.
//! Values: layout version 1. Version 2 of the restore record adds the earlier releases.

use baton_model::catch_up::{CatchUpFinish, CatchUpPhase, RestoreState};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::ReadRowError;
use super::cluster::{VERSION, read_singleton, write};
use super::key::{self, RowKind};
use super::layout::{decode_row, encode_row, layout_struct};

/// The layout version of a restore record with the fields of data format 10.
const WITH_RELEASES: u8 = 2;

layout_struct!(RestoreState { lineage, catch_up } without { releases });
layout_struct!(CatchUpPhase { backup_at, since, finish });
layout_struct!(CatchUpFinish { at, drop_before });

/// Returns the write that stores the restore record, in the oldest layout that has its fields.
pub fn restoration_write(restoration: &RestoreState) -> RowWrite {
    let key = key::prefix(RowKind::Restoration).into();
    if restoration.releases.is_empty() {
        return write(key, restoration);
    }
    RowWrite { key, value: Some(encode_row(WITH_RELEASES, &(restoration.clone(), restoration.releases.clone()))) }
}

/// Reads the restore record. It exists if the cluster was restored at data format 8 or later.
pub fn restoration(records: &dyn Records) -> Result<Option<RestoreState>, ReadRowError> {
    records.get(&key::prefix(RowKind::Restoration))?.map(|value| decode_restoration(&value)).transpose()
}

/// Removes the backed-up cluster's own restore record from the `rows` of a backup, and returns it.
pub fn take_restoration(rows: &mut Vec<RowWrite>) -> Result<Option<RestoreState>, ReadRowError> {
    let key = key::prefix(RowKind::Restoration);
    let taken = rows.extract_if(.., |row| row.key == key).filter_map(|row| row.value).last();
    taken.map(|value| decode_restoration(&value)).transpose()
}

/// Returns the write that records when the shard caught up.
pub fn caught_up_write(at: Timestamp) -> RowWrite {
    write(key::prefix(RowKind::CaughtUp).into(), &at)
}

/// Reads when the shard last caught up.
pub fn caught_up_at(records: &dyn Records) -> Result<Option<Timestamp>, ReadRowError> {
    read_singleton(records, RowKind::CaughtUp, "catch-up")
}

fn decode_restoration(value: &[u8]) -> Result<RestoreState, ReadRowError> {
    let restoration = if value.first() == Some(&WITH_RELEASES) {
        decode_row(WITH_RELEASES, value).map(|(restoration, releases)| RestoreState { releases, ..restoration })
    } else {
        decode_row(VERSION, value)
    };
    restoration.map_err(|cause| ReadRowError::row("restoration", &key::prefix(RowKind::Restoration), cause))
}
