//! The interface to a node's key-value store: named keyspaces of ordered rows, written in atomic batches.
//!
//! Every engine keeps these invariants, which one conformance suite checks:
//!
//! * A batch is atomic, both for readers and across a crash.
//! * A crash may lose batches until [`RecordStore::persist`] returns, but the surviving batches are always a prefix.
//!   Only creating or dropping a keyspace may become durable ahead of earlier batches.
//! * A range and a [`Keyspace::snapshot`] see the rows as of their creation, and block no writer.
//! * A dropped keyspace stays gone after a reopen.
//!
//! Every call may block on the disk. Call from storage threads, never from an async worker or an actor.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

/// The longest key that every engine supports. Keys must not be empty.
pub const KEY_BYTES_MAX: usize = 65_535;

/// A store of named keyspaces. It is closed when it and every keyspace and snapshot of it are dropped.
pub trait RecordStore: Send + Sync + 'static {
    /// Opens the keyspace `name`, and creates it if there is none.
    fn open(&self, name: &KeyspaceName) -> Result<Arc<dyn Keyspace>, RecordError>;

    /// Returns the names of all keyspaces, in order.
    fn names(&self) -> Result<Vec<KeyspaceName>, RecordError>;

    /// Drops a keyspace with all its rows, if it exists. Its remaining handles and snapshots must no longer be used.
    fn drop_keyspace(&self, name: &KeyspaceName) -> Result<(), RecordError>;

    /// Returns when every batch that was written before the call is on the disk, in all keyspaces.
    fn persist(&self) -> Result<(), RecordError>;

    /// Rewrites the store until no file has a row that was deleted or overwritten before the call. Reads and writes
    /// continue meanwhile. It can take hours, and waits for older snapshots to be dropped.
    fn scrub(&self, _observer: &ScrubObserver) -> Result<(), ScrubError> {
        Err(ScrubError::Unsupported)
    }
}

/// Called repeatedly with what a scrub is waiting for, if anything. Returning `false` cancels the scrub.
pub type ScrubObserver = dyn Fn(Option<ScrubWait>) -> bool;

/// What a scrub is waiting for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScrubWait {
    /// Snapshots that can still see the old rows.
    Readers,
    /// Room for a second copy of what is rewritten next.
    DiskSpace,
    /// Entries of the Raft log that are not committed yet, or that another replica still needs.
    Log,
}

/// Why a scrub did not finish.
#[derive(Debug, thiserror::Error)]
pub enum ScrubError {
    /// Only fjall can be made to rewrite its files.
    #[error("sled cannot remove deleted data: replace this node with one that has `storage.customers = \"fjall\"`")]
    Unsupported,
    /// The observer cancelled the scrub.
    #[error("the scrub was cancelled")]
    Cancelled,
    /// The store failed.
    #[error(transparent)]
    Store(#[from] RecordError),
}

/// One set of ordered rows.
pub trait Keyspace: Records {
    /// Writes the rows as one atomic batch, in which the last write of a key wins. They are durable only after
    /// [`RecordStore::persist`]. A key that is empty or longer than [`KEY_BYTES_MAX`] fails the whole batch.
    fn write(&self, writes: &[RowWrite]) -> Result<(), RecordError>;

    /// Returns an immutable view of the current rows. Drop it soon, because it costs memory as rows change.
    fn snapshot(&self) -> Result<Arc<dyn Records>, RecordError>;

    /// Returns the approximate size of the rows on disk, or 0 if the engine cannot measure it.
    fn disk_bytes(&self) -> u64;
}

/// Rows that can be read: a keyspace as it is now, or a snapshot of one.
pub trait Records: Send + Sync {
    /// Returns the value of a key.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError>;

    /// Returns a lazy iterator over the rows of `range`, which ends after an error.
    fn range(&self, range: KeyRange) -> Rows;
}

/// A double-ended iterator over rows in key order. Reading a few rows from both ends costs little more than from one.
pub type Rows = Box<dyn DoubleEndedIterator<Item = Result<Row, RecordError>> + Send>;

/// One stored row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// Its key within the keyspace.
    pub key: Bytes,
    /// Its value.
    pub value: Bytes,
}

/// A range of keys, in byte order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyRange {
    /// The lower bound.
    pub start: Bound<Bytes>,
    /// The upper bound.
    pub end: Bound<Bytes>,
}

impl KeyRange {
    /// Every key.
    pub fn all() -> Self {
        Self { start: Bound::Unbounded, end: Bound::Unbounded }
    }

    /// The keys that start with `prefix`.
    pub fn prefix(prefix: impl Into<Bytes>) -> Self {
        let start: Bytes = prefix.into();
        let end = first_key_after_prefix(&start).map_or(Bound::Unbounded, Bound::Excluded);
        Self { start: Bound::Included(start), end }
    }

    /// The keys from `start` (inclusive) to `end` (exclusive).
    pub fn between(start: impl Into<Bytes>, end: impl Into<Bytes>) -> Self {
        Self { start: Bound::Included(start.into()), end: Bound::Excluded(end.into()) }
    }

    /// Moves the start to just after `key`, for the next page in ascending order.
    #[must_use]
    pub fn after(self, key: impl Into<Bytes>) -> Self {
        Self { start: Bound::Excluded(key.into()), end: self.end }
    }

    /// Moves the end to just before `key`, for the next page in descending order.
    #[must_use]
    pub fn before(self, key: impl Into<Bytes>) -> Self {
        Self { start: self.start, end: Bound::Excluded(key.into()) }
    }

    /// Whether a key is in the range.
    pub fn contains(&self, key: &Bytes) -> bool {
        RangeBounds::<Bytes>::contains(&(self.start.as_ref(), self.end.as_ref()), key)
    }

    /// Returns whether no key can be in the range. Check this before calling an engine, because engines treat inverted
    /// ranges differently.
    pub fn is_empty(&self) -> bool {
        match (&self.start, &self.end) {
            (Bound::Unbounded, _) | (_, Bound::Unbounded) => false,
            (Bound::Included(start), Bound::Included(end)) => start > end,
            (Bound::Included(start) | Bound::Excluded(start), Bound::Excluded(end))
            | (Bound::Excluded(start), Bound::Included(end)) => start >= end,
        }
    }
}

/// The smallest key that is greater than every key with this prefix; `None` when there is no such key.
fn first_key_after_prefix(prefix: &[u8]) -> Option<Bytes> {
    let last = prefix.iter().rposition(|byte| *byte != u8::MAX)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end.into())
}

/// The name of a keyspace: 1 to 100 characters from `a-z 0-9 . - _`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyspaceName(String);

impl KeyspaceName {
    /// The longest name, well below the limit of every engine (255).
    pub const LENGTH_MAX: usize = 100;

    /// Validates a name.
    pub fn new(name: impl Into<String>) -> Result<Self, KeyspaceNameError> {
        let name = name.into();
        let known = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || matches!(b, b'.' | b'-' | b'_');
        if name.is_empty() || name.len() > Self::LENGTH_MAX || !name.bytes().all(known) {
            return Err(KeyspaceNameError { name });
        }
        Ok(Self(name))
    }

    /// Returns the name as a string.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for KeyspaceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A string is not a valid keyspace name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid keyspace name `{name}`: expected 1 to 100 characters from a-z, 0-9, `.`, `-` and `_`")]
pub struct KeyspaceNameError {
    /// The invalid name.
    pub name: String,
}

impl Records for BTreeMap<Bytes, Bytes> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        Ok(Self::get(self, key).cloned())
    }

    fn range(&self, range: KeyRange) -> Rows {
        if range.is_empty() {
            return Box::new(std::iter::empty());
        }
        let rows = Self::range(self, (range.start, range.end))
            .map(|(key, value)| Ok(Row { key: key.clone(), value: value.clone() }));
        Box::new(rows.collect::<Vec<_>>().into_iter())
    }
}

/// Ends `rows` after its first error, because later rows cannot be trusted.
pub fn until_error(rows: impl DoubleEndedIterator<Item = Result<Row, RecordError>> + Send + 'static) -> Rows {
    Box::new(UntilError(Some(rows)))
}

struct UntilError<I>(Option<I>);

impl<I: DoubleEndedIterator<Item = Result<Row, RecordError>>> UntilError<I> {
    fn pull(&mut self, pull: impl FnOnce(&mut I) -> Option<I::Item>) -> Option<I::Item> {
        let row = pull(self.0.as_mut()?);
        if !matches!(row, Some(Ok(_))) {
            self.0 = None;
        }
        row
    }
}

impl<I: DoubleEndedIterator<Item = Result<Row, RecordError>>> Iterator for UntilError<I> {
    type Item = I::Item;

    fn next(&mut self) -> Option<Self::Item> {
        self.pull(I::next)
    }
}

impl<I: DoubleEndedIterator<Item = Result<Row, RecordError>>> DoubleEndedIterator for UntilError<I> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.pull(I::next_back)
    }
}

/// Fails if a key is empty or longer than [`KEY_BYTES_MAX`].
pub fn check_keys(writes: &[RowWrite]) -> Result<(), RecordError> {
    let refused = writes.iter().map(|row| row.key.len()).find(|length| !(1..=KEY_BYTES_MAX).contains(length));
    refused.map_or(Ok(()), |length| Err(RecordError::KeyLength { length }))
}

/// Why an operation on the record store failed.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// A key is empty or too long. Nothing of its batch was written.
    #[error("a record key is {length} bytes long: expected 1 to {KEY_BYTES_MAX}")]
    KeyLength {
        /// Its length.
        length: usize,
    },
    /// An I/O operation failed. After a failed write, the store rejects all writes until the process restarts.
    #[error("disk error while trying to {action}")]
    Io {
        /// What the store was doing.
        action: &'static str,
        /// The error from the disk or the engine.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// A file cannot be opened for syncing. No sync has failed, so a later successful sync can be trusted.
    #[error("cannot sync records to disk: too many open files")]
    TooManyOpenFiles,
    /// Stored data is corrupt.
    #[error("found corrupt records while trying to {action}: rebuild this replica from its peers or a snapshot")]
    Corrupt {
        /// What the store was doing.
        action: &'static str,
        /// The error from the engine.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

#[cfg(test)]
mod tests;
