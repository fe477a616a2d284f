//! A replica's rows as a stream of checksummed chunks, for a peer or a file.
//!
//! Rows are read lazily from an immutable view, so a snapshot costs nothing until it is consumed, and never blocks
//! applying. The replica's consensus state, such as its log position and membership, travels as ordinary rows.

pub(crate) mod file;
pub mod local;
pub(crate) mod outgoing;

use baton_ports::record_store::{KeyRange, RecordError, Records, Row, Rows};
use baton_shard_protocol::entry::RowWrite;

use self::outgoing::SnapshotPin;
use crate::type_config::TypeConfig;
use baton_storage::chunk::{ChunkError, RowChunk};

/// The last entry that a snapshot includes, and the membership as of that entry.
pub type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;

/// The most bytes of keys and values in a chunk. A larger row gets a chunk of its own.
const CHUNK_BYTES: usize = 1 << 20;

/// The rows of a replica at one instant, in chunks. Consume it on a storage thread, because it reads the disk.
pub struct SnapshotData {
    chunks: SnapshotChunks,
    /// Set for a transfer to a peer. Keeps the log after this snapshot from being purged.
    pub(crate) pin: Option<SnapshotPin>,
}

/// A lazy iterator over the chunks of a snapshot.
pub type SnapshotChunks = Box<dyn Iterator<Item = Result<RowChunk, SnapshotError>> + Send>;

impl SnapshotData {
    /// Creates a snapshot of all rows of a view.
    pub fn from_view(view: &dyn Records) -> Self {
        Self::from_ranges(view, [KeyRange::all()])
    }

    /// Creates a snapshot of some key ranges of a view.
    pub fn from_ranges(view: &dyn Records, ranges: impl IntoIterator<Item = KeyRange>) -> Self {
        Self::from_rows(ranges.into_iter().map(|range| view.range(range)).collect())
    }

    /// Creates a snapshot by concatenating row iterators.
    pub fn from_rows(runs: Vec<Rows>) -> Self {
        let rows = Box::new(runs.into_iter().flatten());
        Self::from_chunks(Chunker { rows, peeked: None, number: 0, ended: false })
    }

    /// Wraps chunks from a file or a peer. They are verified when they are read.
    pub fn from_chunks(chunks: impl Iterator<Item = Result<RowChunk, SnapshotError>> + Send + 'static) -> Self {
        Self { chunks: Box::new(chunks), pin: None }
    }

    /// Returns the chunks without decoding them, for sending or storing.
    pub fn into_chunks(self) -> SnapshotChunks {
        self.chunks
    }

    /// Returns the rows of each chunk, verifying that the chunks are consecutive and complete. The iterator ends after
    /// an error.
    pub fn chunks(self) -> impl Iterator<Item = Result<Vec<RowWrite>, SnapshotError>> {
        VerifiedChunks { chunks: self.chunks, next: 0, ended: false }
    }
}

impl std::fmt::Debug for SnapshotData {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SnapshotData")
    }
}

/// Why a snapshot cannot be read to its end.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The record store failed.
    #[error(transparent)]
    Records(#[from] RecordError),
    /// An I/O operation failed.
    #[error("a snapshot cannot be read")]
    Io(#[from] std::io::Error),
    /// A chunk is damaged.
    #[error("chunk {number} of a snapshot is damaged")]
    Chunk {
        /// The number of the chunk, from 0.
        number: u32,
        /// The kind of damage.
        #[source]
        source: ChunkError,
    },
    /// A chunk is missing or comes twice.
    #[error("received chunk {found} of a snapshot, but expected chunk {expected}")]
    OutOfOrder {
        /// The expected chunk number.
        expected: u32,
        /// The received chunk number.
        found: u32,
    },
    /// The snapshot ends before its last chunk.
    #[error("a snapshot ends before chunk {expected}")]
    Truncated {
        /// The number of the first missing chunk.
        expected: u32,
    },
}

/// Splits rows into chunks.
struct Chunker {
    rows: Rows,
    /// The row that did not fit into the previous chunk.
    peeked: Option<Row>,
    number: u32,
    ended: bool,
}

impl Iterator for Chunker {
    type Item = Result<RowChunk, SnapshotError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let chunk = self.next_chunk();
        self.ended = chunk.as_ref().map_or(true, |chunk| chunk.last);
        Some(chunk)
    }
}

impl Chunker {
    fn next_chunk(&mut self) -> Result<RowChunk, SnapshotError> {
        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut row = self.peeked.take().map_or_else(|| self.rows.next().transpose(), |row| Ok(Some(row)))?;
        while let Some(next) = row {
            let size = next.key.len() + next.value.len();
            if bytes + size > CHUNK_BYTES && !rows.is_empty() {
                self.peeked = Some(next);
                break;
            }
            bytes += size;
            rows.push(next);
            row = self.rows.next().transpose()?;
        }
        let number = self.number;
        self.number += 1;
        Ok(RowChunk::from_rows(number, self.peeked.is_none(), &rows))
    }
}

/// Decodes chunks, and checks that they are consecutive and end with one that is marked as last.
struct VerifiedChunks {
    chunks: SnapshotChunks,
    next: u32,
    ended: bool,
}

impl Iterator for VerifiedChunks {
    type Item = Result<Vec<RowWrite>, SnapshotError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let rows = self.verify_next();
        self.ended |= rows.is_err();
        Some(rows)
    }
}

impl VerifiedChunks {
    fn verify_next(&mut self) -> Result<Vec<RowWrite>, SnapshotError> {
        let expected = self.next;
        let chunk = self.chunks.next().ok_or(SnapshotError::Truncated { expected })??;
        if chunk.number != expected {
            return Err(SnapshotError::OutOfOrder { expected, found: chunk.number });
        }
        self.next += 1;
        self.ended = chunk.last;
        chunk.rows().map_err(|source| SnapshotError::Chunk { number: expected, source })
    }
}

#[cfg(test)]
mod tests;
