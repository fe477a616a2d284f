//! Applies uploaded changes to the items of a catalog, within the limits.

use std::collections::BTreeMap;

use baton_model::text_id::{CatalogId, ItemId};
use baton_model::value::{EncodedFields, Fields, Value};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{ReadRowError, item, item_count, item_count_write, item_counts, item_write};

/// The most items of a catalog, and the most bytes of an item, because every node stores all items. A change that would
/// exceed either limit is rejected.
pub const ITEMS_MAX: u64 = 1_000_000;
const ITEM_BYTES_MAX: usize = 16 * 1024;

/// The most items of all catalogs together. Further items are rejected; those that exist can still be changed.
const ALL_ITEMS_MAX: u64 = 5_000_000;

/// The most bytes of rows in one entry of the log. An upload with more is written in several.
const ENTRY_BYTES_MAX: usize = 1 << 20;

/// A change to one item.
#[derive(Debug, Clone, PartialEq)]
pub enum ItemChange {
    /// Overwrites these fields and keeps the others. A `null` removes a field.
    Merge(Fields),
    /// Replaces all fields.
    Replace(Fields),
    /// Deletes the item.
    Remove,
}

/// The result of an upload.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct UploadResult {
    /// How many items the catalog has now.
    pub count: u64,
    /// The index of each rejected change, with the reason.
    pub rejected: Vec<(usize, String)>,
}

/// Returns the row writes for the changes, grouped by Raft log entry. Each group also stores the item count as of that
/// entry.
pub fn merge(
    records: &dyn Records,
    catalog: &CatalogId,
    changes: Vec<(ItemId, ItemChange)>,
) -> Result<(Vec<Vec<RowWrite>>, UploadResult), ReadRowError> {
    let mut uploaded = UploadResult { count: item_count(records, catalog)?, rejected: Vec::new() };
    let in_others = item_counts(records)?.iter().map(|(_, count)| count).sum::<u64>() - uploaded.count;
    let mut changed = BTreeMap::<ItemId, Option<EncodedFields>>::new();
    let mut entries = Vec::new();
    let mut writes = BTreeMap::new();
    let mut bytes = 0;
    let mut changes = changes.into_iter().enumerate().peekable();
    while let Some((index, (id, change))) = changes.next() {
        let before = changed.get(&id).cloned().map_or_else(|| item(records, catalog, &id), Ok)?;
        let after = apply_change(before.as_ref(), change);
        let count = uploaded.count + u64::from(after.is_some()) - u64::from(before.is_some());
        let weight = after.as_ref().map_or(0, EncodedFields::weight);
        if weight > ITEM_BYTES_MAX {
            uploaded
                .rejected
                .push((index, format!("the item would be {weight} bytes, but the limit is {ITEM_BYTES_MAX}")));
        } else if count > ITEMS_MAX {
            uploaded.rejected.push((
                index,
                format!(
                    "the catalog has reached its limit of {ITEMS_MAX} items: remove some, or fetch items from a \
                     service instead"
                ),
            ));
        } else if count > uploaded.count && in_others + count > ALL_ITEMS_MAX {
            let reason = format!(
                "the catalogs have reached their combined limit of {ALL_ITEMS_MAX} items: remove some, or fetch items \
                 from a service instead"
            );
            uploaded.rejected.push((index, reason));
        } else if after != before {
            writes.insert(id.clone(), item_write(catalog, &id, after.as_ref()));
            changed.insert(id, after);
            uploaded.count = count;
            bytes += weight;
        }
        if !writes.is_empty() && (bytes > ENTRY_BYTES_MAX || changes.peek().is_none()) {
            let count = item_count_write(catalog, uploaded.count);
            entries.push(std::mem::take(&mut writes).into_values().chain([count]).collect());
            bytes = 0;
        }
    }
    Ok((entries, uploaded))
}

fn apply_change(before: Option<&EncodedFields>, change: ItemChange) -> Option<EncodedFields> {
    let (mut fields, stated) = match change {
        ItemChange::Merge(stated) => (before.map_or_default(EncodedFields::to_fields), stated),
        ItemChange::Replace(stated) => (Fields::new(), stated),
        ItemChange::Remove => return None,
    };
    for (name, value) in stated {
        fields.insert(name, value);
    }
    fields.retain(|_, value| *value != Value::Null);
    Some(fields.into())
}
