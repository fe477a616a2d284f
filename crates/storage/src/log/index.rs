//! The index of a full segment (one file of the Raft log): the locations of its entries that are neither purged nor
//! truncated. With it, a starting node does not have to read the segment.
//!
//! A checkpoint writes it to `<segment>.index`, as one frame with an `Entry` record for each group. The record's number
//! is the index of the group's first entry, and its bytes are `offset u32 | length u32` of each entry. The file is a
//! cache and is not synced: if it is missing or damaged, the node reads the segment.

use std::collections::BTreeMap;

use super::frame;
use super::group::{EntryLocation, GroupLog};
use super::record::{LogRecord, LogRecordKind};

const SUFFIX: &str = ".index";

/// The locations of one Raft group's consecutive entries in a segment, starting at index `first`.
pub(super) struct IndexedEntries {
    pub group: u32,
    pub first: u64,
    pub locations: Vec<EntryLocation>,
}

/// Returns the file name of a segment's index.
pub(super) fn name(segment: u64) -> String {
    format!("{segment:016}{SUFFIX}")
}

/// Parses the segment number from the name of an index file.
pub(super) fn segment_of(name: &str) -> Option<u64> {
    name.strip_suffix(SUFFIX)?.parse().ok()
}

pub(super) fn encode(segment: u64, groups: &BTreeMap<u32, GroupLog>) -> Vec<u8> {
    let mut file = Vec::new();
    frame::begin(&mut file);
    for (id, group) in groups {
        let (first, locations) = group.entries_in(segment);
        let numbers = locations.flat_map(|location| [location.offset, location.length]);
        let bytes: Vec<u8> = numbers.flat_map(u32::to_le_bytes).collect();
        LogRecord { kind: LogRecordKind::Entry, group: *id, number: first, bytes: &bytes }.encode(&mut file);
    }
    frame::seal(&mut file, segment, 0);
    file
}

/// Returns `None` if the file is damaged.
pub(super) fn decode(segment: u64, file: &[u8]) -> Option<Vec<IndexedEntries>> {
    let mut rest = frame::payload_at(file, segment, 0)?;
    let mut all = Vec::new();
    while !rest.is_empty() {
        let record = LogRecord::decode(&mut rest)?;
        let (numbers, _) = record.bytes.as_chunks();
        let locations = numbers.as_chunks().0.iter().map(|&[offset, length]| EntryLocation {
            segment,
            offset: u32::from_le_bytes(offset),
            length: u32::from_le_bytes(length),
        });
        all.push(IndexedEntries { group: record.group, first: record.number, locations: locations.collect() });
    }
    Some(all)
}
