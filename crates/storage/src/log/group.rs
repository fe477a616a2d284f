//! The in-memory state of one Raft group's log: the disk locations of durable entries, the newest entries themselves,
//! and metadata rows such as the vote.
//!
//! ```text
//!            first                tail_first      durable end          end
//!   purged ──┤ ├── located on disk ────┼──────────────┤                │
//!                                      ├── tail: in memory, cached or not yet durable ──┤
//! ```
//!
//! * Every durable entry has a location, and every other entry is in the tail. A cached entry is in both.
//! * The `RaftLog` handle changes the entries that readers see immediately ([`GroupLog::push`],
//!   [`GroupLog::begin_truncation`]). The log thread updates the durable part later, in the same order.
//! * A *live* entry is one that is neither purged nor truncated.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use tokio::sync::watch;

use super::error::IndexGapError;
use super::record::MetadataRow;

/// The position of an entry's record in a segment file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct EntryLocation {
    pub segment: u64,
    pub offset: u32,
    pub length: u32,
}

/// The point up to which a group's oldest entries were removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PurgePoint {
    /// The index of the last purged entry.
    pub through: u64,
    /// Opaque bytes with which the consensus layer identifies that entry.
    pub mark: Bytes,
}

/// How far a group's log is durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DurableState {
    /// All entries below this index are durable.
    Below(u64),
    /// The log has stopped; nothing more becomes durable.
    Stopped,
}

/// The log of one Raft group. `lazy_rows` are readable, but are only written together with the group's next append.
#[derive(Debug)]
pub(super) struct GroupLog {
    first: u64,
    locations: VecDeque<EntryLocation>,
    tail_first: u64,
    tail: VecDeque<Bytes>,
    tail_bytes: usize,
    purged: Option<PurgePoint>,
    rows: BTreeMap<MetadataRow, Bytes>,
    lazy_rows: BTreeMap<MetadataRow, Bytes>,
    pending_truncations: u32,
    durable: watch::Sender<DurableState>,
}

impl EntryLocation {
    /// A placeholder for an entry in a segment that was not replayed at start-up. Unless a later record purges the
    /// entry or a segment index locates it, the entry is lost.
    pub(super) const UNRESOLVED: Self = Self { segment: 0, offset: 0, length: 0 };
}

impl Default for GroupLog {
    fn default() -> Self {
        Self {
            first: 0,
            locations: VecDeque::new(),
            tail_first: 0,
            tail: VecDeque::new(),
            tail_bytes: 0,
            purged: None,
            rows: BTreeMap::new(),
            lazy_rows: BTreeMap::new(),
            pending_truncations: 0,
            durable: watch::Sender::new(DurableState::Below(0)),
        }
    }
}

/// The visible state, which the `RaftLog` handle reads and changes.
impl GroupLog {
    pub(super) fn purged(&self) -> Option<&PurgePoint> {
        self.purged.as_ref()
    }

    /// Returns the index after the last visible entry.
    pub(super) fn end(&self) -> u64 {
        self.tail_first + self.tail.len() as u64
    }

    /// Returns the index of the first visible entry, or [`Self::end`] if there is none.
    pub(super) fn first(&self) -> u64 {
        self.first.min(self.end())
    }

    pub(super) fn row(&self, row: MetadataRow) -> Option<Bytes> {
        self.lazy_rows.get(&row).or_else(|| self.rows.get(&row)).cloned()
    }

    pub(super) fn put_lazy_row(&mut self, row: MetadataRow, value: Bytes) {
        self.lazy_rows.insert(row, value);
    }

    pub(super) fn durable(&self) -> watch::Receiver<DurableState> {
        self.durable.subscribe()
    }

    /// Makes `entries` visible, starting at `index`. They must follow the last entry, except that an empty log that was
    /// never purged can start at any index.
    pub(super) fn push(&mut self, group: u32, index: u64, entries: &[Bytes]) -> Result<(), IndexGapError> {
        let is_new = self.purged.is_none() && self.locations.is_empty() && self.tail.is_empty();
        if is_new && self.pending_truncations == 0 {
            self.first = index;
            self.tail_first = index;
        }
        if index != self.end() {
            return Err(IndexGapError { group, expected: self.end(), found: index });
        }
        self.tail_bytes += entries.iter().map(Bytes::len).sum::<usize>();
        self.tail.extend(entries.iter().cloned());
        Ok(())
    }

    /// Hides the entries from `end` on. The log thread calls [`GroupLog::truncate`] once the truncation is durable.
    pub(super) fn begin_truncation(&mut self, end: u64) {
        self.pending_truncations += 1;
        while self.tail_first + self.tail.len() as u64 > end {
            let Some(entry) = self.tail.pop_back() else { break };
            self.tail_bytes -= entry.len();
        }
        if self.tail.is_empty() {
            self.tail_first = self.tail_first.min(end.max(self.purged_end()));
        }
    }

    /// Returns a visible entry if it is still in memory.
    pub(super) fn in_memory(&self, index: u64) -> Option<Bytes> {
        let at = usize::try_from(index.checked_sub(self.tail_first)?).ok()?;
        self.tail.get(at).cloned()
    }

    /// Returns the location of a durable entry.
    pub(super) fn location(&self, index: u64) -> Option<EntryLocation> {
        let at = usize::try_from(index.checked_sub(self.first)?).ok()?;
        self.locations.get(at).copied()
    }

    fn purged_end(&self) -> u64 {
        self.purged.as_ref().map_or(0, |purged| purged.through + 1)
    }
}

/// The durable state, which the log thread and the replay at start-up change.
impl GroupLog {
    /// Returns the index after the last durable entry.
    pub(super) fn durable_end(&self) -> u64 {
        self.first + self.locations.len() as u64
    }

    pub(super) fn durable_first(&self) -> u64 {
        self.first
    }

    pub(super) fn rows(&self) -> &BTreeMap<MetadataRow, Bytes> {
        &self.rows
    }

    /// Returns the segment of the oldest live entry.
    pub(super) fn oldest_segment(&self) -> Option<u64> {
        self.locations.front().map(|location| location.segment)
    }

    /// Returns the index of the first live entry in `segment`, and the locations of all live entries in it.
    pub(super) fn entries_in(&self, segment: u64) -> (u64, impl Iterator<Item = &EntryLocation>) {
        let start = self.locations.partition_point(|location| location.segment < segment);
        let end = self.locations.partition_point(|location| location.segment <= segment);
        (self.first + start as u64, self.locations.range(start..end))
    }

    /// Sets the location of a live entry, unless a newer segment has already given it one.
    pub(super) fn resolve_location(&mut self, index: u64, location: EntryLocation) {
        let position = index.checked_sub(self.first).and_then(|position| usize::try_from(position).ok());
        if let Some(known) = position.and_then(|position| self.locations.get_mut(position))
            && *known == EntryLocation::UNRESOLVED
        {
            *known = location;
        }
    }

    /// Returns the first live entry that was not found in any segment.
    pub(super) fn first_missing(&self) -> Option<u64> {
        let at = self.locations.iter().position(|location| *location == EntryLocation::UNRESOLVED)?;
        Some(self.first + at as u64)
    }

    /// Records the location of a newly durable entry. Returns `false` if `index` does not follow the last durable
    /// entry.
    pub(super) fn push_location(&mut self, index: u64, location: EntryLocation) -> bool {
        if self.locations.is_empty() && self.purged.is_none() {
            self.first = index;
        }
        let follows = index == self.durable_end();
        if follows {
            self.locations.push_back(location);
        }
        follows
    }

    /// Sets the range of live entries at the start of the first replayed segment. Their locations are unresolved.
    pub(super) fn set_initial_range(&mut self, first: u64, end: u64) {
        self.first = first;
        self.locations = (first..end).map(|_| EntryLocation::UNRESOLVED).collect();
    }

    /// Forgets durable entries from `end` on.
    pub(super) fn truncate(&mut self, end: u64) {
        let keep = usize::try_from(end.saturating_sub(self.first)).unwrap_or(usize::MAX);
        self.locations.truncate(keep);
        if self.locations.is_empty() {
            self.first = self.first.min(end.max(self.purged_end()));
        }
    }

    /// Records that a truncation from [`GroupLog::begin_truncation`] is durable.
    pub(super) fn finish_truncation(&mut self) {
        self.pending_truncations = self.pending_truncations.saturating_sub(1);
    }

    /// Removes the entries up to and including `purged.through`, which may be beyond the end of the log.
    pub(super) fn purge(&mut self, purged: PurgePoint) {
        let first = purged.through + 1;
        if first <= self.purged_end() {
            return;
        }
        let purged_count = usize::try_from(first.saturating_sub(self.first)).unwrap_or(usize::MAX);
        self.locations.drain(..purged_count.min(self.locations.len()));
        self.first = if self.locations.is_empty() { first } else { self.first.max(first) };
        while self.tail_first < first {
            let Some(entry) = self.tail.pop_front() else { break };
            self.tail_bytes -= entry.len();
            self.tail_first += 1;
        }
        self.tail_first = self.tail_first.max(first);
        self.purged = Some(purged);
    }

    pub(super) fn put_row(&mut self, row: MetadataRow, value: Bytes) {
        self.rows.insert(row, value);
    }

    /// Turns the lazy rows into ordinary rows, and returns them for writing.
    pub(super) fn take_lazy_rows(&mut self) -> BTreeMap<MetadataRow, Bytes> {
        let lazy = std::mem::take(&mut self.lazy_rows);
        self.rows.extend(lazy.iter().map(|(row, value)| (*row, value.clone())));
        lazy
    }

    /// Evicts the oldest durable entries from memory until at most `bytes_max` remain.
    pub(super) fn shrink_tail(&mut self, bytes_max: usize) {
        while self.tail_bytes > bytes_max && self.pending_truncations == 0 && self.tail_first < self.durable_end() {
            let Some(entry) = self.tail.pop_front() else { break };
            self.tail_bytes -= entry.len();
            self.tail_first += 1;
        }
    }

    /// Makes exactly the durable entries visible, after the replay at start-up.
    pub(super) fn finish_replay(&mut self) {
        self.tail_first = self.durable_end();
        self.publish();
    }

    /// Notifies watchers of the durable end.
    pub(super) fn publish(&self) {
        self.durable.send_replace(DurableState::Below(self.durable_end()));
    }

    /// Notifies watchers that the log has stopped.
    pub(super) fn publish_stop(&self) {
        self.durable.send_replace(DurableState::Stopped);
    }
}
