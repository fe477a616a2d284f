//! Positions in the change feed, from which external consumers read changes to customers.
//!
//! Each shard and the suppression list write their own *partition* of the feed. A cursor refers to ranges of slots
//! (hash buckets of customer ids) instead of shards. When a shard is split, its two children copy the parent's feed and
//! continue with higher epochs (periods of leadership), so a position in the parent is also valid in each child.

use std::ops::Range;

use crate::ids::{Epoch, Seq, Slot};
use crate::slots::SlotTable;

/// The types of changes, as the API names them.
pub const CHANGE_TYPES: [&str; 15] = [
    "event",
    "outcome",
    "message",
    "permissions",
    "profile",
    "segment_entered",
    "segment_left",
    "journey_entered",
    "journey_exited",
    "conversation",
    "merged",
    "merged_into",
    "erased",
    "tombstone",
    "suppression",
];

/// How far a consumer has read the whole feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FeedCursor {
    /// The history in which the positions are valid.
    pub origin: FeedOrigin,
    /// One for each shard, and one for the suppression list.
    pub partitions: Vec<PartitionCursor>,
}

/// Identifies the history that a cursor belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FeedOrigin {
    /// A random number that identifies the cluster, and is not included in backups.
    pub incarnation: u64,
    /// Changes with each restore and rebuild.
    pub recovery: u64,
    /// Changes when the consumer is reset.
    pub generation: u64,
}

/// How far a consumer has read one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionCursor {
    /// The slots of its customers, or `None` for the suppression list.
    pub slots: Option<Range<Slot>>,
    /// The next entry.
    pub position: FeedPosition,
    /// The last customer or address key of an unfinished snapshot. Empty before its first page.
    pub snapshot_after: Option<String>,
}

/// The position of an entry in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct FeedPosition {
    /// The epoch in which the entry's batch of writes was committed.
    pub epoch: Epoch,
    /// The number of that batch.
    pub seq: Seq,
    /// The entry's index in the batch.
    pub index: u32,
}

/// Why a cursor cannot be continued.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FeedCursorError {
    /// Unread entries were deleted.
    #[error("the consumer has fallen behind the retention, and has missed changes: {RESTART_ADVICE}")]
    Expired,
    /// The cluster has lost changes that the consumer may have seen.
    #[error("the cluster was restored or a shard was rebuilt, so the consumer's copy may be wrong: {RESTART_ADVICE}")]
    Restored,
    /// The cursor is from before a reset, or another consumer's.
    #[error("the cursor is from before a reset, or belongs to another consumer: read without a cursor")]
    Reset,
}

const RESTART_ADVICE: &str = "run `baton feed reset` with its name, and rebuild the copy from the new snapshot";

impl FeedCursor {
    /// Divides the partitions whose shards have been split.
    pub fn follow_splits(&mut self, table: &SlotTable) {
        for partition in std::mem::take(&mut self.partitions) {
            let Some(own) = &partition.slots else {
                self.partitions.push(partition);
                continue;
            };
            let overlaps = table.ranges().map(|(_, slots)| slots.start.max(own.start)..slots.end.min(own.end));
            self.partitions.extend(
                overlaps
                    .filter(|slots| !slots.is_empty())
                    .map(|slots| PartitionCursor { slots: Some(slots), ..partition.clone() }),
            );
        }
    }
}

impl FeedPosition {
    /// Returns the first entry of a batch.
    pub fn batch_start(epoch: Epoch, seq: Seq) -> Self {
        Self { epoch, seq, index: 0 }
    }

    /// Returns the position after all entries of its batch.
    #[must_use]
    pub fn next_batch(self) -> Self {
        Self::batch_start(self.epoch, Seq(self.seq.0.saturating_add(1)))
    }
}

impl Default for FeedPosition {
    fn default() -> Self {
        Self::batch_start(Epoch(0), Seq(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::ShardId;

    #[test]
    fn both_children_continue_at_the_position_of_their_parent() {
        let partition = |slots| PartitionCursor {
            slots,
            position: FeedPosition::batch_start(Epoch(3), Seq(7)),
            snapshot_after: Some("ada".to_owned()),
        };
        let origin = FeedOrigin { incarnation: 1, recovery: 2, generation: 3 };
        let mut cursor = FeedCursor { origin, partitions: vec![partition(None), partition(Some(Slot(0)..Slot(4096)))] };
        let mut table = SlotTable::initial(1);
        table.split(ShardId(0), [ShardId(1), ShardId(2)]);
        let expected = [None, Some(Slot(0)..Slot(2048)), Some(Slot(2048)..Slot(4096))].map(partition);

        cursor.follow_splits(&table);
        assert_eq!(cursor.partitions, expected);
        cursor.follow_splits(&SlotTable::initial(1));
        assert_eq!(cursor.partitions, expected, "an outdated slot table does not undo the split");
    }
}
