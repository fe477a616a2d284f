//! The change feed of a shard or of the suppression list: an ordered log of changes for consumers to read.
//!
//! Each replicated batch adds one row. Key: kind 0x70, the batch's epoch (leadership period) and its number, big
//! endian. The value is the wall-clock time and the entries, which describe [`customers`] or the
//! [list](super::suppression_list::feed). The single row of kind 0x71 is the feed's state. All values have layout
//! version 1.

pub mod consumers;
pub mod customers;

use std::ops::Bound;

use baton_model::feed::FeedPosition;
use baton_model::ids::{Epoch, Seq};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use baton_shard_protocol::gate::EpochGate;
use bytes::Bytes;
use jiff::Timestamp;

use super::ReadRowError;
use super::cluster::{VERSION, read_singleton, write};
use super::key::{self, MalformedKeyError, RowKind};
use super::layout::{ByteReader, Layout, decode_row, layout_struct};

/// The most rows that one batch deletes.
pub const TRIM_ROWS_MAX: usize = 2_000;

/// Whether a feed is written, and which part of it can be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FeedState {
    /// Whether batches add their entries.
    pub is_on: bool,
    /// The position at which the feed was last turned on. Earlier changes are incomplete.
    pub started: FeedPosition,
    /// All rows before this are deleted.
    pub trimmed: FeedPosition,
}

/// The entries of one batch.
#[derive(Debug, Clone, PartialEq)]
pub struct FeedBatch<E> {
    /// The position of the first entry.
    pub position: FeedPosition,
    /// When the batch was written, by the wall clock.
    pub written_at: Timestamp,
    /// The entries, in the order of their decisions.
    pub entries: Vec<E>,
}

layout_struct!(FeedPosition { epoch, seq, index });
layout_struct!(FeedState { is_on, started, trimmed });

impl FeedState {
    /// Returns whether the feed has every change from `position` on.
    pub fn covers(self, position: FeedPosition) -> bool {
        self.is_on && self.started.max(self.trimmed) <= position
    }

    fn write(self) -> RowWrite {
        write(key::prefix(RowKind::FeedState).into(), &self)
    }
}

/// Reads the feed's state.
pub fn state(records: &dyn Records) -> Result<FeedState, ReadRowError> {
    Ok(read_singleton(records, RowKind::FeedState, "feed state")?.unwrap_or_default())
}

/// Returns whether the feed is off and has no rows left.
pub fn is_unused(records: &dyn Records) -> Result<bool, ReadRowError> {
    let state = state(records)?;
    Ok(!state.is_on && records.range(rows_from(state.trimmed)).next().is_none())
}

/// Returns the feed state that `rows` write, if any.
pub fn state_in(rows: &[RowWrite]) -> Option<FeedState> {
    decode_row(
        VERSION,
        rows.iter().rfind(|row| RowKind::from_key(&row.key) == Some(RowKind::FeedState))?.value.as_ref()?,
    )
    .ok()
}

/// Returns the write that turns on the feed of a group that is being restored, so that it has all later changes.
pub fn restored_write() -> RowWrite {
    FeedState { is_on: true, ..FeedState::default() }.write()
}

/// Returns the position from which the feed has every change.
pub fn start(records: &dyn Records) -> Result<FeedPosition, ReadRowError> {
    let FeedState { started, trimmed, .. } = state(records)?;
    Ok(started.max(trimmed))
}

/// Returns the position after the last entry.
pub fn end(records: &dyn Records) -> Result<FeedPosition, ReadRowError> {
    let first = start(records)?;
    let Some(last) = records.range(rows_from(first)).next_back() else { return Ok(first) };
    Ok(position_of(&last?.key)?.next_batch())
}

/// Returns the position at which a new reader starts and, if the feed is off, the write that must first turn it on.
/// `gate` identifies the last applied batch.
pub fn open(records: &dyn Records, gate: EpochGate) -> Result<(FeedPosition, Option<RowWrite>), ReadRowError> {
    let state = state(records)?;
    if state.is_on {
        return Ok((end(records)?, None));
    }
    let started = FeedPosition::batch_start(gate.epoch, gate.seq).next_batch();
    Ok((started, Some(FeedState { is_on: true, started, ..state }.write())))
}

/// Returns the next batch of writes that delete rows older than `cutoff`. With `None`, the writes turn the feed off and
/// delete rows of any age.
pub fn trim(records: &dyn Records, cutoff: Option<Timestamp>) -> Result<Vec<RowWrite>, ReadRowError> {
    let before = state(records)?;
    let mut after = FeedState { is_on: before.is_on && cutoff.is_some(), ..before };
    let mut writes = Vec::new();
    for row in records.range(rows_from(before.trimmed)).take(TRIM_ROWS_MAX) {
        let row = row?;
        let position = position_of(&row.key)?;
        let written_at = <(u8, Timestamp)>::take(&mut ByteReader::new(&row.value)).ok().map(|(_, time)| time);
        if after.covers(position) && written_at >= cutoff {
            break;
        }
        after.trimmed = position.next_batch();
        writes.push(RowWrite { key: row.key, value: None });
    }
    writes.extend((after != before).then(|| after.write()));
    Ok(writes)
}

pub(super) fn batch_write<E: Layout>(position: FeedPosition, written_at: Timestamp, entries: Vec<E>) -> RowWrite {
    write(key_of(position), &(written_at, entries))
}

pub(super) fn batches<E: Layout>(
    records: &dyn Records,
    from: FeedPosition,
) -> impl Iterator<Item = Result<FeedBatch<E>, ReadRowError>> {
    records.range(rows_from(from)).map(|row| {
        let row = row?;
        let (written_at, entries) =
            decode_row(VERSION, &row.value).map_err(|cause| ReadRowError::row("feed", &row.key, cause))?;
        Ok(FeedBatch { position: position_of(&row.key)?, written_at, entries })
    })
}

fn rows_from(position: FeedPosition) -> KeyRange {
    KeyRange { start: Bound::Included(key_of(position)), ..KeyRange::prefix(key::prefix(RowKind::Feed)) }
}

fn key_of(FeedPosition { epoch, seq, .. }: FeedPosition) -> Bytes {
    [&key::prefix(RowKind::Feed)[..], &epoch.0.to_be_bytes(), &seq.0.to_be_bytes()].concat().into()
}

fn position_of(key: &[u8]) -> Result<FeedPosition, MalformedKeyError> {
    let parse = || {
        let (rest, seq) = key.split_last_chunk()?;
        Some(FeedPosition::batch_start(Epoch(u64::from_be_bytes(*rest.last_chunk()?)), Seq(u64::from_be_bytes(*seq))))
    };
    parse().ok_or_else(|| MalformedKeyError::new("feed", key))
}
