//! The change feed of a shard or of the suppression list.
//!
//! A batch adds one row: kind 0x70, its epoch and its number, big endian. The value is the time by the wall clock and the entries, which
//! are those of [`customers`] or of the [list](super::suppression_list::feed). Kind 0x71 alone is the state. All have layout version 1.

pub mod consumers;
pub mod customers;

use std::ops::Bound;

use baton_model::feed::FeedPosition;
use baton_model::ids::{Epoch, Seq};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use baton_shard_protocol::gate::Gate;
use bytes::Bytes;
use jiff::Timestamp;

use super::ReadError;
use super::cluster::{VERSION, one, write};
use super::key::{self, Kind, MalformedKey};
use super::layout::{ByteReader, Layout, layout_struct, read_row};

/// The most rows that one batch deletes.
pub const TRIMMED_AT_ONCE: usize = 2_000;

/// Whether a feed is written, and which part of it can be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FeedState {
    /// Whether batches add their entries.
    pub is_on: bool,
    /// Where it was last turned on. Changes are missing before that.
    pub started: FeedPosition,
    /// All rows before this are deleted.
    pub trimmed: FeedPosition,
}

/// The entries of one batch.
#[derive(Debug, Clone, PartialEq)]
pub struct FeedBatch<E> {
    /// The position of the first.
    pub position: FeedPosition,
    /// When it was written, by the wall clock.
    pub written_at: Timestamp,
    /// In the order of their decisions.
    pub entries: Vec<E>,
}

layout_struct!(FeedPosition { epoch, seq, index });
layout_struct!(FeedState { is_on, started, trimmed });

impl FeedState {
    /// Whether no change from that position on is missing.
    pub fn covers(self, position: FeedPosition) -> bool {
        self.is_on && self.started.max(self.trimmed) <= position
    }

    fn write(self) -> RowWrite {
        write(key::prefix(Kind::FeedState).into(), &self)
    }
}

/// The state of a feed.
pub fn state(records: &dyn Records) -> Result<FeedState, ReadError> {
    Ok(one(records, Kind::FeedState, "feed state")?.unwrap_or_default())
}

/// Whether the feed is off, and has no rows left.
pub fn is_unused(records: &dyn Records) -> Result<bool, ReadError> {
    let state = state(records)?;
    Ok(!state.is_on && records.range(rows_from(state.trimmed)).next().is_none())
}

/// The state that these rows set, if they do.
pub fn state_in(rows: &[RowWrite]) -> Option<FeedState> {
    read_row(VERSION, rows.iter().rfind(|row| Kind::of(&row.key) == Some(Kind::FeedState))?.value.as_ref()?).ok()
}

/// The position after the last entry.
pub fn end(records: &dyn Records) -> Result<FeedPosition, ReadError> {
    let FeedState { started, trimmed, .. } = state(records)?;
    let first = started.max(trimmed);
    let Some(last) = records.range(rows_from(first)).next_back() else { return Ok(first) };
    Ok(position_of(&last?.key)?.next_batch())
}

/// Where a new reader starts, and the row that must first turn the feed on.
pub fn open(records: &dyn Records, gate: Gate) -> Result<(FeedPosition, Option<RowWrite>), ReadError> {
    let state = state(records)?;
    if state.is_on {
        return Ok((end(records)?, None));
    }
    let started = FeedPosition::batch_start(gate.epoch, gate.seq).next_batch();
    Ok((started, Some(FeedState { is_on: true, started, ..state }.write())))
}

/// The next writes that delete the rows from before `cutoff`. Without one, they turn the feed off and delete all rows.
pub fn trim(records: &dyn Records, cutoff: Option<Timestamp>) -> Result<Vec<RowWrite>, ReadError> {
    let before = state(records)?;
    let mut after = FeedState { is_on: before.is_on && cutoff.is_some(), ..before };
    let mut writes = Vec::new();
    for row in records.range(rows_from(before.trimmed)).take(TRIMMED_AT_ONCE) {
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
) -> impl Iterator<Item = Result<FeedBatch<E>, ReadError>> {
    records.range(rows_from(from)).map(|row| {
        let row = row?;
        let (written_at, entries) =
            read_row(VERSION, &row.value).map_err(|cause| ReadError::row("feed", &row.key, cause))?;
        Ok(FeedBatch { position: position_of(&row.key)?, written_at, entries })
    })
}

fn rows_from(position: FeedPosition) -> KeyRange {
    KeyRange { start: Bound::Included(key_of(position)), ..KeyRange::prefix(key::prefix(Kind::Feed)) }
}

fn key_of(FeedPosition { epoch, seq, .. }: FeedPosition) -> Bytes {
    [&key::prefix(Kind::Feed)[..], &epoch.0.to_be_bytes(), &seq.0.to_be_bytes()].concat().into()
}

fn position_of(key: &[u8]) -> Result<FeedPosition, MalformedKey> {
    let parse = || {
        let (rest, seq) = key.split_last_chunk()?;
        Some(FeedPosition::batch_start(Epoch(u64::from_be_bytes(*rest.last_chunk()?)), Seq(u64::from_be_bytes(*seq))))
    };
    parse().ok_or_else(|| MalformedKey::new("feed", key))
}
