//! Reads Raft log entries from memory or from segment files.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::disk::LogDiskFile;
use super::error::ReadLogError;
use super::group::EntryLocation;
use super::raft_log::RawLogEntry;
use super::record::{LogRecord, LogRecordKind, RECORD_HEADER_LEN};
use super::state::LogState;

/// Where to read an entry from. The file handle keeps the bytes readable even if a checkpoint removes the segment
/// meanwhile.
pub(super) enum EntrySource {
    InMemory(Bytes),
    OnDisk(Arc<dyn LogDiskFile>, EntryLocation),
}

impl LogState {
    /// Returns the index and source of each entry in `range`, up to about `bytes_max` but at least one if any exists.
    pub(super) fn locate_entries(&self, group: u32, range: Range<u64>, bytes_max: usize) -> Vec<(u64, EntrySource)> {
        let Some(group) = self.groups.get(&group) else { return Vec::new() };
        let first = range.start.max(group.first());
        let end = range.end.min(group.end());
        let find = |index| {
            if let Some(bytes) = group.in_memory(index) {
                return Some((bytes.len(), EntrySource::InMemory(bytes)));
            }
            let location = group.location(index)?;
            let file = self.segments.get(&location.segment)?.clone();
            Some((location.length as usize, EntrySource::OnDisk(file, location)))
        };
        let mut sources = Vec::new();
        let mut bytes: usize = 0;
        for index in first..end {
            let Some((length, source)) = find(index) else { break };
            bytes = bytes.saturating_add(length);
            if bytes > bytes_max && !sources.is_empty() {
                break;
            }
            sources.push((index, source));
        }
        sources
    }
}

/// Reads entries from their sources. Blocks if any is on disk.
pub(super) fn read_entries(group: u32, sources: Vec<(u64, EntrySource)>) -> Result<Vec<RawLogEntry>, ReadLogError> {
    let read = |(index, source)| match source {
        EntrySource::InMemory(bytes) => Ok(RawLogEntry { index, bytes }),
        EntrySource::OnDisk(file, location) => read_entry(group, index, file.as_ref(), location),
    };
    sources.into_iter().map(read).collect()
}

fn read_entry(
    group: u32,
    index: u64,
    file: &dyn LogDiskFile,
    location: EntryLocation,
) -> Result<RawLogEntry, ReadLogError> {
    let mut bytes = vec![0; location.length as usize];
    file.read_at(&mut bytes, u64::from(location.offset)).map_err(|source| ReadLogError::Disk {
        group,
        index,
        source,
    })?;
    let record = LogRecord::decode(&mut bytes.as_slice());
    let is_expected = record.is_some_and(|r| (r.kind, r.group, r.number) == (LogRecordKind::Entry, group, index));
    if !is_expected {
        return Err(ReadLogError::Damaged { group, index });
    }
    Ok(RawLogEntry { index, bytes: Bytes::from(bytes).slice(RECORD_HEADER_LEN..) })
}
