//! A small per-thread cache of recently decoded values, so that a value that many customers have is in memory only
//! once.

use std::cell::RefCell;

const SLOT_COUNT: usize = 64;

/// A direct-mapped cache: the hash of a value's key selects its only possible slot.
pub(crate) struct InternCache<T>(RefCell<[Option<T>; SLOT_COUNT]>);

impl<T: Clone> InternCache<T> {
    /// Creates an empty cache.
    pub(crate) const fn new() -> Self {
        Self(RefCell::new([const { None }; SLOT_COUNT]))
    }

    /// Returns the value in the slot of `key`, if it satisfies `matches`.
    pub(crate) fn find(&self, key: &[&str], matches: impl FnOnce(&T) -> bool) -> Option<T> {
        self.0.borrow()[slot_index(key)].as_ref().filter(|cached| matches(cached)).cloned()
    }

    /// Stores `value` in the slot of `key`, replacing any previous value.
    pub(crate) fn insert(&self, key: &[&str], value: &T) {
        self.0.borrow_mut()[slot_index(key)] = Some(value.clone());
    }
}

fn slot_index(key: &[&str]) -> usize {
    let mut hasher = crc32fast::Hasher::new();
    for part in key {
        hasher.update(part.as_bytes());
    }
    hasher.finalize() as usize % SLOT_COUNT
}
