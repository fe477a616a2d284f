//! The customers that a warm standby (a follower's cache of customers) has yet to read from the store.

use std::collections::BTreeSet;
use std::ops::Bound;

use baton_model::text_id::CustomerId;

/// A set of ids that is drained in key order, wrapping around, so that one read of a storage block serves several
/// customers.
#[derive(Default)]
pub(super) struct ReadQueue {
    /// May include customers who have since been evicted from the cache.
    ids: BTreeSet<CustomerId>,
    last: Option<CustomerId>,
}

impl ReadQueue {
    pub(super) fn is_empty(&self) -> bool {
        self.ids.is_empty()
    }

    pub(super) fn push(&mut self, id: CustomerId) {
        self.ids.insert(id);
    }

    /// Takes the id that follows the last one taken, or wraps around to the first.
    pub(super) fn pop(&mut self) -> Option<CustomerId> {
        let after = self.last.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        let mut later = self.ids.range::<CustomerId, _>((after, Bound::Unbounded));
        let next = later.next().or_else(|| self.ids.first())?.clone();
        self.ids.remove(&next);
        self.last = Some(next.clone());
        Some(next)
    }

    pub(super) fn clear(&mut self) {
        self.ids = BTreeSet::new();
    }
}
