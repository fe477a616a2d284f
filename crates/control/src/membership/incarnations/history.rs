//! The history of a node's starts on one disk, used to detect that the disk was restored from a copy.
//!
//! An *incarnation* is a point in this history: a start, and a counter (the *beat*, or `tick` in messages between
//! nodes) that grows while the node runs. A copy lacks the incarnations after it was made.

use std::collections::{BTreeMap, BTreeSet};

use baton_rpc::peer::recall::Incarnation;
use serde::{Deserialize, Serialize};

/// The most starts that are retained. A peer that was down for more of them can no longer detect a rollback.
const STARTS_MAX: usize = 256;

/// The starts of a node on this disk, by sequence number.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StartHistory {
    starts: BTreeMap<u64, StartRecord>,
    /// The ids of starts that the disk has lost, and whose loss an operator has accepted.
    accepted: BTreeSet<u64>,
}

/// One start. Its random id distinguishes it from the start with the same number on a copy of the disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct StartRecord {
    id: u64,
    /// The last beat that is on the disk.
    beat: u64,
}

impl StartHistory {
    /// Records a new start with the random `id`.
    pub(super) fn begin(&mut self, id: u64) {
        let start = self.starts.last_key_value().map_or(1, |(start, _)| start + 1);
        self.starts.insert(start, StartRecord { id, beat: 0 });
        if self.starts.len() > STARTS_MAX {
            self.starts.pop_first();
        }
    }

    /// Increments the beat of the latest start.
    pub(super) fn beat(&mut self) {
        if let Some(mut last) = self.starts.last_entry() {
            last.get_mut().beat += 1;
        }
    }

    /// Accepts the loss of an incarnation, so that `contains` returns `true` for it.
    pub(super) fn accept(&mut self, known: Incarnation) {
        self.accepted.insert(known.id);
    }

    /// Returns the latest incarnation, or `None` before the first start.
    pub(super) fn newest(&self) -> Option<Incarnation> {
        self.starts.last_key_value().map(|(start, StartRecord { id, beat })| Incarnation {
            start_count: *start,
            id: *id,
            tick: *beat,
        })
    }

    /// Returns whether this disk has reached `known`. Also `true` if that start has been pruned, or its loss accepted.
    pub(super) fn contains(&self, known: Incarnation) -> bool {
        let is_pruned = self.starts.len() == STARTS_MAX
            && self.starts.first_key_value().is_some_and(|(oldest, _)| known.start_count < *oldest);
        let start = self.starts.get(&known.start_count);
        let is_exempt = is_pruned || self.accepted.contains(&known.id);
        is_exempt || start.is_some_and(|start| start.id == known.id && known.tick <= start.beat)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A disk on which a node was started with these ids, one beat each.
    fn disk(ids: impl IntoIterator<Item = u64>) -> StartHistory {
        let mut history = StartHistory::default();
        for id in ids {
            history.begin(id);
            history.beat();
        }
        history
    }

    #[test]
    fn copy_lacks_the_later_incarnations_of_the_original() {
        let mut original = disk([7, 8]);
        let mut copy = original.clone();
        let at_copy = copy.newest().unwrap();
        assert_eq!(at_copy, Incarnation { start_count: 2, id: 8, tick: 1 });
        assert!(original.contains(at_copy) && original.contains(Incarnation { start_count: 1, id: 7, tick: 0 }));

        // The original keeps running, so the copy falls behind.
        original.beat();
        assert!(original.contains(at_copy) && !copy.contains(original.newest().unwrap()));
        // The two stay distinguishable however often each is restarted.
        original.begin(9);
        copy.begin(10);
        copy.begin(11);
        assert!(!copy.contains(original.newest().unwrap()) && !original.contains(copy.newest().unwrap()));
        assert!(!StartHistory::default().contains(at_copy), "an empty history contains no incarnation");
        copy.accept(original.newest().unwrap());
        assert!(copy.contains(original.newest().unwrap()));
    }

    #[test]
    fn incarnations_older_than_the_retained_starts_are_accepted() {
        let ids = 0..STARTS_MAX as u64 + 10;
        let original = disk(ids);
        assert_eq!(original.starts.len(), STARTS_MAX);
        assert!(original.contains(Incarnation { start_count: 3, id: 2, tick: 1 }));
        assert!(!original.contains(Incarnation { start_count: 20, id: 2, tick: 1 }));
    }
}
