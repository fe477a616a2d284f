//! Erasures in progress, and tombstones: the records of erased customers, stored under a keyed hash of their id.
//!
//! Key of a tombstone: kind 0x13, the customer's hash slot (u16) and the keyed hash (u128), big endian. Key of an
//! erasure in progress: kind 0x23, the customer and 0x00. That row is deleted together with the customer's last rows.
//! Both values are a tombstone, layout version 1. An exported erasure can also have version 2, which adds links.

use std::collections::BTreeMap;

use baton_customer::catch_up::addresses;
use baton_model::erasure::{
    ErasureId, ExportedTombstone, HashedAddress, RetainedOptOut, RetainedState, RetentionExpiry, Tombstone,
};
use baton_model::format::DataFormat;
use baton_model::ids::Slot;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::cluster::{VERSION, read_range, write};
use super::key::{self, RowKind};
use super::kinds::ErasureHandling;
use super::layout::{ByteReader, Layout, MalformedDataError, decode_row, encode_row, layout_struct};
use super::scan::{CustomerIds, IdCursor};
use super::{BacklogEvent, ReadRowError, receipts, stored_address_write};

/// The layout version of an exported erasure that needs data format 11.
const VERSION_WITH_LINKS: u8 = 2;

layout_struct!(Tombstone { id, erased_at, by, reason, allowed, suppressed_at, kept, addresses, tokens, expiry });
layout_struct!(ExportedTombstone { tombstone, id_links, address_links, linked });
layout_struct!(RetentionExpiry { cutoff, is_first });
layout_struct!(ErasureId { slot, hash });
layout_struct!(RetainedState { runs_floor, denied, unsubscribed });
layout_struct!(HashedAddress { key, national, is_current, opt_outs });
layout_struct!(RetainedOptOut { cause, scope, at });

impl Layout for Slot {
    fn put(&self, out: &mut Vec<u8>) {
        u32::from(self.0).put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let slot = u16::try_from(u32::take(input)?).ok().filter(|slot| *slot < Self::COUNT);
        slot.map(Self).ok_or(MalformedDataError::NumberTooLong)
    }
}

#[cfg(test)]
impl super::tests::generator::Generate for Slot {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        Self(u8::generate(choices).into())
    }
}

/// Encodes a tombstone for a row.
pub fn encode(tombstone: &Tombstone) -> Bytes {
    encode_row(VERSION, tombstone)
}

/// Decodes the output of [`encode`].
pub fn decode(bytes: &[u8]) -> Result<Tombstone, MalformedDataError> {
    decode_row(VERSION, bytes)
}

/// Encodes a tombstone for a backup or a file of erasures.
pub fn encode_exported(exported: &ExportedTombstone) -> Bytes {
    if exported.format() < DataFormat::LISTED_OPT_OUTS {
        return encode(&exported.tombstone);
    }
    encode_row(VERSION_WITH_LINKS, exported)
}

/// Decodes the output of [`encode_exported`].
pub fn decode_exported(bytes: &[u8]) -> Result<ExportedTombstone, MalformedDataError> {
    if bytes.first() == Some(&VERSION) { decode(bytes).map(Into::into) } else { decode_row(VERSION_WITH_LINKS, bytes) }
}

/// Returns the write that stores a tombstone.
pub fn tombstone_write(tombstone: &Tombstone) -> RowWrite {
    write(tombstone_key(tombstone.id), tombstone)
}

/// Reads the tombstone with `id`, if there is one.
pub fn tombstone(records: &dyn Records, id: ErasureId) -> Result<Option<Tombstone>, ReadRowError> {
    let key = tombstone_key(id);
    records
        .get(&key)?
        .map(|value| decode(&value).map_err(|cause| ReadRowError::row("tombstone", &key, cause)))
        .transpose()
}

/// Reads the tombstones after `after`, ordered by id.
pub fn tombstones(
    records: &dyn Records,
    after: Option<ErasureId>,
) -> impl Iterator<Item = Result<Tombstone, ReadRowError>> {
    let all = KeyRange::prefix(key::prefix(RowKind::Tombstone));
    read_range(records, after.map_or_else(|| all.clone(), |after| all.clone().after(tombstone_key(after))), "tombstone")
}

/// Returns the write that makes the shard erase a customer.
pub fn pending_write(customer: &CustomerId, tombstone: &Tombstone) -> RowWrite {
    write(pending_key(customer), tombstone)
}

/// Returns whether the erasure of a customer is in progress.
pub fn is_pending(records: &dyn Records, customer: &CustomerId) -> Result<bool, ReadRowError> {
    Ok(records.get(&pending_key(customer))?.is_some())
}

/// Reads all erasures in progress.
pub fn pending(records: &dyn Records) -> Result<BTreeMap<CustomerId, Tombstone>, ReadRowError> {
    let rows = records.range(KeyRange::prefix(key::prefix(RowKind::PendingErasure))).map(|row| {
        let row = row?;
        let tombstone = decode(&row.value).map_err(|cause| ReadRowError::row("pending erasure", &row.key, cause))?;
        Ok((key::customer_of(&row.key)?.0, tombstone))
    });
    rows.collect()
}

/// Returns the deletions of about `max` of the rows that remain after the erasure's decision, and whether they are the
/// last. The last batch also ends the erasure and queues it for a scrub, which removes the bytes from disk.
pub fn next_deletions(
    records: &dyn Records,
    customer: &CustomerId,
    max: usize,
) -> Result<(Vec<RowWrite>, bool), ReadRowError> {
    let delete = |key: Bytes| RowWrite { key, value: None };
    let mut writes = Vec::new();
    for kind in RowKind::erased_by(ErasureHandling::Range) {
        for row in records.range(KeyRange::prefix(key::customer_prefix(kind, customer))) {
            if writes.len() >= max {
                return Ok((writes, false));
            }
            let row = row?;
            if kind == RowKind::Backlog
                && let Ok(BacklogEvent { event, .. }) = decode_row(VERSION, &row.value)
            {
                writes.extend(addresses(&event).map(|address| delete(stored_address_write(customer, &address).key)));
            }
            writes.push(delete(row.key));
        }
    }
    let key = pending_key(customer);
    if let Some(value) = records.get(&key)? {
        let requested = decode(&value).map_err(|cause| ReadRowError::row("pending erasure", &key, cause))?;
        writes.push(receipts::waiting_write(&tombstone(records, requested.id)?.unwrap_or(requested)));
    }
    writes.push(delete(key));
    Ok((writes, true))
}

/// Returns the deletions of the customer's timer and index rows, found by scanning those of the whole shard. An erasure
/// normally derives them from the customer's state instead.
pub fn derived_row_deletions(records: &dyn Records, customer: &CustomerId) -> Result<Vec<RowWrite>, ReadRowError> {
    let mut writes = Vec::new();
    for row in RowKind::erased_by(ErasureHandling::Decision)
        .flat_map(|kind| records.range(KeyRange::prefix(key::prefix(kind))))
    {
        let row = row?;
        writes.extend(super::resharding::belongs_to(&row, customer).then_some(RowWrite { key: row.key, value: None }));
    }
    Ok(writes)
}

/// Returns the write that cancels an erasure for inactivity, after the customer's decision has declined it.
pub fn declined_write(customer: &CustomerId) -> RowWrite {
    RowWrite { key: pending_key(customer), value: None }
}

/// Returns the first `max` ids after `after` that have a customer or stored events, in order.
pub fn customer_ids(
    records: &dyn Records,
    after: Option<&CustomerId>,
    max: usize,
) -> Result<Vec<CustomerId>, ReadRowError> {
    let waiting = IdCursor::new(records, RowKind::Backlog, after).take(max);
    let mut all: Vec<_> = CustomerIds::new(records, after).take(max).chain(waiting).collect::<Result<_, _>>()?;
    all.sort_unstable();
    all.dedup();
    all.truncate(max);
    Ok(all)
}

/// Counts the pending sign-ups, which are stored like customers until they expire.
pub fn count_sign_ups(records: &dyn Records) -> Result<usize, ReadRowError> {
    let before_first = baton_model::confirmation::SIGN_UP_PREFIX.parse().ok();
    let ids = CustomerIds::new(records, before_first.as_ref());
    let mut sign_ups = ids.take_while(|id| id.as_ref().map_or(true, CustomerId::is_sign_up));
    sign_ups.try_fold(0, |count, id| id.map(|_| count + 1))
}

pub(super) fn pending_key(customer: &CustomerId) -> Bytes {
    key::customer_prefix(RowKind::PendingErasure, customer).into()
}

fn tombstone_key(ErasureId { slot, hash }: ErasureId) -> Bytes {
    [&key::prefix(RowKind::Tombstone)[..], &slot.0.to_be_bytes(), &hash.to_be_bytes()].concat().into()
}
