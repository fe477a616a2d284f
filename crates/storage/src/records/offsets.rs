//! How far the partitions of a shard are read, and the last of their records that are no events.
//!
//! Keys: kinds 0x3b and 0x3c, the source, 0x00, the topic, 0x00 and the partition (u32), big endian. Values, layout version 1.
//! Progress that has a mark is version 2: version 1 followed by the mark.

use baton_model::source::{
    PartitionId, PartitionProgress, PartitionWatermark, RecordLoss, RecordStamp, ReplayPin, SkippedItem,
    SkippedItemKind, SourceCounts,
};
use baton_ports::record_store::{KeyRange, Records, Row};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::ReadError;
use super::cluster::{VERSION, write};
use super::key::{self, Kind};
use super::layout::{ByteReader, Layout, layout_enum, layout_struct, read_row, read_row_by, row_by};

/// The layout of progress that has a mark.
const MARKED: u8 = 2;

layout_struct!(PartitionWatermark { last, latest_millis });
layout_struct!(RecordStamp { offset, millis });
layout_struct!(PartitionId { source, topic, number });
layout_struct!(ReplayPin { until, version, found });
layout_struct!(SourceCounts { payloads, events, unmatched, set_aside });
layout_struct!(RecordLoss { at, records });
layout_struct!(SkippedItem { kind, at, offset, reason, excerpt });
layout_enum!(SkippedItemKind { 1 => Unmatched, 2 => SetAside });

/// How far a partition is read; `None` before it ever was.
pub fn progress(records: &dyn Records, partition: &PartitionId) -> Result<Option<PartitionProgress>, ReadError> {
    let key = key_of(Kind::Progress, partition);
    records.get(&key)?.map(|value| read_progress(&key, &value)).transpose()
}

/// The same of every partition of the shard.
pub fn all_progress(records: &dyn Records) -> Result<Vec<PartitionProgress>, ReadError> {
    let rows = records.range(KeyRange::prefix(key::prefix(Kind::Progress)));
    rows.map(|row| row.map_err(ReadError::from).and_then(|row| read_progress(&row.key, &row.value))).collect()
}

/// Notes how far a partition is read.
pub fn progress_write(progress: &PartitionProgress) -> RowWrite {
    let PartitionProgress { partition, next, pin, counts, loss, mark } = progress;
    let value = row_by(if mark.is_some() { MARKED } else { VERSION }, |out| {
        partition.put(out);
        next.put(out);
        pin.put(out);
        counts.put(out);
        loss.put(out);
        if let Some(mark) = mark {
            mark.put(out);
        }
    });
    RowWrite { key: key_of(Kind::Progress, partition), value: Some(value) }
}

/// The last records of a partition that are no events, oldest first.
pub fn leftovers(records: &dyn Records, partition: &PartitionId) -> Result<Vec<SkippedItem>, ReadError> {
    let key = key_of(Kind::Leftovers, partition);
    let read = |value: Bytes| read_row(VERSION, &value).map_err(|cause| ReadError::row("partition", &key, cause));
    records.get(&key)?.map_or(Ok(Vec::new()), read)
}

/// Notes them.
pub fn leftovers_write(partition: &PartitionId, leftovers: &[SkippedItem]) -> RowWrite {
    write(key_of(Kind::Leftovers, partition), &leftovers.to_vec())
}

/// The writes that remove leftovers older than `before` from at most `max` partitions, also of sources that no longer exist.
pub fn old_leftovers(records: &dyn Records, before: Timestamp, max: usize) -> Result<Vec<RowWrite>, ReadError> {
    let mut writes = Vec::new();
    for row in records.range(KeyRange::prefix(key::prefix(Kind::Leftovers))) {
        let Row { key, value } = row?;
        let mut kept: Vec<SkippedItem> =
            read_row(VERSION, &value).map_err(|cause| ReadError::row("partition", &key, cause))?;
        if writes.len() < max && kept.iter().any(|leftover| leftover.at < before) {
            kept.retain(|leftover| leftover.at >= before);
            writes.push(if kept.is_empty() { RowWrite { key, value: None } } else { write(key, &kept) });
        }
    }
    Ok(writes)
}

fn read_progress(key: &[u8], value: &[u8]) -> Result<PartitionProgress, ReadError> {
    let version = if value.first() == Some(&VERSION) { VERSION } else { MARKED };
    let take = |input: &mut ByteReader<'_>| {
        Ok(PartitionProgress {
            partition: Layout::take(input)?,
            next: Layout::take(input)?,
            pin: Layout::take(input)?,
            counts: Layout::take(input)?,
            loss: Layout::take(input)?,
            mark: (version == MARKED).then(|| PartitionWatermark::take(input)).transpose()?,
        })
    };
    read_row_by(version, value, take).map_err(|cause| ReadError::row("partition", key, cause))
}

fn key_of(kind: Kind, partition: &PartitionId) -> Bytes {
    let mut key = key::prefix(kind);
    key::put_text(&mut key, partition.source.as_str());
    key::put_text(&mut key, &partition.topic);
    key.extend_from_slice(&partition.number.to_be_bytes());
    key.into()
}
