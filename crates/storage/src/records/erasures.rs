//! The tombstones of erased customers, and the erasures that are in progress.
//!
//! Keys: kind 0x13, the slot (u16) and the keyed hash of the customer id (u128), big endian, for a tombstone. Kind 0x23, the customer and
//! 0x00 for an erasure in progress, which is deleted together with the customer's last rows. Both values are a tombstone, layout version 1.

use std::collections::BTreeMap;

use baton_customer::catch_up::addresses;
use baton_model::erasure::{ErasureId, HashedAddress, RetainedOptOut, RetainedState, RetentionExpiry, Tombstone};
use baton_model::ids::Slot;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::cluster::{VERSION, each, write};
use super::key::{self, Kind};
use super::kinds::Erasure;
use super::layout::{ByteReader, Layout, MalformedDataError, layout_struct, read_row, row};
use super::scan::{CustomerIds, IdCursor};
use super::{Deferred, ReadError, receipts, stored_address_write};

layout_struct!(Tombstone { id, erased_at, by, reason, allowed, suppressed_at, kept, addresses, tokens, expiry });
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
impl super::tests::made_up::MadeUp for Slot {
    fn make_up(choices: &mut super::tests::made_up::Choices<'_>) -> Self {
        Self(u8::make_up(choices).into())
    }
}

/// A tombstone as it is stored, and as a backup has it.
pub fn encode(tombstone: &Tombstone) -> Bytes {
    row(VERSION, tombstone)
}

/// Reads what [`encode`] wrote.
pub fn decode(bytes: &[u8]) -> Result<Tombstone, MalformedDataError> {
    read_row(VERSION, bytes)
}

/// The row of a tombstone.
pub fn tombstone_write(tombstone: &Tombstone) -> RowWrite {
    write(tombstone_key(tombstone.id), tombstone)
}

/// The tombstone with that id, if there is one.
pub fn tombstone(records: &dyn Records, id: ErasureId) -> Result<Option<Tombstone>, ReadError> {
    let key = tombstone_key(id);
    records.get(&key)?.map(|value| decode(&value).map_err(|cause| ReadError::row("tombstone", &key, cause))).transpose()
}

/// The tombstones after that one, in the order of their ids.
pub fn tombstones(
    records: &dyn Records,
    after: Option<ErasureId>,
) -> impl Iterator<Item = Result<Tombstone, ReadError>> {
    let all = KeyRange::prefix(key::prefix(Kind::Tombstone));
    each(records, after.map_or_else(|| all.clone(), |after| all.clone().after(tombstone_key(after))), "tombstone")
}

/// The row that makes the shard erase a customer.
pub fn pending_write(customer: &CustomerId, tombstone: &Tombstone) -> RowWrite {
    write(pending_key(customer), tombstone)
}

/// Whether the erasure of a customer is in progress.
pub fn is_pending(records: &dyn Records, customer: &CustomerId) -> Result<bool, ReadError> {
    Ok(records.get(&pending_key(customer))?.is_some())
}

/// The erasures that are in progress.
pub fn pending(records: &dyn Records) -> Result<BTreeMap<CustomerId, Tombstone>, ReadError> {
    let rows = records.range(KeyRange::prefix(key::prefix(Kind::PendingErasure))).map(|row| {
        let row = row?;
        let tombstone = decode(&row.value).map_err(|cause| ReadError::row("pending erasure", &row.key, cause))?;
        Ok((key::customer_of(&row.key)?.0, tombstone))
    });
    rows.collect()
}

/// Deletes about `max` of the rows that the decision of an erasure leaves. Also returns whether those are the last ones, in which case the
/// writes end the erasure and queue it for a scrub.
pub fn removal(records: &dyn Records, customer: &CustomerId, max: usize) -> Result<(Vec<RowWrite>, bool), ReadError> {
    let delete = |key: Bytes| RowWrite { key, value: None };
    let mut writes = Vec::new();
    for kind in Kind::erased_by(Erasure::Range) {
        for row in records.range(KeyRange::prefix(key::customer_prefix(kind, customer))) {
            if writes.len() >= max {
                return Ok((writes, false));
            }
            let row = row?;
            if kind == Kind::Deferred
                && let Ok(Deferred { event, .. }) = read_row(VERSION, &row.value)
            {
                writes.extend(addresses(&event).map(|address| delete(stored_address_write(customer, &address).key)));
            }
            writes.push(delete(row.key));
        }
    }
    let key = pending_key(customer);
    if let Some(value) = records.get(&key)? {
        let requested = decode(&value).map_err(|cause| ReadError::row("pending erasure", &key, cause))?;
        writes.push(receipts::waiting_write(&tombstone(records, requested.id)?.unwrap_or(requested)));
    }
    writes.push(delete(key));
    Ok((writes, true))
}

/// Deletes the rows that an erasure normally finds through the customer's sections. This scans those of the whole shard.
pub fn derived_rows(records: &dyn Records, customer: &CustomerId) -> Result<Vec<RowWrite>, ReadError> {
    let mut writes = Vec::new();
    for row in Kind::erased_by(Erasure::Decision).flat_map(|kind| records.range(KeyRange::prefix(key::prefix(kind)))) {
        let row = row?;
        writes.extend(super::resharding::belongs_to(&row, customer).then_some(RowWrite { key: row.key, value: None }));
    }
    Ok(writes)
}

/// Ends an expiry that the customer has declined.
pub fn declined_write(customer: &CustomerId) -> RowWrite {
    RowWrite { key: pending_key(customer), value: None }
}

/// The first `max` ids after that one which have a customer or stored events, in order.
pub fn customer_ids(
    records: &dyn Records,
    after: Option<&CustomerId>,
    max: usize,
) -> Result<Vec<CustomerId>, ReadError> {
    let waiting = IdCursor::new(records, Kind::Deferred, after).take(max);
    let mut all: Vec<_> = CustomerIds::new(records, after).take(max).chain(waiting).collect::<Result<_, _>>()?;
    all.sort_unstable();
    all.dedup();
    all.truncate(max);
    Ok(all)
}

pub(super) fn pending_key(customer: &CustomerId) -> Bytes {
    key::customer_prefix(Kind::PendingErasure, customer).into()
}

fn tombstone_key(ErasureId { slot, hash }: ErasureId) -> Bytes {
    [&key::prefix(Kind::Tombstone)[..], &slot.0.to_be_bytes(), &hash.to_be_bytes()].concat().into()
}
