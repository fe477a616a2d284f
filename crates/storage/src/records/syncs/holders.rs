//! The customers behind the keys of an external list, from format 9 on.
//!
//! Keys: kind 0x77, the list and the id that the customer's erasure would have. Kind 0x78, the list, a tag and that id. Values, layout
//! version 1.

use baton_model::erasure::ErasureId;
use baton_model::ids::Slot;
use baton_model::sync::{ExternalList, FormerKey, KeyHolder, SyncEligibility};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::{VERSION, key_of};
use crate::records::ReadError;
use crate::records::cluster::get;
use crate::records::key::{Kind, MalformedKey};
use crate::records::layout::{layout_enum, layout_struct, read_row, row};

layout_struct!(KeyHolder { customer, since, eligibility, keys, digest, former_keys, tags, filled_fields, merged_into });
layout_struct!(FormerKey { key, is_urgent });
layout_enum!(SyncEligibility { 1 => Member, 2 => Invalid, 3 => Suppressed, 4 => Outside });

/// One holder.
pub fn holder(records: &dyn Records, target: &ExternalList, id: ErasureId) -> Result<Option<KeyHolder>, ReadError> {
    get(records, &key_of(Kind::KeyHolder, target, &id_bytes(id)), "key holder")
}

/// All holders of a list.
pub fn all(
    records: &dyn Records,
    target: &ExternalList,
) -> impl Iterator<Item = Result<(ErasureId, KeyHolder), ReadError>> + use<> {
    records.range(KeyRange::prefix(key_of(Kind::KeyHolder, target, &[]))).map(|row| {
        let row = row?;
        Ok((
            id_in(&row.key)?,
            read_row(VERSION, &row.value).map_err(|cause| ReadError::row("key holder", &row.key, cause))?,
        ))
    })
}

/// The holders with a tag. Different keys can have the same one.
pub fn with_tag(
    records: &dyn Records,
    target: &ExternalList,
    tag: u32,
) -> Result<Vec<(ErasureId, KeyHolder)>, ReadError> {
    let mut found = Vec::new();
    for row in records.range(KeyRange::prefix(key_of(Kind::KeyHolderTag, target, &tag.to_be_bytes()))) {
        let id = id_in(&row?.key)?;
        found.extend(holder(records, target, id)?.map(|holder| (id, holder)));
    }
    Ok(found)
}

/// The rows that replace a holder. If only the first ones are written, the stored holder still has all its tags.
pub fn writes(target: &ExternalList, id: ErasureId, old: &KeyHolder, new: &KeyHolder) -> Vec<RowWrite> {
    let new = Some(new).filter(|new| new.is_needed());
    let new_tags = new.map_or(&[][..], |new| &new.tags);
    let tag_write = |tag: &u32, is_stored: bool| RowWrite {
        key: key_of(Kind::KeyHolderTag, target, &[&tag.to_be_bytes()[..], &id_bytes(id)].concat()),
        value: is_stored.then(|| Bytes::from_static(&[VERSION])),
    };
    let added = new_tags.iter().filter(|tag| !old.tags.contains(tag)).map(|tag| tag_write(tag, true));
    let removed = old.tags.iter().filter(|tag| !new_tags.contains(tag)).map(|tag| tag_write(tag, false));
    let own = RowWrite { key: key_of(Kind::KeyHolder, target, &id_bytes(id)), value: new.map(|new| row(VERSION, new)) };
    added.chain([own]).chain(removed).collect()
}

fn id_bytes(ErasureId { slot, hash }: ErasureId) -> Vec<u8> {
    [&slot.0.to_be_bytes()[..], &hash.to_be_bytes()].concat()
}

fn id_in(key: &[u8]) -> Result<ErasureId, MalformedKey> {
    let parse = || {
        let (rest, hash) = key.split_last_chunk()?;
        Some(ErasureId { slot: Slot(u16::from_be_bytes(*rest.last_chunk()?)), hash: u128::from_be_bytes(*hash) })
    };
    parse().ok_or_else(|| MalformedKey::new("key holder", key))
}
