//! Streams of rows, and their encoding as *pieces*, the records of backup files.

use std::pin::Pin;

use baton_shard_protocol::entry::RowWrite;
use baton_storage::chunk::RowChunk;
use bytes::{Buf, Bytes};
use futures::stream::{self, LocalBoxStream, StreamExt, TryStreamExt};

use crate::{BackupError, BackupErrorKind, PieceStream};

/// A piece ends with the row that brings it to this size.
pub const PIECE_BYTES: usize = 1 << 20;

pub(crate) type RowStream<'a> = LocalBoxStream<'a, Result<RowWrite, BackupError>>;

/// A piece of a log file: the group (u32, big endian), 1 for offsets or else 0, and a chunk.
#[derive(Debug)]
pub struct LogPiece {
    /// The group.
    pub group: u32,
    /// The rows are all of the shard's offsets, and not changes.
    pub is_offsets: bool,
    /// In the order in which they were applied.
    pub rows: Vec<RowWrite>,
}

impl LogPiece {
    /// Encodes the rows in as many pieces as they need.
    pub fn encode(&self) -> Vec<Bytes> {
        let header = [&self.group.to_be_bytes()[..], &[u8::from(self.is_offsets)]].concat();
        split(&self.rows, PIECE_BYTES).map(|chunk| [&header, &chunk[..]].concat().into()).collect()
    }

    pub(super) fn decode(mut piece: Bytes) -> Result<Self, BackupError> {
        let group = piece.try_get_u32().map_err(decode_error)?;
        let is_offsets = piece.try_get_u8().map_err(decode_error)? == 1;
        Ok(Self { group, is_offsets, rows: decode(piece)? })
    }
}

/// Encodes rows as chunks of about that size.
pub(super) fn split(rows: &[RowWrite], bytes_max: usize) -> impl Iterator<Item = Bytes> {
    let mut bytes = 0;
    let is_full = move |row: &RowWrite| {
        bytes = if bytes < bytes_max { bytes } else { 0 } + size(row);
        bytes >= bytes_max
    };
    rows.split_inclusive(is_full).map(|rows| RowChunk::from_writes(0, false, rows).into_compressed_bytes())
}

pub(crate) fn from_pieces(pieces: PieceStream<'_>) -> RowStream<'_> {
    pieces.map(|piece| Ok::<_, BackupError>(from_vec(decode(piece?)?))).try_flatten().boxed_local()
}

pub(crate) fn from_vec(rows: Vec<RowWrite>) -> RowStream<'static> {
    stream::iter(rows).map(Ok).boxed_local()
}

/// The pieces that a backup of these rows would have. The last row is in the piece that is marked as the last.
pub(crate) fn to_pieces(rows: RowStream<'_>) -> PieceStream<'_> {
    stream::try_unfold((rows.peekable(), Some(0)), async |(mut rest, number)| {
        let Some(number) = number else { return Ok(None) };
        let mut rows = Vec::new();
        let mut bytes = 0;
        let fits = |row: &Result<RowWrite, _>, bytes| bytes == 0 || bytes + row.as_ref().map_or(0, size) <= PIECE_BYTES;
        while let Some(row) = Pin::new(&mut rest).next_if(|row| fits(row, bytes)).await.transpose()? {
            bytes += size(&row);
            rows.push(row);
        }
        let is_last = Pin::new(&mut rest).peek().await.is_none();
        Ok(Some((
            RowChunk::from_writes(number, is_last, &rows).into_compressed_bytes(),
            (rest, (!is_last).then_some(number + 1)),
        )))
    })
    .boxed_local()
}

/// Merges runs that are ordered by key. Of equal keys, that of the latest run is kept.
pub(super) fn merge(mut runs: Vec<RowStream<'_>>) -> RowStream<'_> {
    if runs.len() <= 1 {
        return runs.pop().unwrap_or_else(|| from_vec(Vec::new()));
    }
    let newer = merge(runs.split_off(runs.len() / 2)).peekable();
    stream::unfold((merge(runs).peekable(), newer), async |(mut older, mut newer)| {
        let order = match (Pin::new(&mut older).peek().await, Pin::new(&mut newer).peek().await) {
            (Some(Ok(old)), Some(Ok(new))) => old.key.cmp(&new.key),
            (Some(Err(_)), _) | (_, None) => std::cmp::Ordering::Less,
            _ => std::cmp::Ordering::Greater,
        };
        if order.is_eq() {
            older.next().await;
        }
        let row = if order.is_lt() { older.next().await } else { newer.next().await }?;
        Some((row, (older, newer)))
    })
    .boxed_local()
}

pub(super) fn size(row: &RowWrite) -> usize {
    row.key.len() + row.value.as_ref().map_or(0, Bytes::len)
}

pub(crate) fn decode_error(error: impl std::fmt::Display) -> BackupError {
    BackupError::new(
        BackupErrorKind::Refused,
        format!("cannot decode the archive: {error}"),
        "use the version of Baton that wrote it",
    )
}

fn decode(piece: Bytes) -> Result<Vec<RowWrite>, BackupError> {
    RowChunk::from_bytes(piece).and_then(|chunk| chunk.rows()).map_err(decode_error)
}
