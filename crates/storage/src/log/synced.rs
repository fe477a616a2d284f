//! The sync marker, a file that records how far the Raft log was durable at the last checkpoint or graceful shutdown.
//! Layout: `version u8 | segment u64 | offset u64 | checksum u32`, little endian.
//!
//! The log alone cannot distinguish a write that a crash tore from durable data that was damaged later. With the
//! marker, damage before the last checkpoint, or anywhere in a cleanly closed log, is never mistaken for a torn write.

use std::io;

use super::disk::LogDisk;

const NAME: &str = "synced";
const TEMPORARY_NAME: &str = "synced.new";
const VERSION: u8 = 1;
const LEN: usize = 21;

/// A byte position in the log's numbered segment files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LogPosition {
    pub segment: u64,
    /// One past the last durable byte.
    pub offset: u64,
}

/// Replaces the marker atomically and durably.
pub(super) fn write(disk: &dyn LogDisk, position: LogPosition) -> io::Result<()> {
    let mut bytes = vec![VERSION];
    bytes.extend_from_slice(&position.segment.to_le_bytes());
    bytes.extend_from_slice(&position.offset.to_le_bytes());
    let checksum = crc32fast::hash(&bytes);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    let file = disk.create(TEMPORARY_NAME)?;
    file.write_at(&bytes, 0)?;
    file.sync()?;
    disk.rename(TEMPORARY_NAME, NAME)?;
    disk.sync_directory()
}

/// Reads the marker, or returns `None` if it is not among the directory's file `names`. A corrupt marker is an error,
/// because it was synced before it was renamed into place.
pub(super) fn read(disk: &dyn LogDisk, names: &[String]) -> io::Result<Option<LogPosition>> {
    if !names.iter().any(|name| name == NAME) {
        return Ok(None);
    }
    let mut bytes = [0; LEN];
    disk.open(NAME)?.read_at(&mut bytes, 0)?;
    let (content, checksum) = bytes.split_at(LEN - 4);
    if content[0] != VERSION || checksum != crc32fast::hash(content).to_le_bytes() {
        let reason = format!("{}/{NAME} is damaged: rebuild this node from its peers", disk.describe());
        return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    }
    let number = |at: usize| content[at..at + 8].iter().rev().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
    Ok(Some(LogPosition { segment: number(1), offset: number(9) }))
}
