//! The records that make up a frame (one batch) of the Raft log. Each is `kind u8 | group u32 | number u64 | length u32
//! | checksum u32 | bytes`, little endian.
//!
//! | kind | number | bytes |
//! |---|---|---|
//! | `Opened` | end offset of the previous segment | none; first record of each segment |
//! | `Span` | index of the group's first entry | index after its last entry, `u64`; only in the frame of `Opened` |
//! | `Entry` | index | the encoded entry |
//! | `Truncate` | first removed index | none |
//! | `Purge` | last removed index | the consensus layer's id of that entry |
//! | `Row` | [`MetadataRow`] | the row's value |
//! | `Drop` | 0 | none; deletes the group |
//!
//! Each record has its own checksum over its header and bytes, so that a single entry can be verified without its
//! frame.

/// The length of the header that precedes a record's bytes.
pub(super) const RECORD_HEADER_LEN: usize = 21;

/// The key of a small value that a Raft group stores beside its entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum MetadataRow {
    /// The vote that the replica last granted.
    Vote = 1,
    /// The last log id known to be committed. It may lag.
    Committed = 2,
    /// How far the replica's record store was durable at the last checkpoint.
    Checkpoint = 3,
}

/// The type of a record. See the table in the module documentation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum LogRecordKind {
    Opened = 1,
    Span = 2,
    Entry = 3,
    Truncate = 4,
    Purge = 5,
    Row = 6,
    Drop = 7,
}

/// One record, borrowing its bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LogRecord<'a> {
    pub kind: LogRecordKind,
    pub group: u32,
    pub number: u64,
    pub bytes: &'a [u8],
}

impl MetadataRow {
    pub(super) fn from_number(number: u64) -> Option<Self> {
        [Self::Vote, Self::Committed, Self::Checkpoint].into_iter().find(|row| row.number() == number)
    }

    pub(super) fn number(self) -> u64 {
        self as u64
    }
}

impl LogRecord<'_> {
    /// Appends the record to a frame and returns its length.
    pub(super) fn encode(&self, out: &mut Vec<u8>) -> u32 {
        let length = u32::try_from(self.bytes.len()).expect("batches are limited to far less than 4 GiB");
        let start = out.len();
        out.push(self.kind as u8);
        out.extend_from_slice(&self.group.to_le_bytes());
        out.extend_from_slice(&self.number.to_le_bytes());
        out.extend_from_slice(&length.to_le_bytes());
        let checksum = checksum(&out[start..], self.bytes);
        out.extend_from_slice(&checksum.to_le_bytes());
        out.extend_from_slice(self.bytes);
        u32::try_from(out.len() - start).expect("batches are limited to far less than 4 GiB")
    }
}

impl<'a> LogRecord<'a> {
    /// Decodes the first record and advances `bytes` past it. Returns `None` if the record is truncated or corrupt.
    pub(super) fn decode(bytes: &mut &'a [u8]) -> Option<Self> {
        let (header, rest) = bytes.split_at_checked(RECORD_HEADER_LEN)?;
        let kind = LogRecordKind::from_byte(header[0])?;
        let group = u32::from_le_bytes(header[1..5].try_into().ok()?);
        let number = u64::from_le_bytes(header[5..13].try_into().ok()?);
        let length = u32::from_le_bytes(header[13..17].try_into().ok()?);
        let expected = u32::from_le_bytes(header[17..21].try_into().ok()?);
        let (payload, rest) = rest.split_at_checked(length as usize)?;
        if checksum(&header[..17], payload) != expected {
            return None;
        }
        *bytes = rest;
        Some(Self { kind, group, number, bytes: payload })
    }
}

impl LogRecordKind {
    fn from_byte(byte: u8) -> Option<Self> {
        [Self::Opened, Self::Span, Self::Entry, Self::Truncate, Self::Purge, Self::Row, Self::Drop]
            .into_iter()
            .find(|kind| *kind as u8 == byte)
    }
}

fn checksum(header: &[u8], bytes: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(header);
    hasher.update(bytes);
    hasher.finalize()
}
