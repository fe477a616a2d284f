//! Applied rows that are not yet flushed to the keyspace, and both read as one.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_ports::record_store::{KeyRange, RecordError, Records, Row, Rows, until_error};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::rows::AppliedState;

/// Bytes of entries whose rows are buffered. After a crash as much of the log is applied again.
const BYTES_MAX: usize = 512 << 10;

/// What each row has become; `None`: it is deleted.
type Changes = BTreeMap<Bytes, Option<Bytes>>;

/// The rows that a replica has applied and not flushed.
pub(super) struct WriteBuffer {
    /// Shared with readers.
    sorted: Arc<Changes>,
    /// Newer ones, in the order in which they were applied. They are sorted only for a reader; most are flushed before there is one.
    unsorted: Vec<RowWrite>,
    bytes: usize,
    /// What the keyspace says of itself.
    pub(super) flushed: AppliedState,
}

impl WriteBuffer {
    /// An empty buffer above a keyspace that says `flushed`.
    pub(super) fn above(flushed: AppliedState) -> Self {
        Self { sorted: Arc::default(), unsorted: Vec::new(), bytes: 0, flushed }
    }

    /// Whether entries of so many bytes fit in before it must be flushed.
    pub(super) fn has_room(&self, bytes: usize) -> bool {
        self.bytes + bytes <= BYTES_MAX
    }

    /// Buffers the rows of entries of so many bytes, and gives them back.
    pub(super) fn push(&mut self, rows: Vec<RowWrite>, bytes: usize) -> &[RowWrite] {
        let before = self.unsorted.len();
        self.bytes += bytes;
        self.unsorted.extend(rows);
        &self.unsorted[before..]
    }

    /// All buffered rows. Of those with the same key the last one counts.
    pub(super) fn rows(&self) -> Vec<RowWrite> {
        let sorted = self.sorted.iter().map(|(key, value)| RowWrite { key: key.clone(), value: value.clone() });
        sorted.chain(self.unsorted.iter().cloned()).collect()
    }

    /// A snapshot of the keyspace with the buffered rows on top.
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
        until_error(MergingRows { buffered: buffered.into_iter(), flushed, first: None, last: None })
    }
}

type Change = (Bytes, Option<Bytes>);

/// A merging iterator over buffered changes and the flushed rows under them.
struct MergingRows {
    buffered: std::vec::IntoIter<Change>,
    flushed: Rows,
    /// A flushed row that was read from the beginning, and comes after a buffered change.
    first: Option<Row>,
    /// The same from the end.
    last: Option<Row>,
}

impl Iterator for MergingRows {
    type Item = Result<Row, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let row = self.first.take().map(Ok).or_else(|| self.flushed.next()).or_else(|| self.last.take().map(Ok));
            let Some((key, _)) = self.buffered.as_slice().first() else { return row };
            match row {
                Some(Ok(row)) if row.key > *key => self.first = Some(row),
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
            let row =
                self.last.take().map(Ok).or_else(|| self.flushed.next_back()).or_else(|| self.first.take().map(Ok));
            let Some((key, _)) = self.buffered.as_slice().last() else { return row };
            match row {
                Some(Ok(row)) if row.key < *key => self.last = Some(row),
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
