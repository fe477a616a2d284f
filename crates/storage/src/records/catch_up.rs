//! The restore of a cluster, and whether a shard has caught up after it.
//!
//! Keys: kind 0x58 alone, in the system group; kind 0x3f alone, in a shard. Values, layout version 1.

use baton_model::catch_up::{CatchUpFinish, CatchUpPhase, RestoreState};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::ReadError;
use super::cluster::{VERSION, one, write};
use super::key::{self, Kind};
use super::layout::{layout_struct, read_row};

layout_struct!(RestoreState { lineage, catch_up });
layout_struct!(CatchUpPhase { backup_at, since, finish });
layout_struct!(CatchUpFinish { at, drop_before });

/// The row of the restore.
pub fn restoration_write(restoration: &RestoreState) -> RowWrite {
    write(key::prefix(Kind::Restoration).into(), restoration)
}

/// The restore, if the cluster was restored from format 8 on.
pub fn restoration(records: &dyn Records) -> Result<Option<RestoreState>, ReadError> {
    one(records, Kind::Restoration, "restoration")
}

/// Takes the restore of the backed-up cluster out of the rows of a backup.
pub fn take_restoration(rows: &mut Vec<RowWrite>) -> Result<Option<RestoreState>, ReadError> {
    let key = key::prefix(Kind::Restoration);
    let taken = rows.extract_if(.., |row| row.key == key).filter_map(|row| row.value).last();
    taken.map(|value| read_row(VERSION, &value)).transpose().map_err(|cause| ReadError::row("restoration", &key, cause))
}

/// Records when the shard had applied its stored events.
pub fn caught_up_write(at: Timestamp) -> RowWrite {
    write(key::prefix(Kind::CaughtUp).into(), &at)
}

/// When it last had.
pub fn caught_up_at(records: &dyn Records) -> Result<Option<Timestamp>, ReadError> {
    one(records, Kind::CaughtUp, "catch-up")
}
