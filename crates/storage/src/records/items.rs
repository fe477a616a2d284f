//! The items that were uploaded to catalogs, in the system group: every node has them all.
//!
//! Key: kind 0x4e, the catalog, 0x00 and the id of the item. Value, layout version 1: its fields. The row without an id says how many the
//! catalog has.

use baton_model::text_id::{CatalogId, ItemId};
use baton_model::value::EncodedFields;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::cluster::{VERSION, write};
use super::key::{self, Kind, MalformedKey};
use super::layout::Layout;
use super::{ReadError, layout};

/// The fields of an item.
pub fn item(records: &dyn Records, catalog: &CatalogId, id: &ItemId) -> Result<Option<EncodedFields>, ReadError> {
    let key = key_of(catalog, id.as_str());
    records.get(&key)?.map(|value| read(&key, &value)).transpose()
}

/// Items in the order of their ids.
pub fn items(
    records: &dyn Records,
    catalog: &CatalogId,
    after: Option<&ItemId>,
) -> impl Iterator<Item = Result<(ItemId, EncodedFields), ReadError>> + use<> {
    let prefix = key_of(catalog, "");
    let range = KeyRange::prefix(prefix.clone()).after(key_of(catalog, after.map_or("", ItemId::as_str)));
    records.range(range).map(move |row| {
        let row = row?;
        let id = str::from_utf8(&row.key[prefix.len()..]).ok().and_then(|id| id.parse().ok());
        Ok((id.ok_or_else(|| MalformedKey::new("item", &row.key))?, read(&row.key, &row.value)?))
    })
}

/// How many items a catalog has.
pub fn item_count(records: &dyn Records, catalog: &CatalogId) -> Result<u64, ReadError> {
    let key = key_of(catalog, "");
    records.get(&key)?.map_or(Ok(0), |value| read(&key, &value))
}

/// How many items each catalog has that ever had any. It reads one row of each: the count comes first.
pub fn item_counts(records: &dyn Records) -> Result<Vec<(CatalogId, u64)>, ReadError> {
    let mut rest = KeyRange::prefix(key::prefix(Kind::Item));
    let mut counts = Vec::new();
    while let Some(first) = records.range(rest.clone()).next().transpose()? {
        let start = key::prefix(Kind::Item).len();
        let malformed = || MalformedKey::new("item", &first.key);
        let end = start + first.key[start..].iter().position(|byte| *byte == 0).ok_or_else(malformed)? + 1;
        if first.key.len() == end {
            let catalog = str::from_utf8(&first.key[start..end - 1]).ok().and_then(|id| id.parse().ok());
            counts.push((catalog.ok_or_else(malformed)?, read(&first.key, &first.value)?));
        }
        // No id has this byte.
        rest = rest.after([&first.key[..end], &[u8::MAX]].concat());
    }
    Ok(counts)
}

/// The row of an item; without fields it is removed.
pub fn item_write(catalog: &CatalogId, id: &ItemId, fields: Option<&EncodedFields>) -> RowWrite {
    RowWrite { key: key_of(catalog, id.as_str()), value: fields.map(|fields| layout::row(VERSION, fields)) }
}

/// The row that says how many there are.
pub fn item_count_write(catalog: &CatalogId, count: u64) -> RowWrite {
    write(key_of(catalog, ""), &count)
}

fn read<T: Layout>(key: &Bytes, value: &[u8]) -> Result<T, ReadError> {
    layout::read_row(VERSION, value).map_err(|cause| ReadError::row("item", key, cause))
}

fn key_of(catalog: &CatalogId, id: &str) -> Bytes {
    let mut key = key::prefix(Kind::Item);
    key::put_text(&mut key, catalog.as_str());
    key.extend_from_slice(id.as_bytes());
    key.into()
}
