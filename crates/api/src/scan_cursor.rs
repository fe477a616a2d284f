//! The position of a scan that reads part of one shard for each page.
//!
//! A scan goes through the shards that the cluster was initialised with, and through the descendants of each in the
//! order of their slots. If a shard is split while it is read, both children continue after the same customer.

use baton_model::ids::{ShardId, Slot};
use baton_model::slots::{SlotTable, initial_slots};
use baton_model::text_id::CustomerId;
use serde_json::{Value, json};

/// Where a scan continues.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ScanCursor {
    /// The shard to read.
    pub(crate) shard: ShardId,
    /// The last customer that was scanned in it.
    pub(crate) after: Option<CustomerId>,
    /// The number of initial shards that are finished.
    pub(crate) position: u32,
    /// The first slot of `shard`. `None` if it is an initial shard.
    start: Option<Slot>,
    /// The rest of the initial shard.
    later: Vec<UnreadSlots>,
}

/// The first slot of a range that ends where the next begins, and the last customer that was scanned in it.
type UnreadSlots = (Slot, Option<CustomerId>);

impl ScanCursor {
    /// Parses the output of [`Self::advance`]. Returns `None` if it is malformed.
    pub(crate) fn parse(position: u32, progress: Value, slots: &SlotTable, initial_count: u32) -> Option<Self> {
        let initial = initial_slots(ShardId(position), initial_count);
        let unread: Vec<UnreadSlots> = if progress.is_array() {
            serde_json::from_value(progress).ok()?
        } else {
            vec![(initial.start, serde_json::from_value(progress).ok()?)]
        };
        let ((start, after), later) = unread.split_first()?;
        if position >= initial_count || !initial.contains(start) {
            return None;
        }
        let shard = slots.owner(*start);
        let owned = slots.slots(shard)?;
        let mut later = later.to_vec();
        if owned.end < later.first().map_or(initial.end, |(next, _)| *next) {
            later.insert(0, (owned.end, after.clone()));
        }
        Some(Self { shard, after: after.clone(), position, start: (owned != initial).then_some(*start), later })
    }

    /// Returns the position and the progress for the next page token. `last` is `None` at the end of the shard.
    ///
    /// The progress is null at the start of an initial shard. Within one that was never split, it is a customer id.
    /// Otherwise it lists the unread ranges of slots.
    pub(crate) fn advance(mut self, last: Option<CustomerId>) -> (u32, Value) {
        match (last, self.start) {
            (None, _) if self.later.is_empty() => return (self.position + 1, Value::Null),
            (None, _) => {}
            (Some(last), None) => return (self.position, json!(last)),
            (Some(last), Some(start)) => self.later.insert(0, (start, Some(last))),
        }
        (self.position, json!(self.later))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scan_reads_each_customer_once_whenever_its_shard_is_split() {
        let customers: Vec<CustomerId> = (100..200).map(|number| format!("c{number}").parse().unwrap()).collect();
        for pages_per_split in 2..40_u32 {
            let mut slots = SlotTable::initial(2);
            let mut next = (0, Value::Null);
            let mut read = Vec::new();
            let mut pages = 0_u32;
            while let Some(cursor) = ScanCursor::parse(next.0, next.1, &slots, 2) {
                let is_unread =
                    |id: &&CustomerId| slots.shard_of(id) == cursor.shard && Some(*id) > cursor.after.as_ref();
                let last = customers.iter().find(is_unread).cloned();
                read.extend(last.clone());
                pages += 1;
                if pages.is_multiple_of(pages_per_split) {
                    slots.split(cursor.shard, [ShardId(2 * pages), ShardId(2 * pages + 1)]);
                }
                next = cursor.advance(last);
                assert!(
                    slots.was_split() || !next.1.is_array(),
                    "nodes of the last release must be able to read the token"
                );
            }
            read.sort();
            assert_eq!(read, customers, "a split every {pages_per_split} pages");
        }
    }
}
