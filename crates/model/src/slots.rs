//! The slot table, which assigns each shard a contiguous range of slots. A slot is one of the 4,096 buckets that
//! customer ids hash to.

use std::ops::Range;

use crate::ids::{ShardId, Slot, WorkspaceId};
use crate::text_id::CustomerId;

/// The shards in the order of their slots. A split replaces one shard by two children with new ids, and shards are
/// never merged, so the number of shards is also the table's version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SlotTable {
    starts: Vec<(Slot, ShardId)>,
}

impl Default for SlotTable {
    fn default() -> Self {
        Self::initial(1)
    }
}

impl SlotTable {
    /// Creates the table of a new cluster with `shard_count` shards.
    pub fn initial(shard_count: u32) -> Self {
        let shards = (0..shard_count.max(1)).map(ShardId);
        Self { starts: shards.map(|shard| (initial_slots(shard, shard_count).start, shard)).collect() }
    }

    /// Creates a table from the first slot of each shard. Returns `None` unless the slots are valid and ascend from 0.
    pub fn from_starts(starts: Vec<(Slot, ShardId)>) -> Option<Self> {
        let is_valid = starts.first()?.0 == Slot(0)
            && starts.last()?.0 < Slot(Slot::COUNT)
            && starts.is_sorted_by(|one, next| one.0 < next.0);
        is_valid.then_some(Self { starts })
    }

    /// Returns the first slot of each shard.
    pub fn starts(&self) -> &[(Slot, ShardId)] {
        &self.starts
    }

    /// Returns the number of shards.
    pub fn count(&self) -> u32 {
        u32::try_from(self.starts.len()).unwrap_or(u32::MAX)
    }

    /// Returns whether a shard was ever split. Until then, the id of each shard is its position.
    pub fn was_split(&self) -> bool {
        self.starts.iter().any(|(_, shard)| shard.0 >= self.count())
    }

    /// Returns the shard at a position.
    pub fn get(&self, position: u32) -> Option<ShardId> {
        self.starts.get(position as usize).map(|(_, shard)| *shard)
    }

    /// Returns the shard that owns a slot.
    pub fn owner(&self, slot: Slot) -> ShardId {
        self.starts[self.starts.partition_point(|(start, _)| *start <= slot) - 1].1
    }

    /// Returns the shard that owns a customer.
    pub fn shard_of(&self, customer: &CustomerId) -> ShardId {
        self.owner(Slot::for_customer(WorkspaceId(0), customer))
    }

    /// Returns each shard with its slots.
    pub fn ranges(&self) -> impl Iterator<Item = (ShardId, Range<Slot>)> {
        let ends = self.starts.iter().skip(1).map(|(start, _)| *start).chain([Slot(Slot::COUNT)]);
        self.starts.iter().zip(ends).map(|((start, shard), end)| (*shard, *start..end))
    }

    /// Returns the slots of a shard.
    pub fn slots(&self, shard: ShardId) -> Option<Range<Slot>> {
        self.ranges().find(|(known, _)| *known == shard).map(|(_, slots)| slots)
    }

    /// Returns the shards that now own the slot range of an earlier shard.
    pub fn within(&self, earlier: Range<Slot>) -> impl Iterator<Item = (ShardId, Range<Slot>)> {
        self.ranges().filter(move |(_, slots)| earlier.contains(&slots.start))
    }

    /// Returns the slot ranges into which a shard would be split. `None` if the shard does not exist or has only one
    /// slot.
    pub fn halves(&self, shard: ShardId) -> Option<[Range<Slot>; 2]> {
        let Range { start, end } = self.slots(shard)?;
        let middle = Slot(start.0.midpoint(end.0));
        (start < middle).then_some([start..middle, middle..end])
    }

    /// Replaces a shard by its children, if it has [halves](Self::halves).
    pub fn split(&mut self, shard: ShardId, children: [ShardId; 2]) {
        if let Some(halves) = self.halves(shard) {
            self.starts.retain(|(_, known)| *known != shard);
            self.starts.extend(halves.map(|half| half.start).into_iter().zip(children));
            self.starts.sort();
        }
    }
}

/// Returns the slots that a shard had when its cluster was initialised with `shard_count` shards.
pub fn initial_slots(shard: ShardId, shard_count: u32) -> Range<Slot> {
    let start = |shard: u32| {
        let slot = shard.saturating_mul(Slot::COUNT.into()).div_ceil(shard_count.max(1));
        Slot(u16::try_from(slot).unwrap_or(Slot::COUNT))
    };
    start(shard.0)..start(shard.0.saturating_add(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_initial_table_agrees_with_the_formula_of_earlier_releases() {
        for count in [1, 3, 7, 60, 4_095, 4_096] {
            let table = SlotTable::initial(count);
            assert!((0..Slot::COUNT).map(Slot).all(|slot| table.owner(slot) == slot.initial_shard(count)), "{count}");
            assert!(!table.was_split());
        }
    }

    #[test]
    fn children_share_the_slots_of_their_parent() {
        let mut table = SlotTable::initial(3);
        table.split(ShardId(1), [ShardId(3), ShardId(4)]);
        let children: Vec<_> = table.within(initial_slots(ShardId(1), 3)).collect();
        assert_eq!(children, [(ShardId(3), Slot(1_366)..Slot(2_048)), (ShardId(4), Slot(2_048)..Slot(2_731))]);
        assert!(table.was_split());
        assert_eq!(SlotTable::initial(4_096).halves(ShardId(7)), None);
    }
}
