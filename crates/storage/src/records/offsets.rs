//! How far the partitions of a shard are read, and the last of their records that are no events.
//!
//! Keys: kinds 0x3b and 0x3c, the source, 0x00, the topic, 0x00 and the partition (u32), big endian. Values, layout version 1.

use baton_model::source::{Leftover, LeftoverKind, Loss, PartitionId, Pin, Progress, SourceCounts};
use baton_ports::record_store::Records;
use baton_shard::entry::RowWrite;
use bytes::Bytes;

use super::ReadError;
use super::cluster::{VERSION, list, write};
use super::key::{self, Kind};
use super::layout::{Layout, layout_enum, layout_struct, read_row};

layout_struct!(Progress { partition, next, pin, counts, loss });
layout_struct!(PartitionId { source, topic, number });
layout_struct!(Pin { until, version, found });
layout_struct!(SourceCounts { payloads, events, unmatched, set_aside });
layout_struct!(Loss { at, records });
layout_struct!(Leftover { kind, at, offset, reason, excerpt });
layout_enum!(LeftoverKind { 1 => Unmatched, 2 => SetAside });

/// How far a partition is read; `None` before it ever was.
pub fn progress(records: &dyn Records, partition: &PartitionId) -> Result<Option<Progress>, ReadError> {
    get(records, Kind::Progress, partition)
}

/// The same of every partition of the shard.
pub fn all_progress(records: &dyn Records) -> Result<Vec<Progress>, ReadError> {
    list(records, Kind::Progress, "partition")
}

/// Notes how far a partition is read.
pub fn progress_write(progress: &Progress) -> RowWrite {
    write(key_of(Kind::Progress, &progress.partition), progress)
}

/// The last records of a partition that are no events, oldest first.
pub fn leftovers(records: &dyn Records, partition: &PartitionId) -> Result<Vec<Leftover>, ReadError> {
    Ok(get(records, Kind::Leftovers, partition)?.unwrap_or_default())
}

/// Notes them.
pub fn leftovers_write(partition: &PartitionId, leftovers: &[Leftover]) -> RowWrite {
    write(key_of(Kind::Leftovers, partition), &leftovers.to_vec())
}

fn get<T: Layout>(records: &dyn Records, kind: Kind, partition: &PartitionId) -> Result<Option<T>, ReadError> {
    let key = key_of(kind, partition);
    let read = |value: Bytes| read_row(VERSION, &value).map_err(|cause| ReadError::row("partition", &key, cause));
    records.get(&key)?.map(read).transpose()
}

fn key_of(kind: Kind, partition: &PartitionId) -> Bytes {
    let mut key = key::prefix(kind);
    key::put_text(&mut key, partition.source.as_str());
    key::put_text(&mut key, &partition.topic);
    key.extend_from_slice(&partition.number.to_be_bytes());
    key.into()
}
