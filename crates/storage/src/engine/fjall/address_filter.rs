//! A Bloom filter of the addresses in a keyspace's address index.
//!
//! An address is looked up in every shard, and nearly all of them lack it. Its rows share a key prefix, but fjall's own
//! filters know only whole keys, so each miss would cost a range read through every sorted run. This filter answers it
//! from memory. Marker rows could do so too, but erasures, splits and restores would have to maintain them.
//!
//! Invariant: a complete filter contains the address of every row that any snapshot can see. Writes and deletions add
//! theirs before they are committed, and the first lookups scan the older rows, a few at a time.

use std::hash::{BuildHasher, RandomState};
use std::ops::Bound;
use std::sync::{Mutex, MutexGuard, PoisonError};

use baton_ports::record_store::{KeyRange, Row, Rows};
use baton_shard_protocol::entry::RowWrite;

use crate::records::kinds::RowKind;
use crate::records::prefix_of_address_row;

/// How many older rows a lookup adds to an incomplete filter. They cost about as much as the lookup itself.
const ROWS_PER_LOOKUP: usize = 32;

/// The words of the first layer. Each further layer has twice as many.
const FIRST_LAYER_WORDS: usize = 4_096;

/// A full layer then has about two false positives in a thousand lookups.
const ADDRESSES_PER_WORD: usize = 3;
const BITS_PER_ADDRESS: u32 = 5;

/// Takes three to six bytes for each address.
pub(super) struct AddressFilter {
    hasher: RandomState,
    state: Mutex<FilterState>,
}

struct FilterState {
    /// All bits of an address are in one word of one layer.
    layers: Vec<Vec<u64>>,
    /// How many more addresses fit into the last layer.
    room: usize,
    /// The rows that remain to be added, or `None` once the filter is complete.
    unscanned: Option<KeyRange>,
}

impl Default for AddressFilter {
    fn default() -> Self {
        let unscanned = Some(KeyRange::prefix(vec![RowKind::Address as u8]));
        Self { hasher: RandomState::new(), state: Mutex::new(FilterState { layers: Vec::new(), room: 0, unscanned }) }
    }
}

impl AddressFilter {
    /// Adds the addresses of a batch. Call it before the batch is committed.
    pub(super) fn add_writes(&self, writes: &[RowWrite]) {
        for write in writes {
            self.add_key(&write.key);
        }
    }

    /// Whether `range` is that of one address, and certainly empty. `read` reads the keyspace or any snapshot of it.
    pub(super) fn excludes(&self, range: &KeyRange, read: impl FnOnce(KeyRange) -> Rows) -> bool {
        let Bound::Included(start) = &range.start else { return false };
        if prefix_of_address_row(start) != Some(start) || *range != KeyRange::prefix(start.clone()) {
            return false;
        }
        let state = self.state();
        let Some(unscanned) = state.unscanned.clone() else { return !state.contains(self.hasher.hash_one(&start[..])) };
        drop(state);
        // After an error, the caller's own read reports it.
        if let Ok(rows) = read(unscanned.clone()).take(ROWS_PER_LOOKUP).collect::<Result<Vec<Row>, _>>() {
            for row in &rows {
                self.add_key(&row.key);
            }
            let mut state = self.state();
            if state.unscanned.as_ref() == Some(&unscanned) {
                state.unscanned = rows.last().map(|last| unscanned.after(last.key.to_vec()));
            }
        }
        false
    }

    fn add_key(&self, key: &[u8]) {
        if let Some(prefix) = prefix_of_address_row(key) {
            self.state().insert(self.hasher.hash_one(prefix));
        }
    }

    fn state(&self) -> MutexGuard<'_, FilterState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl FilterState {
    fn contains(&self, hash: u64) -> bool {
        let bits = bits(hash);
        self.layers.iter().any(|layer| layer[word_index(hash, layer)] & bits == bits)
    }

    fn insert(&mut self, hash: u64) {
        if self.contains(hash) {
            return;
        }
        if self.room == 0 {
            let words = FIRST_LAYER_WORDS << self.layers.len();
            self.layers.push(vec![0; words]);
            self.room = words * ADDRESSES_PER_WORD;
        }
        self.room -= 1;
        let layer = self.layers.last_mut().expect("a layer with room exists");
        let index = word_index(hash, layer);
        layer[index] |= bits(hash);
    }
}

/// The upper half of a hash selects the word.
fn word_index(hash: u64, layer: &[u64]) -> usize {
    (hash >> 32) as usize % layer.len()
}

/// The lower half of a hash selects the bits.
fn bits(hash: u64) -> u64 {
    (0..BITS_PER_ADDRESS).fold(0, |bits, index| bits | 1 << ((hash >> (6 * index)) % 64))
}

#[cfg(test)]
mod tests {
    use baton_model::address::{AddressKind, LookupAddress};
    use baton_ports::record_store::{KeyspaceName, RecordStore, Records};

    use super::*;
    use crate::engine::fjall::FjallStore;
    use crate::records::stored_address_write;

    fn row(number: usize) -> RowWrite {
        let address = LookupAddress::new(AddressKind::Email, &format!("{number}@example.org")).unwrap();
        stored_address_write(&"ada".parse().unwrap(), &address)
    }

    fn range(number: usize) -> KeyRange {
        KeyRange::prefix(prefix_of_address_row(&row(number).key).unwrap().to_vec())
    }

    #[test]
    fn absent_addresses_need_no_read_and_present_ones_are_always_found() {
        let directory = tempfile::tempdir().unwrap();
        let name = KeyspaceName::new("rows").unwrap();
        let open = || FjallStore::open(directory.path(), 1 << 20).unwrap();
        let store = open();
        store.open(&name).unwrap().write(&(0..15_000).map(row).collect::<Vec<_>>()).unwrap();
        store.persist().unwrap();
        drop(store);

        let store = open();
        let rows = store.open(&name).unwrap();
        let has = |rows: &dyn Records, number| rows.range(range(number)).count() == 1;
        let before_deletion = rows.snapshot().unwrap();
        rows.write(&[RowWrite { value: None, ..row(0) }]).unwrap();
        assert!((1..15_000).all(|number| has(&*rows, number)));
        assert!(has(&*before_deletion, 0) && !has(&*rows, 0));
        store.open(&name).unwrap().write(&[row(15_000)]).unwrap();
        assert!(has(&*rows, 15_000), "it was written through another handle");

        let filter = &store.address_filters()[&name];
        let is_excluded = |number: &usize| filter.excludes(&range(*number), |_| panic!("the filter is incomplete"));
        assert!((20_000..30_000).filter(is_excluded).count() > 9_900);
    }
}
