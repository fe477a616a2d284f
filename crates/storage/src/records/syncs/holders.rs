//! The *holders* of a synced external list: the customers to whom its member keys, such as email addresses, belong.
//! Stored from data format 9 on.
//!
//! Key of a holder: kind 0x77, the list and the keyed hash of the customer's id, as an erasure would use it. Key of the
//! index: kind 0x78, the list, a *tag* (a short hash of a key or address) and that hashed id. Values: layout version 1.

use baton_model::erasure::ErasureId;
use baton_model::ids::Slot;
use baton_model::sync::{ExternalList, FormerKey, KeyHolder, SyncEligibility};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::{VERSION, key_of};
use crate::records::ReadRowError;
use crate::records::cluster::get;
use crate::records::key::{MalformedKeyError, RowKind};
use crate::records::layout::{decode_row, encode_row, layout_enum, layout_struct};

layout_struct!(KeyHolder { customer, since, eligibility, keys, digest, former_keys, tags, filled_fields, merged_into });
layout_struct!(FormerKey { key, is_urgent });
layout_enum!(SyncEligibility { 1 => Member, 2 => Invalid, 3 => Suppressed, 4 => Outside });

/// Reads one holder.
pub fn holder(records: &dyn Records, target: &ExternalList, id: ErasureId) -> Result<Option<KeyHolder>, ReadRowError> {
    get(records, &key_of(RowKind::KeyHolder, target, &id_bytes(id)), "key holder")
}

/// Reads all holders of a list.
pub fn all(
    records: &dyn Records,
    target: &ExternalList,
) -> impl Iterator<Item = Result<(ErasureId, KeyHolder), ReadRowError>> + use<> {
    records.range(KeyRange::prefix(key_of(RowKind::KeyHolder, target, &[]))).map(|row| {
        let row = row?;
        Ok((
            id_in(&row.key)?,
            decode_row(VERSION, &row.value).map_err(|cause| ReadRowError::row("key holder", &row.key, cause))?,
        ))
    })
}

/// Reads the holders with `tag`. Different keys can have the same tag.
pub fn with_tag(
    records: &dyn Records,
    target: &ExternalList,
    tag: u32,
) -> Result<Vec<(ErasureId, KeyHolder)>, ReadRowError> {
    let mut holders = Vec::new();
    for row in records.range(KeyRange::prefix(key_of(RowKind::KeyHolderTag, target, &tag.to_be_bytes()))) {
        let id = id_in(&row?.key)?;
        holders.extend(holder(records, target, id)?.map(|holder| (id, holder)));
    }
    Ok(holders)
}

/// Returns the writes that replace the holder `old` by `new`. They are ordered so that after any prefix of them, all
/// tags of the stored holder are indexed.
pub fn writes(target: &ExternalList, id: ErasureId, old: &KeyHolder, new: &KeyHolder) -> Vec<RowWrite> {
    let new = Some(new).filter(|new| new.is_needed());
    let new_tags = new.map_or(&[][..], |new| &new.tags);
    let tag_write = |tag: &u32, is_stored: bool| RowWrite {
        key: key_of(RowKind::KeyHolderTag, target, &[&tag.to_be_bytes()[..], &id_bytes(id)].concat()),
        value: is_stored.then(|| Bytes::from_static(&[VERSION])),
    };
    let added = new_tags.iter().filter(|tag| !old.tags.contains(tag)).map(|tag| tag_write(tag, true));
    let removed = old.tags.iter().filter(|tag| !new_tags.contains(tag)).map(|tag| tag_write(tag, false));
    let holder_write = RowWrite {
        key: key_of(RowKind::KeyHolder, target, &id_bytes(id)),
        value: new.map(|new| encode_row(VERSION, new)),
    };
    added.chain([holder_write]).chain(removed).collect()
}

fn id_bytes(ErasureId { slot, hash }: ErasureId) -> Vec<u8> {
    [&slot.0.to_be_bytes()[..], &hash.to_be_bytes()].concat()
}

fn id_in(key: &[u8]) -> Result<ErasureId, MalformedKeyError> {
    let parse = || {
        let (rest, hash) = key.split_last_chunk()?;
        Some(ErasureId { slot: Slot(u16::from_be_bytes(*rest.last_chunk()?)), hash: u128::from_be_bytes(*hash) })
    };
    parse().ok_or_else(|| MalformedKeyError::new("key holder", key))
}
