//! Counted names of events, properties and traits. A node adds its counts to any shard that it leads, so only the sum
//! of all shards has a meaning.
//!
//! Key: kind 0x60 alone. Backups do not hold it.

use baton_model::event_names::{EventNames, NameUsage};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;

use super::key::{self, RowKind};
use super::layout::layout_struct;
use super::{ReadRowError, cluster};

layout_struct!(NameUsage { count, last_at, types });
// `dropped_at` is the last arrival of any name that was dropped from the counts.
layout_struct!(EventNames { usage, started_at, dropped_at });

/// Reads the shard's counts.
pub fn read(records: &dyn Records) -> Result<EventNames, ReadRowError> {
    Ok(cluster::read_singleton(records, RowKind::EventNames, "event names")?.unwrap_or_default())
}

/// Returns the write that replaces the shard's counts.
pub fn write(names: &EventNames) -> RowWrite {
    cluster::write(key::prefix(RowKind::EventNames).into(), names)
}
