//! Tracks each erasure until a scrub has removed the customer's bytes from all disks.
//!
//! Key: kind 0x24, the state, the time of the erasure and its id. The value, layout version 1, depends on the state. An
//! erasure that is repeated waits again, and may then have rows in several states. The least advanced state counts.

use baton_model::erasure::{ErasureId, Tombstone};
use baton_model::ids::Slot;
use baton_model::time::from_millis;
use baton_ports::record_store::{KeyRange, Records, Row};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::cluster::{VERSION, write};
use super::key::{self, MalformedKeyError, RowKind};
use super::layout::{Layout, decode_row};
use super::scrubs::ScrubId;
use super::{ReadRowError, erasures};

/// The progress of an erasure: `Waiting`, then `Covered`, then `Removed`. `Covered` sorts first, so that a scan does
/// not revisit the rows that it has moved there.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(super) enum ReceiptState {
    /// A scrub started after the erasure was complete. The row's value is the scrub's id.
    Covered = 1,
    /// No scrub has started since the erasure. The row's value is `true`.
    Waiting = 2,
    /// The bytes are gone, and this row is the *receipt*. Its value is the time by which all nodes had finished the
    /// scrub.
    Removed = 3,
}

/// Returns the write that queues a complete erasure for the next scrub.
pub fn waiting_write(tombstone: &Tombstone) -> RowWrite {
    write(key_of(ReceiptState::Waiting, &suffix_of(tombstone)), &true)
}

/// Returns when the erased customer's bytes were gone from all nodes, or `None` if they may still exist.
pub fn removed_at(records: &dyn Records, tombstone: &Tombstone) -> Result<Option<Timestamp>, ReadRowError> {
    let suffix = suffix_of(tombstone);
    for state in [ReceiptState::Waiting, ReceiptState::Covered] {
        if records.get(&key_of(state, &suffix))?.is_some() {
            return Ok(None);
        }
    }
    let key = key_of(ReceiptState::Removed, &suffix);
    records.get(&key)?.map(|value| read(&key, &value)).transpose()
}

/// Returns the time of the oldest erasure in `state`.
pub(super) fn oldest(records: &dyn Records, state: ReceiptState) -> Result<Option<Timestamp>, ReadRowError> {
    let Some(Row { key, .. }) = records.range(rows(state, state)).next().transpose()? else { return Ok(None) };
    let time = suffix(&key).first_chunk().ok_or_else(|| MalformedKeyError::new("receipt", &key))?;
    Ok(Some(from_millis(i64::from_be_bytes(*time) ^ i64::MIN)))
}

/// Returns the key range of the states from `first` to `last`, inclusive.
pub(super) fn rows(first: ReceiptState, last: ReceiptState) -> KeyRange {
    KeyRange { start: KeyRange::prefix(key_of(first, &[])).start, end: KeyRange::prefix(key_of(last, &[])).end }
}

/// Returns the writes that mark the erasure in `row` as covered by `scrub`.
pub(super) fn cover(row: Row, scrub: ScrubId) -> Vec<RowWrite> {
    let covered = write(key_of(ReceiptState::Covered, suffix(&row.key)), &scrub);
    vec![RowWrite { key: row.key, value: None }, covered]
}

/// Returns the writes that replace a covered erasure by its receipt. An erasure that left no tombstone gets no receipt.
/// An erasure that a different scrub covers came from a backup, and goes back to waiting.
pub(super) fn confirm(
    records: &dyn Records,
    row: Row,
    scrub: ScrubId,
    at: Timestamp,
) -> Result<Vec<RowWrite>, ReadRowError> {
    let next = if read::<ScrubId>(&row.key, &row.value)? == scrub {
        let (slot, hash) =
            slot(&row.key).zip(row.key.last_chunk()).ok_or_else(|| MalformedKeyError::new("receipt", &row.key))?;
        let tombstone = erasures::tombstone(records, ErasureId { slot, hash: u128::from_be_bytes(*hash) })?;
        tombstone.map(|_| write(key_of(ReceiptState::Removed, suffix(&row.key)), &at))
    } else {
        Some(write(key_of(ReceiptState::Waiting, suffix(&row.key)), &true))
    };
    Ok([RowWrite { key: row.key, value: None }].into_iter().chain(next).collect())
}

/// Parses the customer's hash slot from a key.
pub(super) fn slot(key: &[u8]) -> Option<Slot> {
    let slot = u16::from_be_bytes(*suffix(key).get(size_of::<i64>()..)?.first_chunk()?);
    (slot < Slot::COUNT).then_some(Slot(slot))
}

fn suffix_of(Tombstone { id, erased_at, .. }: &Tombstone) -> Vec<u8> {
    [&(erased_at.as_millisecond() ^ i64::MIN).to_be_bytes()[..], &id.slot.0.to_be_bytes(), &id.hash.to_be_bytes()]
        .concat()
}

/// Returns the part of a key after the state.
fn suffix(key: &[u8]) -> &[u8] {
    key.get(key::prefix(RowKind::Receipt).len() + 1..).unwrap_or_default()
}

fn key_of(state: ReceiptState, suffix: &[u8]) -> Bytes {
    [&key::prefix(RowKind::Receipt)[..], &[state as u8], suffix].concat().into()
}

fn read<T: Layout>(key: &[u8], value: &[u8]) -> Result<T, ReadRowError> {
    decode_row(VERSION, value).map_err(|cause| ReadRowError::row("receipt", key, cause))
}
