//! Tracks each erasure until a scrub has removed the customer's bytes from all disks.
//!
//! Key: kind 0x24, the state, the time of the erasure and its id. The value, layout version 1, depends on the state. An erasure that is
//! repeated waits again, and may then have rows in several states. The earliest state counts.

use baton_model::erasure::{ErasureId, Tombstone};
use baton_model::ids::Slot;
use baton_model::time::from_millis;
use baton_ports::record_store::{KeyRange, Records, Row};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::cluster::{VERSION, write};
use super::key::{self, Kind, MalformedKey};
use super::layout::{Layout, read_row};
use super::scrubs::ScrubId;
use super::{ReadError, erasures};

/// `Covered` sorts first, so that a scan does not meet the rows again that it has moved there.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(super) enum State {
    /// A scrub started after the erasure was complete. The value is its id.
    Covered = 1,
    /// No scrub has started since. The value is `true`.
    Waiting = 2,
    /// The value is the time by which all nodes had finished that scrub.
    Removed = 3,
}

/// The row that queues a complete erasure for the next scrub.
pub fn waiting_write(tombstone: &Tombstone) -> RowWrite {
    write(key_of(State::Waiting, &suffix_of(tombstone)), &true)
}

/// When the bytes of the erased customer were gone from all nodes, or `None` if they may still be there.
pub fn removed_at(records: &dyn Records, tombstone: &Tombstone) -> Result<Option<Timestamp>, ReadError> {
    let suffix = suffix_of(tombstone);
    for state in [State::Waiting, State::Covered] {
        if records.get(&key_of(state, &suffix))?.is_some() {
            return Ok(None);
        }
    }
    let key = key_of(State::Removed, &suffix);
    records.get(&key)?.map(|value| read(&key, &value)).transpose()
}

/// The time of the oldest erasure in that state.
pub(super) fn oldest(records: &dyn Records, state: State) -> Result<Option<Timestamp>, ReadError> {
    let Some(Row { key, .. }) = records.range(rows(state, state)).next().transpose()? else { return Ok(None) };
    let time = suffix(&key).first_chunk().ok_or_else(|| MalformedKey::new("receipt", &key))?;
    Ok(Some(from_millis(i64::from_be_bytes(*time) ^ i64::MIN)))
}

/// The rows from the first state through the last.
pub(super) fn rows(first: State, last: State) -> KeyRange {
    KeyRange { start: KeyRange::prefix(key_of(first, &[])).start, end: KeyRange::prefix(key_of(last, &[])).end }
}

/// Notes that the scrub covers the erasure of that row.
pub(super) fn cover(row: Row, scrub: ScrubId) -> Vec<RowWrite> {
    let covered = write(key_of(State::Covered, suffix(&row.key)), &scrub);
    vec![RowWrite { key: row.key, value: None }, covered]
}

/// Issues the receipt for a covered erasure, unless it has left no tombstone. One that another scrub covers has come from a backup, and
/// waits again.
pub(super) fn confirm(
    records: &dyn Records,
    row: Row,
    scrub: ScrubId,
    at: Timestamp,
) -> Result<Vec<RowWrite>, ReadError> {
    let next = if read::<ScrubId>(&row.key, &row.value)? == scrub {
        let (slot, hash) =
            slot(&row.key).zip(row.key.last_chunk()).ok_or_else(|| MalformedKey::new("receipt", &row.key))?;
        let tombstone = erasures::tombstone(records, ErasureId { slot, hash: u128::from_be_bytes(*hash) })?;
        tombstone.map(|_| write(key_of(State::Removed, suffix(&row.key)), &at))
    } else {
        Some(write(key_of(State::Waiting, suffix(&row.key)), &true))
    };
    Ok([RowWrite { key: row.key, value: None }].into_iter().chain(next).collect())
}

/// The slot in the key of a row.
pub(super) fn slot(key: &[u8]) -> Option<Slot> {
    let slot = u16::from_be_bytes(*suffix(key).get(size_of::<i64>()..)?.first_chunk()?);
    (slot < Slot::COUNT).then_some(Slot(slot))
}

fn suffix_of(Tombstone { id, erased_at, .. }: &Tombstone) -> Vec<u8> {
    [&(erased_at.as_millisecond() ^ i64::MIN).to_be_bytes()[..], &id.slot.0.to_be_bytes(), &id.hash.to_be_bytes()]
        .concat()
}

/// What follows the state in a key.
fn suffix(key: &[u8]) -> &[u8] {
    key.get(key::prefix(Kind::Receipt).len() + 1..).unwrap_or_default()
}

fn key_of(state: State, suffix: &[u8]) -> Bytes {
    [&key::prefix(Kind::Receipt)[..], &[state as u8], suffix].concat().into()
}

fn read<T: Layout>(key: &[u8], value: &[u8]) -> Result<T, ReadError> {
    read_row(VERSION, value).map_err(|cause| ReadError::row("receipt", key, cause))
}
