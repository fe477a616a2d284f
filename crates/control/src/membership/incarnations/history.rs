//! Each start of a node on its disk, and how far it came. A disk that is put back has only those up to its copy.

use std::collections::{BTreeMap, BTreeSet};

use baton_rpc::peer::recall::Incarnation;
use serde::{Deserialize, Serialize};

/// The starts that are kept. Who was away for more of them can no longer tell whether the disk is older than what it remembers.
const STARTS_MAX: usize = 256;

/// What a disk knows of itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct History {
    starts: BTreeMap<u64, Start>,
    /// Starts that it forgot, and that an operator let go.
    accepted: BTreeSet<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Start {
    id: u64,
    /// The last beat that is on the disk.
    beat: u64,
}

impl History {
    /// The node is started again.
    pub(super) fn begin(&mut self, id: u64) {
        let start = self.starts.last_key_value().map_or(1, |(start, _)| start + 1);
        self.starts.insert(start, Start { id, beat: 0 });
        if self.starts.len() > STARTS_MAX {
            self.starts.pop_first();
        }
    }

    /// Time has passed since the start.
    pub(super) fn beat(&mut self) {
        if let Some(mut last) = self.starts.last_entry() {
            last.get_mut().beat += 1;
        }
    }

    /// Nobody asks for this any more.
    pub(super) fn accept(&mut self, known: Incarnation) {
        self.accepted.insert(known.id);
    }

    /// How far it is.
    pub(super) fn newest(&self) -> Option<Incarnation> {
        self.starts.last_key_value().map(|(start, Start { id, beat })| Incarnation {
            start_count: *start,
            id: *id,
            tick: *beat,
        })
    }

    /// Whether the disk ever came to that, as far as is known.
    pub(super) fn holds(&self, known: Incarnation) -> bool {
        let is_forgotten = self.starts.len() == STARTS_MAX
            && self.starts.first_key_value().is_some_and(|(oldest, _)| known.start_count < *oldest);
        let start = self.starts.get(&known.start_count);
        let is_let_go = is_forgotten || self.accepted.contains(&known.id);
        is_let_go || start.is_some_and(|start| start.id == known.id && known.tick <= start.beat)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A disk on which a node was started with these ids, one beat each.
    fn disk(ids: impl IntoIterator<Item = u64>) -> History {
        let mut history = History::default();
        for id in ids {
            history.begin(id);
            history.beat();
        }
        history
    }

    #[test]
    fn a_disk_knows_what_it_came_to_and_no_copy_knows_what_came_later() {
        let mut now = disk([7, 8]);
        let mut copy = now.clone();
        let heard = copy.newest().unwrap();
        assert_eq!(heard, Incarnation { start_count: 2, id: 8, tick: 1 });
        assert!(now.holds(heard) && now.holds(Incarnation { start_count: 1, id: 7, tick: 0 }));

        // The node runs on, and its copy is put back.
        now.beat();
        assert!(now.holds(heard) && !copy.holds(now.newest().unwrap()));
        // Both are started again, as often as one likes.
        now.begin(9);
        copy.begin(10);
        copy.begin(11);
        assert!(!copy.holds(now.newest().unwrap()) && !now.holds(copy.newest().unwrap()));
        assert!(!History::default().holds(heard), "a disk that knows nothing is older");
        copy.accept(now.newest().unwrap());
        assert!(copy.holds(now.newest().unwrap()));
    }

    #[test]
    fn who_was_away_for_very_long_accuses_nobody() {
        let ids = 0..STARTS_MAX as u64 + 10;
        let now = disk(ids);
        assert_eq!(now.starts.len(), STARTS_MAX);
        assert!(now.holds(Incarnation { start_count: 3, id: 2, tick: 1 }));
        assert!(!now.holds(Incarnation { start_count: 20, id: 2, tick: 1 }));
    }
}
