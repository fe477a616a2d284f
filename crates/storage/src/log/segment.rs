//! The name and header of a segment, which is one file of the Raft log. Segments are numbered from 1 without gaps, and
//! only the last is written to.
//!
//! Layout: `BatonLog | format version u32 | 0 u32 | frames`. The first frame is the *table*. It records where the
//! previous segment ends, and each group's range of entries, purge point and metadata rows. A replay can therefore
//! start at any segment, segments before the oldest unpurged entry can be deleted, and an idle group pins only the
//! segments with its entries.

use super::frame;
use super::group::GroupLog;
use super::record::{LogRecord, LogRecordKind};

/// The length of the header that precedes the first frame.
pub(super) const FILE_HEADER_LEN: usize = 16;
/// The format version that this release writes and reads.
pub(super) const FORMAT_VERSION: u32 = 1;

const MAGIC: [u8; 8] = *b"BatonLog";
const SUFFIX: &str = ".log";
const SPARE_PREFIX: &str = "spare-";

/// Returns the file name of a segment.
pub(super) fn name(segment: u64) -> String {
    format!("{segment:016}{SUFFIX}")
}

/// Returns the name of a spare: an obsolete segment file that is kept for reuse.
pub(super) fn spare_name(segment: u64) -> String {
    format!("{SPARE_PREFIX}{segment:016}")
}

/// Returns whether `name` is that of a spare file.
pub(super) fn is_spare(name: &str) -> bool {
    name.starts_with(SPARE_PREFIX)
}

/// Parses the segment number from a file name.
pub(super) fn number(name: &str) -> Option<u64> {
    name.strip_suffix(SUFFIX).filter(|digits| digits.len() == 16)?.parse().ok().filter(|number| *number > 0)
}

/// Encodes the start of a new segment: the file header and the table.
pub(super) fn encode_preamble<'a>(
    segment: u64,
    previous_end: u64,
    groups: impl Iterator<Item = (u32, &'a GroupLog)>,
) -> Vec<u8> {
    let mut table = Vec::new();
    frame::begin(&mut table);
    LogRecord { kind: LogRecordKind::Opened, group: 0, number: previous_end, bytes: &[] }.encode(&mut table);
    for (id, group) in groups {
        encode_group(id, group, &mut table);
    }
    frame::seal(&mut table, segment, FILE_HEADER_LEN as u64);
    let mut bytes = Vec::with_capacity(FILE_HEADER_LEN + table.len());
    bytes.extend_from_slice(&MAGIC);
    bytes.extend_from_slice(&FORMAT_VERSION.to_le_bytes());
    bytes.extend_from_slice(&0_u32.to_le_bytes());
    bytes.extend_from_slice(&table);
    bytes
}

/// Returns a description of the problem if a segment's magic bytes or format version are wrong.
pub(super) fn header_problem(bytes: &[u8]) -> Option<String> {
    let (magic, rest) = bytes.split_at_checked(MAGIC.len())?;
    if magic != MAGIC {
        return Some("the file does not start with a log segment header".to_owned());
    }
    let Some(version) = rest.first_chunk().map(|bytes| u32::from_le_bytes(*bytes)) else {
        return Some("its header is truncated".to_owned());
    };
    (version != FORMAT_VERSION)
        .then(|| format!("its format version is {version}, but this build reads version {FORMAT_VERSION}"))
}

fn encode_group(id: u32, group: &GroupLog, table: &mut Vec<u8>) {
    if let Some(purged) = group.purged() {
        LogRecord { kind: LogRecordKind::Purge, group: id, number: purged.through, bytes: &purged.mark }.encode(table);
    }
    let end = group.durable_end().to_le_bytes();
    LogRecord { kind: LogRecordKind::Span, group: id, number: group.durable_first(), bytes: &end }.encode(table);
    for (row, value) in group.rows() {
        LogRecord { kind: LogRecordKind::Row, group: id, number: row.number(), bytes: value }.encode(table);
    }
}
