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
pub struct ScanCursor {
    /// The shard to read.
    pub shard: ShardId,
    /// The last customer that was scanned in it.
    pub after: Option<CustomerId>,
    /// The number of initial shards that are finished.
    pub position: u32,
    /// The first slot of `shard`. `None` if it is an initial shard.
    start: Option<Slot>,
    /// The rest of the initial shard.
    later: Vec<UnreadSlots>,
}

/// The first slot of a range that ends where the next begins, and the last customer that was scanned in it.
type UnreadSlots = (Slot, Option<CustomerId>);

impl ScanCursor {
    /// Parses the output of [`Self::advance`]. Returns `None` if it is malformed.
    pub fn parse(position: u32, progress: Value, slots: &SlotTable, initial_count: u32) -> Option<Self> {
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
    pub fn advance(mut self, last: Option<CustomerId>) -> (u32, Value) {
        match (last, self.start) {
            (None, _) if self.later.is_empty() => return (self.position + 1, Value::Null),
            (None, _) => {}
            (Some(last), None) => return (self.position, json!(last)),
            (Some(last), Some(start)) => self.later.insert(0, (start, Some(last))),
        }
        (self.position, json!(self.later))
    }
}
