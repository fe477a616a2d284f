//! Counted names of events, properties and traits. A node adds its counts to any shard that it leads, so only the sum of all shards has a
//! meaning.
//!
//! Key: kind 0x60 alone. Backups do not hold it.

use baton_model::event_names::{EventNames, NameUsage};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;

use super::key::{self, Kind};
use super::layout::layout_struct;
use super::{ReadError, cluster};

layout_struct!(NameUsage { count, last_at, types });
layout_struct!(EventNames { usage, started_at, dropped_at });

/// The counts in a shard.
pub fn read(records: &dyn Records) -> Result<EventNames, ReadError> {
    Ok(cluster::one(records, Kind::EventNames, "event names")?.unwrap_or_default())
}

/// The row that replaces them.
pub fn write(names: &EventNames) -> RowWrite {
    cluster::write(key::prefix(Kind::EventNames).into(), names)
}
