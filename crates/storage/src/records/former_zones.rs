//! The time zones that the days of statistics had before the present one.
//!
//! Key: kind 0x57, in the system group (the Raft group for cluster-wide state). Value: layout version 1, from data
//! format 11.

use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::ReadRowError;
use super::cluster::{read_singleton, write};
use super::key::{self, RowKind};

/// The names of the zones, oldest first, each with the instant at which the next took over.
pub type FormerZones = Vec<(String, Timestamp)>;

/// Reads the former zones.
pub fn former_zones(records: &dyn Records) -> Result<FormerZones, ReadRowError> {
    Ok(read_singleton(records, RowKind::FormerZones, "former time zones")?.unwrap_or_default())
}

/// Returns the write that stores the former zones.
pub fn former_zones_write(zones: &FormerZones) -> RowWrite {
    write(key::prefix(RowKind::FormerZones).into(), zones)
}
