//! Adds snapshots to a sled tree, which has none of its own.
//!
//! Each open snapshot keeps the original value of every row that has changed since it was taken. A reader checks those
//! first, and then the tree. A write saves the originals and changes the tree under one lock, so readers see a batch
//! entirely or not at all. Without an open snapshot, a write has no extra cost.

use std::cmp::Ordering;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, Weak};

use baton_ports::record_store::{KeyRange, RecordError, Records, Row, Rows, check_keys, until_error};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use sled::IVec;

use super::to_record_error;

/// The rows that a range reads per lock acquisition: enough to amortise the lock, and few enough not to stall writers.
const PAGE_ROWS_MAX: usize = 128;

/// The values that changed rows had when a snapshot was taken. `None` means that the row did not exist.
type OriginalRows = BTreeMap<Bytes, Option<Bytes>>;

/// A tree and the snapshots that are open on it.
pub(super) struct VersionedTree {
    tree: sled::Tree,
    snapshots: RwLock<Vec<Weak<RwLock<OriginalRows>>>>,
}

impl VersionedTree {
    pub(super) fn new(tree: sled::Tree) -> Self {
        Self { tree, snapshots: RwLock::default() }
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        let value = self.tree.get(key).map_err(|e| to_record_error("read a record", e))?;
        Ok(value.map(|value| copied(&value)))
    }

    pub(super) fn write(&self, writes: &[RowWrite]) -> Result<(), RecordError> {
        check_keys(writes)?;
        let mut snapshots = self.snapshots.write().unwrap_or_else(PoisonError::into_inner);
        snapshots.retain(|snapshot| snapshot.strong_count() > 0);
        for originals in snapshots.iter().filter_map(Weak::upgrade) {
            let mut originals = originals.write().unwrap_or_else(PoisonError::into_inner);
            for row in writes {
                if !originals.contains_key(&row.key) {
                    originals.insert(row.key.clone(), self.get(&row.key)?);
                }
            }
        }
        let mut batch = sled::Batch::default();
        for row in writes {
            match &row.value {
                Some(value) => batch.insert(row.key.as_ref(), value.as_ref()),
                None => batch.remove(row.key.as_ref()),
            }
        }
        self.tree.apply_batch(batch).map_err(|e| to_record_error("write records", e))
    }

    pub(super) fn snapshot(self: &Arc<Self>) -> SledSnapshot {
        let originals = Arc::new(RwLock::new(OriginalRows::new()));
        let mut snapshots = self.snapshots.write().unwrap_or_else(PoisonError::into_inner);
        // Prune here as well as in `write`, or the list of a keyspace that is only read would grow without bound.
        snapshots.retain(|snapshot| snapshot.strong_count() > 0);
        snapshots.push(Arc::downgrade(&originals));
        drop(snapshots);
        SledSnapshot { versioned: self.clone(), originals }
    }

    /// Returns a guard that blocks writers while a reader combines a snapshot's original rows with the tree.
    fn block_writers(&self) -> RwLockReadGuard<'_, Vec<Weak<RwLock<OriginalRows>>>> {
        self.snapshots.read().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The rows of a tree at one instant.
#[derive(Clone)]
pub(super) struct SledSnapshot {
    versioned: Arc<VersionedTree>,
    originals: Arc<RwLock<OriginalRows>>,
}

impl Records for SledSnapshot {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        let _guard = self.versioned.block_writers();
        let originals = self.originals.read().unwrap_or_else(PoisonError::into_inner);
        originals.get(key).map_or_else(|| self.versioned.get(key), |value| Ok(value.clone()))
    }

    fn range(&self, range: KeyRange) -> Rows {
        until_error(PagedRange {
            snapshot: self.clone(),
            rest: Some(range),
            page_rows: 1,
            first: VecDeque::new(),
            last: VecDeque::new(),
        })
    }
}

impl SledSnapshot {
    /// Reads up to `rows` rows from one end of `range`, outermost first.
    fn page(&self, range: &KeyRange, from: RangeEnd, rows: usize) -> Result<VecDeque<Row>, RecordError> {
        let bounds = (range.start.clone(), range.end.clone());
        let _guard = self.versioned.block_writers();
        let originals = self.originals.read().unwrap_or_else(PoisonError::into_inner);
        let changed = originals.range::<Bytes, _>(bounds.clone());
        let stored = self.versioned.tree.range::<Bytes, _>(bounds);
        match from {
            RangeEnd::First => merge(changed, stored, Ordering::Less, rows),
            RangeEnd::Last => merge(changed.rev(), stored.rev(), Ordering::Greater, rows),
        }
    }
}

/// The end from which a range is read.
#[derive(Debug, Clone, Copy)]
enum RangeEnd {
    /// The smallest key.
    First,
    /// The greatest key.
    Last,
}

/// Merges the original values of `changed` rows with the tree's `stored` rows into one page. If both have a key, the
/// original wins. `earlier` is `Less` for ascending order and `Greater` for descending order.
fn merge<'a>(
    changed: impl Iterator<Item = (&'a Bytes, &'a Option<Bytes>)>,
    stored: impl Iterator<Item = sled::Result<(IVec, IVec)>>,
    earlier: Ordering,
    rows: usize,
) -> Result<VecDeque<Row>, RecordError> {
    let mut changed = changed.peekable();
    let mut stored = stored.peekable();
    let mut page = VecDeque::with_capacity(rows);
    while page.len() < rows {
        let order = match (changed.peek(), stored.peek()) {
            (None, None) => break,
            (Some((key, _)), Some(Ok((other, _)))) => key.as_ref().cmp(other.as_ref()),
            (Some(_), None) => earlier,
            (None, Some(_)) | (_, Some(Err(_))) => earlier.reverse(),
        };
        if order == earlier.reverse() {
            let Some(row) = stored.next() else { break };
            let (key, value) = row.map_err(|e| to_record_error("read records in order", e))?;
            page.push_back(Row { key: copied(&key), value: copied(&value) });
            continue;
        }
        if order == Ordering::Equal {
            stored.next();
        }
        if let Some((key, Some(value))) = changed.next() {
            page.push_back(Row { key: key.clone(), value: value.clone() });
        }
    }
    Ok(page)
}

/// A range, read page by page from both ends.
struct PagedRange {
    snapshot: SledSnapshot,
    /// The unread part of the range; `None` after the last page or an error.
    rest: Option<KeyRange>,
    /// The size of the next page. It starts small, because many readers want only the first row.
    page_rows: usize,
    /// Buffered rows that precede `rest`, in ascending order.
    first: VecDeque<Row>,
    /// Buffered rows that follow `rest`, in descending order.
    last: VecDeque<Row>,
}

impl PagedRange {
    fn read(&mut self, from: RangeEnd) -> Result<VecDeque<Row>, RecordError> {
        let Some(range) = self.rest.take().filter(|range| !range.is_empty()) else { return Ok(VecDeque::new()) };
        let rows = self.page_rows;
        self.page_rows = PAGE_ROWS_MAX.min(4 * rows);
        let page = self.snapshot.page(&range, from, rows)?;
        if let Some(read) = page.back().filter(|_| page.len() == rows) {
            let cut = Bound::Excluded(read.key.clone());
            self.rest = Some(match from {
                RangeEnd::First => KeyRange { start: cut, end: range.end },
                RangeEnd::Last => KeyRange { start: range.start, end: cut },
            });
        }
        Ok(page)
    }
}

impl Iterator for PagedRange {
    type Item = Result<Row, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.first.is_empty() {
            match self.read(RangeEnd::First) {
                Ok(page) => self.first = page,
                Err(error) => return Some(Err(error)),
            }
        }
        self.first.pop_front().or_else(|| self.last.pop_back()).map(Ok)
    }
}

impl DoubleEndedIterator for PagedRange {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.last.is_empty() {
            match self.read(RangeEnd::Last) {
                Ok(page) => self.last = page,
                Err(error) => return Some(Err(error)),
            }
        }
        self.last.pop_front().or_else(|| self.first.pop_back()).map(Ok)
    }
}

fn copied(bytes: &IVec) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

#[cfg(test)]
mod tests;
