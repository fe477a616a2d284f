//! Counts equal rows, because the second of two equal rows is a separate event.
//!
//! Ten million rows must fit in memory, so a row takes little more than five bytes: hashes are spread over short sorted
//! lists.

use std::collections::BTreeMap;

/// Enough lists to keep each short. The first sixteen bits of a hash select the list.
const LISTS: usize = 1 << 16;

/// The next forty bits of a hash. With ten million rows, one file in a thousand has a collision.
type HashSuffix = [u8; 5];

/// The hashes of the rows seen so far.
pub(super) struct OccurrenceCounter {
    lists: Vec<Vec<HashSuffix>>,
    /// The counts of the rows that occurred more than once.
    repeated: BTreeMap<(u16, HashSuffix), u64>,
}

impl OccurrenceCounter {
    pub(super) fn new() -> Self {
        Self { lists: vec![Vec::new(); LISTS], repeated: BTreeMap::new() }
    }

    /// Counts a row by its hash. Returns 1 for its first occurrence.
    pub(super) fn count(&mut self, hash: u128) -> u64 {
        let bytes = hash.to_be_bytes();
        let list = u16::from_be_bytes([bytes[0], bytes[1]]);
        let rest = [bytes[2], bytes[3], bytes[4], bytes[5], bytes[6]];
        let known = &mut self.lists[usize::from(list)];
        let Err(index) = known.binary_search(&rest) else {
            let count = self.repeated.entry((list, rest)).or_insert(1);
            *count += 1;
            return *count;
        };
        // Grow by an eighth instead of doubling, to save memory.
        if known.len() == known.capacity() {
            known.reserve_exact(known.len() / 8 + 4);
        }
        known.insert(index, rest);
        1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_rows_are_counted() {
        let mut occurrences = OccurrenceCounter::new();
        // The first 56 bits count.
        let counts = [7, 8, 7, 7 << 30, 7, 8].map(|hash: u128| occurrences.count(hash << 72));
        assert_eq!(counts, [1, 1, 2, 1, 3, 2]);
    }
}
