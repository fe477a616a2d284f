//! Rebuilds the state of every Raft group when the log is opened, from the index files of older segments and the
//! contents of the others.
//!
//! A segment file is a sequence of frames, one per batch. Its first frame is a *table* of all groups. Each frame is
//! synced before the next starts, so a crash can tear only the last frame of the last segment. Therefore:
//!
//! * Bytes after the last valid frame of the last segment are a torn tail. They were never acknowledged, and are
//!   overwritten.
//! * An invalid frame is corruption if a valid frame follows it, or if it precedes the position that the last
//!   checkpoint recorded as synced.
//! * A last segment with a torn table was being created. It is discarded, and the previous segment becomes the last.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use bytes::Bytes;

use super::disk::{LogDisk, LogDiskFile};
use super::error::OpenLogError;
use super::frame::{self, FRAME_HEADER_LEN};
use super::group::{EntryLocation, GroupLog, PurgePoint};
use super::index;
use super::index::IndexedEntries;
use super::record::{LogRecord, LogRecordKind, MetadataRow, RECORD_HEADER_LEN};
use super::segment::{self, FILE_HEADER_LEN};
use super::synced::{self, LogPosition};

/// The state of the log as recovered from disk.
pub(super) struct ReplayedLog {
    pub groups: BTreeMap<u32, GroupLog>,
    pub segments: BTreeMap<u64, Arc<dyn LogDiskFile>>,
    /// The position of the next frame; `None` if the log has no segment yet.
    pub end: Option<LogPosition>,
    /// The position up to which the log is known to be durable. Later bytes may be only in the page cache.
    pub synced: Option<LogPosition>,
    /// Files that are no longer part of the log, and should be deleted.
    pub stale_files: Vec<String>,
    /// The first segment without an index.
    pub first_unindexed: u64,
}

/// Reads and checks the log.
pub(super) fn replay(disk: &dyn LogDisk) -> Result<ReplayedLog, OpenLogError> {
    Replayer::new(disk)?.run()
}

/// A replay in progress.
struct Replayer<'a> {
    disk: &'a dyn LogDisk,
    segment_numbers: Vec<u64>,
    /// The content of the last segment that was replayed.
    newest_segment: Vec<u8>,
    result: ReplayedLog,
}

impl<'a> Replayer<'a> {
    fn new(disk: &'a dyn LogDisk) -> Result<Self, OpenLogError> {
        let names = disk.names().map_err(|e| disk_error(disk, e))?;
        let synced = synced::read(disk, &names).map_err(|e| disk_error(disk, e))?;
        let mut numbers: Vec<u64> = names.iter().filter_map(|name| segment::number(name)).collect();
        numbers.sort_unstable();
        // A crash while segments were being removed can leave older ones before a gap, so ignore those. If the gap is
        // instead a needed segment, `run` reports its entries as missing.
        let gap = numbers.windows(2).rposition(|pair| pair[0] + 1 != pair[1]);
        let numbers = numbers.split_off(gap.map_or(0, |at| at + 1));
        let is_kept = |name: &String| {
            segment::number(name).or(index::segment_of(name)).is_some_and(|number| numbers.contains(&number))
        };
        let stale_files = names.iter().filter(|name| is_log_file(name) && !is_kept(name)).cloned().collect();
        let result = ReplayedLog {
            groups: BTreeMap::new(),
            segments: BTreeMap::new(),
            end: None,
            synced,
            stale_files,
            first_unindexed: 1,
        };
        Ok(Self { disk, segment_numbers: numbers, newest_segment: Vec::new(), result })
    }

    fn run(mut self) -> Result<ReplayedLog, OpenLogError> {
        if let Some(synced) = self.result.synced
            && self.segment_numbers.last().is_none_or(|last| *last < synced.segment)
        {
            return Err(self.incomplete(format!("{} is missing", segment::name(synced.segment))));
        }
        let numbers = std::mem::take(&mut self.segment_numbers);
        let indexes: Vec<_> = numbers.iter().map_while(|number| self.read_index(*number)).collect();
        let (indexed, unindexed) = numbers.split_at(indexes.len());
        self.result.first_unindexed = unindexed.first().copied().unwrap_or(1);
        for number in indexed {
            let file = self.disk.open(&segment::name(*number)).map_err(|e| disk_error(self.disk, e))?;
            self.result.segments.insert(*number, file);
        }
        for number in unindexed {
            self.replay_segment(*number)?;
        }
        // Newest first, because an entry may have been truncated and written again.
        for IndexedEntries { group, first, locations } in indexes.into_iter().rev().flatten() {
            if let Some(group) = self.result.groups.get_mut(&group) {
                (first..).zip(locations).for_each(|(index, location)| group.resolve_location(index, location));
            }
        }
        if let Some(end) = self.result.end {
            self.check_tail(end)?;
        }
        for (id, group) in &mut self.result.groups {
            if let Some(index) = group.first_missing() {
                let reason = format!("entry {index} of group {id} is in a log segment that is missing");
                return Err(OpenLogError::Incomplete { directory: self.disk.describe(), reason });
            }
            group.finish_replay();
        }
        Ok(self.result)
    }

    /// Returns the index of a segment that was full at the last checkpoint, if it is readable.
    fn read_index(&self, number: u64) -> Option<Vec<IndexedEntries>> {
        self.result.synced.filter(|synced| number < synced.segment)?;
        let file = self.disk.open(&index::name(number)).ok()?;
        index::decode(number, &read_all(file.as_ref()).ok()?)
    }

    /// Replays one segment. The previous segment must end at the offset that this segment's table records.
    fn replay_segment(&mut self, number: u64) -> Result<(), OpenLogError> {
        let file = self.disk.open(&segment::name(number)).map_err(|e| disk_error(self.disk, e))?;
        let bytes = read_all(file.as_ref()).map_err(|e| disk_error(self.disk, e))?;
        let Some(table) = frame::payload_at(&bytes, number, FILE_HEADER_LEN) else {
            return self.segment_without_table(number, &bytes);
        };
        if let Some(reason) = segment::header_problem(&bytes) {
            return Err(self.damaged(number, 0, reason));
        }
        self.replay_table(number, table)?;
        let mut offset = FILE_HEADER_LEN + FRAME_HEADER_LEN + table.len();
        while let Some(payload) = frame::payload_at(&bytes, number, offset) {
            self.replay_frame(number, offset, payload)?;
            offset += FRAME_HEADER_LEN + payload.len();
        }
        self.result.segments.insert(number, file);
        self.result.end = Some(LogPosition { segment: number, offset: offset as u64 });
        self.newest_segment = bytes;
        Ok(())
    }

    /// Discards a segment whose creation was interrupted by a crash. Any other segment without a valid table is
    /// corrupt.
    fn segment_without_table(&mut self, number: u64, bytes: &[u8]) -> Result<(), OpenLogError> {
        let synced = self.result.synced.is_some_and(|synced| synced.segment >= number);
        let has_frames = frame::find_frame(bytes, number, 0).is_some();
        let lacks_predecessor = self.result.end.is_none() && number > 1;
        if synced || has_frames || lacks_predecessor {
            let offset = FILE_HEADER_LEN as u64;
            return Err(self.damaged(number, offset, "its first batch, the table of groups, is malformed"));
        }
        self.result.stale_files.push(segment::name(number));
        Ok(())
    }

    fn replay_table(&mut self, number: u64, table: &[u8]) -> Result<(), OpenLogError> {
        let frame_offset = FILE_HEADER_LEN as u64;
        let records = decode_all(table).ok_or_else(|| self.damaged(number, frame_offset, "a record is malformed"))?;
        let Some((_, LogRecord { kind: LogRecordKind::Opened, number: previous_end, .. })) = records.first() else {
            return Err(self.damaged(
                number,
                frame_offset,
                "the table of groups does not record where the previous segment ends",
            ));
        };
        if let Some(end) = self.result.end {
            if end.segment + 1 != number {
                return Err(self.incomplete(format!("{} is missing", segment::name(number - 1))));
            }
            if end.offset != *previous_end {
                let reason =
                    format!("the batch is malformed, but the segment should continue to offset {previous_end}");
                return Err(self.damaged(end.segment, end.offset, reason));
            }
        }
        let is_first_segment = self.result.end.is_none();
        for (_, record) in &records[1..] {
            self.replay_table_record(record, is_first_segment)
                .map_err(|reason| self.damaged(number, frame_offset, reason))?;
        }
        Ok(())
    }

    /// Applies or checks one record of a table. The first replayed table initialises the groups, and later ones must
    /// agree with the replayed state.
    fn replay_table_record(&mut self, record: &LogRecord<'_>, is_first_segment: bool) -> Result<(), String> {
        let group = self.result.groups.entry(record.group).or_default();
        if record.kind == LogRecordKind::Span {
            let end = record.bytes.try_into().map(u64::from_le_bytes).map_err(|_| "a span has no end")?;
            if is_first_segment {
                group.set_initial_range(record.number, end);
            } else if (group.durable_first(), group.durable_end()) != (record.number, end) {
                return Err(format!("the entries of group {} do not match the table of groups", record.group));
            }
            return Ok(());
        }
        if is_first_segment { apply(&mut self.result.groups, record, EntryLocation::UNRESOLVED) } else { Ok(()) }
    }

    fn replay_frame(&mut self, number: u64, offset: usize, payload: &[u8]) -> Result<(), OpenLogError> {
        let frame_offset = offset as u64;
        let records = decode_all(payload).ok_or_else(|| self.damaged(number, frame_offset, "a record is malformed"))?;
        for (at, record) in records {
            let start = offset + FRAME_HEADER_LEN + at;
            let location = u32::try_from(start).ok().zip(u32::try_from(RECORD_HEADER_LEN + record.bytes.len()).ok());
            let Some((offset, length)) = location else {
                return Err(self.damaged(number, frame_offset, "the segment is larger than 4 GiB"));
            };
            apply(&mut self.result.groups, &record, EntryLocation { segment: number, offset, length })
                .map_err(|reason| self.damaged(number, frame_offset, reason))?;
        }
        Ok(())
    }

    /// Checks that the bytes after `end` are at most a torn tail, and not corruption.
    fn check_tail(&self, end: LogPosition) -> Result<(), OpenLogError> {
        if let Some(synced) = self.result.synced.filter(|synced| *synced > end) {
            let reason = format!(
                "the batch is malformed, but a checkpoint recorded the log as durable up to offset {}",
                synced.offset
            );
            return Err(self.damaged(end.segment, end.offset, reason));
        }
        let from = usize::try_from(end.offset).expect("the offset lies in the bytes just read");
        match frame::find_frame(&self.newest_segment, end.segment, from) {
            Some(later) => {
                let reason = format!("the batch is malformed, but a later batch at offset {later} is intact");
                Err(self.damaged(end.segment, end.offset, reason))
            }
            None => Ok(()),
        }
    }

    fn damaged(&self, number: u64, offset: u64, reason: impl Into<String>) -> OpenLogError {
        let directory = self.disk.describe();
        let file = segment::name(number);
        OpenLogError::Damaged { directory, file, offset, reason: reason.into() }
    }

    fn incomplete(&self, reason: String) -> OpenLogError {
        OpenLogError::Incomplete { directory: self.disk.describe(), reason }
    }
}

/// Applies one record that is durable at `location`.
fn apply(groups: &mut BTreeMap<u32, GroupLog>, record: &LogRecord<'_>, location: EntryLocation) -> Result<(), String> {
    let id = record.group;
    let number = record.number;
    if record.kind == LogRecordKind::Drop {
        groups.remove(&id);
        return Ok(());
    }
    let group = groups.entry(id).or_default();
    match record.kind {
        LogRecordKind::Entry if !group.push_location(number, location) => {
            return Err(format!("entry {number} of group {id} does not follow the one before it"));
        }
        LogRecordKind::Entry => {}
        LogRecordKind::Truncate => group.truncate(number),
        LogRecordKind::Purge => group.purge(PurgePoint { through: number, mark: Bytes::copy_from_slice(record.bytes) }),
        LogRecordKind::Row => {
            let row =
                MetadataRow::from_number(number).ok_or_else(|| format!("row {number} of group {id} is unknown"))?;
            group.put_row(row, Bytes::copy_from_slice(record.bytes));
        }
        LogRecordKind::Opened | LogRecordKind::Span | LogRecordKind::Drop => {
            return Err(format!("{:?} is out of place", record.kind));
        }
    }
    Ok(())
}

/// Decodes the records of a frame, each with its offset in the payload. Returns `None` if one is malformed.
fn decode_all(payload: &[u8]) -> Option<Vec<(usize, LogRecord<'_>)>> {
    let mut rest = payload;
    let mut records = Vec::new();
    while !rest.is_empty() {
        let at = payload.len() - rest.len();
        records.push((at, LogRecord::decode(&mut rest)?));
    }
    Some(records)
}

fn is_log_file(name: &str) -> bool {
    segment::number(name).is_some() || segment::is_spare(name) || index::segment_of(name).is_some()
}

fn read_all(file: &dyn LogDiskFile) -> io::Result<Vec<u8>> {
    let size = usize::try_from(file.size()?).map_err(io::Error::other)?;
    let mut bytes = vec![0; size];
    file.read_at(&mut bytes, 0)?;
    Ok(bytes)
}

fn disk_error(disk: &dyn LogDisk, source: io::Error) -> OpenLogError {
    OpenLogError::Disk { directory: disk.describe(), source }
}
