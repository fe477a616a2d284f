//! The entries of the suppression list's [change feed](crate::records::feed). They hold no address, so an erasure need not rewrite them.

use baton_model::feed::FeedPosition;
use baton_model::suppression::{SuppressionEntry, SuppressionRecord};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::{ListKey, last_hash, record};
use crate::records::key::Kind;
use crate::records::layout::layout_enum;
use crate::records::{ReadError, feed};

/// One change of the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ListEntry {
    /// An address has changed.
    Address {
        /// Its key.
        key: ListKey,
        /// When, in customer time.
        at: Timestamp,
        /// Its new entries, without their readable parts.
        entries: Vec<SuppressionEntry>,
    },
    /// A further number is listed under these national digits.
    NationalDigits(ListKey),
}

layout_enum!(ListEntry { 1 => Address { key, at, entries }, 2 => NationalDigits(key) });

/// The entries for rows that are about to be written. There are none while the feed is off.
pub fn entries_of(records: &dyn Records, writes: &[RowWrite], at: Timestamp) -> Result<Vec<ListEntry>, ReadError> {
    let mut found = Vec::new();
    if !feed::state(records)?.is_on {
        return Ok(found);
    }
    for RowWrite { key, value } in writes {
        let parse = |value: Option<&[u8]>| {
            value.map_or_else(|| Ok(SuppressionRecord::default()), |value| record::read(key, value))
        };
        match Kind::of(key) {
            Some(Kind::Suppression) => {
                let old = parse(records.get(key)?.as_deref())?;
                let mut new = parse(value.as_deref())?;
                if old.entries != new.entries || (old.address != new.address && !new.entries.is_empty()) {
                    new.conceal();
                    found.push(ListEntry::Address { key: last_hash(key)?, at, entries: new.entries });
                }
            }
            Some(Kind::NationalNumber) => found
                .push(ListEntry::NationalDigits(last_hash(&key[..key.len().saturating_sub(size_of::<ListKey>())])?)),
            _ => {}
        }
    }
    Ok(found)
}

/// The row of a batch, if it has entries.
pub fn batch_write(position: FeedPosition, written_at: Timestamp, entries: Vec<ListEntry>) -> Option<RowWrite> {
    (!entries.is_empty()).then(|| feed::batch_write(position, written_at, entries))
}

/// The batches from a position on.
pub fn batches(
    records: &dyn Records,
    from: FeedPosition,
) -> impl Iterator<Item = Result<feed::FeedBatch<ListEntry>, ReadError>> {
    feed::batches(records, from)
}
