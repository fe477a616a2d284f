//! The uploaded items of catalogs. They are in the system group (the Raft group for cluster-wide state), so every node
//! has all of them.
//!
//! Key: kind 0x4e, the catalog, 0x00 and the item's id. Value, layout version 1: the item's fields. The row with an
//! empty id holds the catalog's item count.

use baton_model::text_id::{CatalogId, ItemId};
use baton_model::value::EncodedFields;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::cluster::{VERSION, write};
use super::key::{self, MalformedKeyError, RowKind};
use super::layout::Layout;
use super::{ReadRowError, layout};

/// Reads the fields of an item.
pub fn item(records: &dyn Records, catalog: &CatalogId, id: &ItemId) -> Result<Option<EncodedFields>, ReadRowError> {
    let key = key_of(catalog, id.as_str());
    records.get(&key)?.map(|value| read(&key, &value)).transpose()
}

/// Reads the items after `after`, ordered by id.
pub fn items(
    records: &dyn Records,
    catalog: &CatalogId,
    after: Option<&ItemId>,
) -> impl Iterator<Item = Result<(ItemId, EncodedFields), ReadRowError>> + use<> {
    let prefix = key_of(catalog, "");
    let range = KeyRange::prefix(prefix.clone()).after(key_of(catalog, after.map_or("", ItemId::as_str)));
    records.range(range).map(move |row| {
        let row = row?;
        let id = str::from_utf8(&row.key[prefix.len()..]).ok().and_then(|id| id.parse().ok());
        Ok((id.ok_or_else(|| MalformedKeyError::new("item", &row.key))?, read(&row.key, &row.value)?))
    })
}

/// Reads the number of items in a catalog.
pub fn item_count(records: &dyn Records, catalog: &CatalogId) -> Result<u64, ReadRowError> {
    let key = key_of(catalog, "");
    records.get(&key)?.map_or(Ok(0), |value| read(&key, &value))
}

/// Returns the item count of every catalog that ever had items. Reads one row per catalog, because the count sorts
/// first.
pub fn item_counts(records: &dyn Records) -> Result<Vec<(CatalogId, u64)>, ReadRowError> {
    let mut rest = KeyRange::prefix(key::prefix(RowKind::Item));
    let mut counts = Vec::new();
    while let Some(first) = records.range(rest.clone()).next().transpose()? {
        let start = key::prefix(RowKind::Item).len();
        let malformed = || MalformedKeyError::new("item", &first.key);
        let end = start + first.key[start..].iter().position(|byte| *byte == 0).ok_or_else(malformed)? + 1;
        if first.key.len() == end {
            let catalog = str::from_utf8(&first.key[start..end - 1]).ok().and_then(|id| id.parse().ok());
            counts.push((catalog.ok_or_else(malformed)?, read(&first.key, &first.value)?));
        }
        // Skip the catalog's items. No id contains the byte 0xff.
        rest = rest.after([&first.key[..end], &[u8::MAX]].concat());
    }
    Ok(counts)
}

/// Returns the write that stores an item, or deletes it if `fields` is `None`.
pub fn item_write(catalog: &CatalogId, id: &ItemId, fields: Option<&EncodedFields>) -> RowWrite {
    RowWrite { key: key_of(catalog, id.as_str()), value: fields.map(|fields| layout::encode_row(VERSION, fields)) }
}

/// Returns the write that stores a catalog's item count.
pub fn item_count_write(catalog: &CatalogId, count: u64) -> RowWrite {
    write(key_of(catalog, ""), &count)
}

fn read<T: Layout>(key: &Bytes, value: &[u8]) -> Result<T, ReadRowError> {
    layout::decode_row(VERSION, value).map_err(|cause| ReadRowError::row("item", key, cause))
}

fn key_of(catalog: &CatalogId, id: &str) -> Bytes {
    let mut key = key::prefix(RowKind::Item);
    key::put_text(&mut key, catalog.as_str());
    key.extend_from_slice(id.as_bytes());
    key.into()
}
