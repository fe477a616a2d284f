//! Buffers a replica's applied rows until they are flushed to its keyspace, and gives readers a merged view of both.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_ports::record_store::{KeyRange, RecordError, Records, Row, Rows, until_error};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::rows::AppliedState;

/// The capacity, in payload bytes of log entries. After a crash, the buffered entries are applied again from the log.
const BYTES_MAX: usize = 512 << 10;

/// The latest value of each changed key. `None` is a deletion.
type Changes = BTreeMap<Bytes, Option<Bytes>>;

/// The rows that a replica has applied and not flushed.
pub(super) struct WriteBuffer {
    /// Shared with readers.
    sorted: Arc<Changes>,
    /// Writes that are newer than `sorted`, in the order in which they were applied. Only a read sorts them, and most
    /// are flushed before one comes.
    unsorted: Vec<RowWrite>,
    bytes: usize,
    /// The applied state as of the last flush.
    pub(super) flushed: AppliedState,
}

impl WriteBuffer {
    /// Creates an empty buffer for a keyspace in the state `flushed`.
    pub(super) fn new(flushed: AppliedState) -> Self {
        Self { sorted: Arc::default(), unsorted: Vec::new(), bytes: 0, flushed }
    }

    /// Returns whether `bytes` more of entries fit without a flush.
    pub(super) fn has_room(&self, bytes: usize) -> bool {
        self.bytes + bytes <= BYTES_MAX
    }

    /// Buffers the rows of entries whose payloads total `bytes`, and returns the added rows.
    pub(super) fn push(&mut self, rows: Vec<RowWrite>, bytes: usize) -> &[RowWrite] {
        let before = self.unsorted.len();
        self.bytes += bytes;
        self.unsorted.extend(rows);
        &self.unsorted[before..]
    }

    /// Returns all buffered writes. If a key occurs several times, the last write wins.
    pub(super) fn rows(&self) -> Vec<RowWrite> {
        let sorted = self.sorted.iter().map(|(key, value)| RowWrite { key: key.clone(), value: value.clone() });
        sorted.chain(self.unsorted.iter().cloned()).collect()
    }

    /// Returns a view of `flushed`, a snapshot of the keyspace, with the buffered rows on top.
    pub(super) fn overlay(&mut self, flushed: Arc<dyn Records>) -> Arc<dyn Records> {
        if !self.unsorted.is_empty() {
            Arc::make_mut(&mut self.sorted).extend(self.unsorted.drain(..).map(|row| (row.key, row.value)));
        }
        if self.sorted.is_empty() { flushed } else { Arc::new(Overlay { buffered: self.sorted.clone(), flushed }) }
    }
}

struct Overlay {
    buffered: Arc<Changes>,
    flushed: Arc<dyn Records>,
}

impl Records for Overlay {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        self.buffered.get(key).map_or_else(|| self.flushed.get(key), |value| Ok(value.clone()))
    }

    fn range(&self, range: KeyRange) -> Rows {
        if range.is_empty() {
            return Box::new(std::iter::empty());
        }
        let buffered = self.buffered.range::<Bytes, _>((range.start.as_ref(), range.end.as_ref()));
        let buffered: Vec<Change> = buffered.map(|(key, value)| (key.clone(), value.clone())).collect();
        let flushed = self.flushed.range(range);
        if buffered.is_empty() {
            return flushed;
        }
        until_error(MergingRows { buffered: buffered.into_iter(), flushed, peeked_front: None, peeked_back: None })
    }
}

type Change = (Bytes, Option<Bytes>);

/// A merging iterator over buffered changes and the flushed rows under them.
struct MergingRows {
    buffered: std::vec::IntoIter<Change>,
    flushed: Rows,
    /// A flushed row that `next` has read but not yet returned, because a buffered change comes first.
    peeked_front: Option<Row>,
    /// The counterpart of `peeked_front` for `next_back`.
    peeked_back: Option<Row>,
}

impl Iterator for MergingRows {
    type Item = Result<Row, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let row = self
                .peeked_front
                .take()
                .map(Ok)
                .or_else(|| self.flushed.next())
                .or_else(|| self.peeked_back.take().map(Ok));
            let Some((key, _)) = self.buffered.as_slice().first() else { return row };
            match row {
                Some(Ok(row)) if row.key > *key => self.peeked_front = Some(row),
                Some(Ok(row)) if row.key == *key => {}
                None => {}
                row => return row,
            }
            if let (key, Some(value)) = self.buffered.next()? {
                return Some(Ok(Row { key, value }));
            }
        }
    }
}

impl DoubleEndedIterator for MergingRows {
    fn next_back(&mut self) -> Option<Self::Item> {
        loop {
            let row = self
                .peeked_back
                .take()
                .map(Ok)
                .or_else(|| self.flushed.next_back())
                .or_else(|| self.peeked_front.take().map(Ok));
            let Some((key, _)) = self.buffered.as_slice().last() else { return row };
            match row {
                Some(Ok(row)) if row.key < *key => self.peeked_back = Some(row),
                Some(Ok(row)) if row.key == *key => {}
                None => {}
                row => return row,
            }
            if let (key, Some(value)) = self.buffered.next_back()? {
                return Some(Ok(Row { key, value }));
            }
        }
    }
}

#[cfg(test)]
mod tests;
