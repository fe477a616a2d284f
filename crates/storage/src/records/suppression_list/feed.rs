//! The entries of the suppression list's [change feed](crate::records::feed). They hold no address, so an erasure need
//! not rewrite them.

use baton_model::feed::FeedPosition;
use baton_model::suppression::{SuppressionEntry, SuppressionRecord};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::{ListKey, last_hash, record};
use crate::records::key::RowKind;
use crate::records::layout::{layout_enum, layout_struct};
use crate::records::{ReadRowError, feed};

/// One change of the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SuppressionFeedEntry {
    /// An address has changed.
    Address {
        /// The keyed hash of the address.
        key: ListKey,
        /// The time of the change, in customer time (the clock of rules and timers).
        at: Timestamp,
        /// Its new entries, without the text that could identify the recipient.
        entries: Vec<SuppressionEntry>,
    },
    /// Another phone number was listed whose national digits have this hash.
    NationalDigits(ListKey),
}

layout_struct!(SuppressionEntry { cause, scope, is_active, at, id, by, detail } without { active_since, author, is_retained });
layout_enum!(SuppressionFeedEntry { 1 => Address { key, at, entries }, 2 => NationalDigits(key) });

/// Returns the feed entries for `writes`, which must not be applied yet. Returns none while the feed is off.
pub fn entries_of(
    records: &dyn Records,
    writes: &[RowWrite],
    at: Timestamp,
) -> Result<Vec<SuppressionFeedEntry>, ReadRowError> {
    let mut feed_entries = Vec::new();
    if !feed::state(records)?.is_on {
        return Ok(feed_entries);
    }
    for RowWrite { key, value } in writes {
        let parse = |value: Option<&[u8]>| {
            value.map_or_else(|| Ok(SuppressionRecord::default()), |value| record::read(key, value))
        };
        match RowKind::from_key(key) {
            Some(RowKind::Suppression) => {
                let old = parse(records.get(key)?.as_deref())?;
                let mut new = parse(value.as_deref())?;
                // A link changes what the address inherits, so syncs must look at its holders again.
                let is_changed = old.entries != new.entries || old.links != new.links;
                if is_changed || (old.address != new.address && !new.entries.is_empty()) {
                    new.conceal();
                    feed_entries.push(SuppressionFeedEntry::Address { key: last_hash(key)?, at, entries: new.entries });
                }
            }
            Some(RowKind::NationalNumber) => feed_entries.push(SuppressionFeedEntry::NationalDigits(last_hash(
                &key[..key.len().saturating_sub(size_of::<ListKey>())],
            )?)),
            _ => {}
        }
    }
    Ok(feed_entries)
}

/// Returns the write that stores a batch's entries, or `None` if there are none.
pub fn batch_write(
    position: FeedPosition,
    written_at: Timestamp,
    entries: Vec<SuppressionFeedEntry>,
) -> Option<RowWrite> {
    (!entries.is_empty()).then(|| feed::batch_write(position, written_at, entries))
}

/// Reads the batches starting at `from`.
pub fn batches(
    records: &dyn Records,
    from: FeedPosition,
) -> impl Iterator<Item = Result<feed::FeedBatch<SuppressionFeedEntry>, ReadRowError>> {
    feed::batches(records, from)
}
