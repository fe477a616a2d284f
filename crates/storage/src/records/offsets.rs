//! A shard's read progress in broker partitions (Kafka or NATS), and each partition's latest *skipped* records, which
//! did not become events.
//!
//! Keys: kind 0x3b for progress or 0x3c for skipped records, then the source, 0x00, the topic, 0x00 and the partition
//! (u32, big endian). Values: layout version 1, or 2 for progress with a mark.

use baton_model::source::{
    PartitionId, PartitionProgress, PartitionWatermark, RecordLoss, RecordStamp, ReplayPin, SkippedItem,
    SkippedItemKind, SourceCounts,
};
use baton_ports::record_store::{KeyRange, Records, Row};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::ReadRowError;
use super::cluster::{VERSION, write};
use super::key::{self, RowKind};
use super::layout::{ByteReader, Layout, decode_row, decode_row_with, encode_row_with, layout_enum, layout_struct};

/// Layout version 1 followed by a mark: the offset and time of the last record, which reveal a recreated topic.
const VERSION_WITH_MARK: u8 = 2;

layout_struct!(PartitionWatermark { last, latest_millis });
layout_struct!(RecordStamp { offset, millis });
layout_struct!(PartitionId { source, topic, number });
layout_struct!(ReplayPin { until, version, found });
layout_struct!(SourceCounts { payloads, events, unmatched, set_aside });
layout_struct!(RecordLoss { at, records });
layout_struct!(SkippedItem { kind, at, offset, reason, excerpt });
layout_enum!(SkippedItemKind { 1 => Unmatched, 2 => SetAside });

/// Reads the progress of a partition, or `None` if it was never read.
pub fn progress(records: &dyn Records, partition: &PartitionId) -> Result<Option<PartitionProgress>, ReadRowError> {
    let key = key_of(RowKind::Progress, partition);
    records.get(&key)?.map(|value| read_progress(&key, &value)).transpose()
}

/// Reads the progress of every partition of the shard.
pub fn all_progress(records: &dyn Records) -> Result<Vec<PartitionProgress>, ReadRowError> {
    let rows = records.range(KeyRange::prefix(key::prefix(RowKind::Progress)));
    rows.map(|row| row.map_err(ReadRowError::from).and_then(|row| read_progress(&row.key, &row.value))).collect()
}

/// Returns the write that stores a partition's progress.
pub fn progress_write(progress: &PartitionProgress) -> RowWrite {
    let PartitionProgress { partition, next, pin, counts, loss, mark } = progress;
    let value = encode_row_with(if mark.is_some() { VERSION_WITH_MARK } else { VERSION }, |out| {
        partition.put(out);
        next.put(out);
        pin.put(out);
        counts.put(out);
        loss.put(out);
        if let Some(mark) = mark {
            mark.put(out);
        }
    });
    RowWrite { key: key_of(RowKind::Progress, partition), value: Some(value) }
}

/// Reads a partition's latest skipped records, oldest first.
pub fn skipped_records(records: &dyn Records, partition: &PartitionId) -> Result<Vec<SkippedItem>, ReadRowError> {
    let key = key_of(RowKind::SkippedRecords, partition);
    let read = |value: Bytes| decode_row(VERSION, &value).map_err(|cause| ReadRowError::row("partition", &key, cause));
    records.get(&key)?.map_or(Ok(Vec::new()), read)
}

/// Returns the write that replaces a partition's skipped records.
pub fn skipped_records_write(partition: &PartitionId, skipped: &[SkippedItem]) -> RowWrite {
    write(key_of(RowKind::SkippedRecords, partition), &skipped.to_vec())
}

/// Returns the writes that remove skipped records older than `before` from up to `max` partitions, including those of
/// deleted sources.
pub fn skipped_records_expiry(
    records: &dyn Records,
    before: Timestamp,
    max: usize,
) -> Result<Vec<RowWrite>, ReadRowError> {
    let mut writes = Vec::new();
    for row in records.range(KeyRange::prefix(key::prefix(RowKind::SkippedRecords))) {
        let Row { key, value } = row?;
        let mut kept: Vec<SkippedItem> =
            decode_row(VERSION, &value).map_err(|cause| ReadRowError::row("partition", &key, cause))?;
        if writes.len() < max && kept.iter().any(|record| record.at < before) {
            kept.retain(|record| record.at >= before);
            writes.push(if kept.is_empty() { RowWrite { key, value: None } } else { write(key, &kept) });
        }
    }
    Ok(writes)
}

fn read_progress(key: &[u8], value: &[u8]) -> Result<PartitionProgress, ReadRowError> {
    let version = if value.first() == Some(&VERSION) { VERSION } else { VERSION_WITH_MARK };
    let take = |input: &mut ByteReader<'_>| {
        Ok(PartitionProgress {
            partition: Layout::take(input)?,
            next: Layout::take(input)?,
            pin: Layout::take(input)?,
            counts: Layout::take(input)?,
            loss: Layout::take(input)?,
            mark: (version == VERSION_WITH_MARK).then(|| PartitionWatermark::take(input)).transpose()?,
        })
    };
    decode_row_with(version, value, take).map_err(|cause| ReadRowError::row("partition", key, cause))
}

fn key_of(kind: RowKind, partition: &PartitionId) -> Bytes {
    let mut key = key::prefix(kind);
    key::put_text(&mut key, partition.source.as_str());
    key::put_text(&mut key, &partition.topic);
    key.extend_from_slice(&partition.number.to_be_bytes());
    key.into()
}
