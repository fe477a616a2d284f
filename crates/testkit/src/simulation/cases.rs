//! The cases that are hard to get right, counted, so that none of them goes untried without anybody noticing.

use std::collections::BTreeMap;
use std::ops::AddAssign;

use super::judge::Judge;
use super::node::Node;

/// How often each came about.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Cases {
    /// A leader's lease ran out, and the leader got it back in the same term.
    pub lease_regained: usize,
    /// A process stopped deciding, and decided again in the same term.
    pub led_again_in_term: usize,
    /// A process led in two terms, and nobody else between them.
    pub led_twice: usize,
    /// A leader's entry was not taken, and its next one was.
    pub taken_after_refused: usize,
    /// A leader was started again before its lease was over.
    pub restarted_in_lease: usize,
}

impl AddAssign for Cases {
    fn add_assign(&mut self, other: Self) {
        self.lease_regained += other.lease_regained;
        self.led_again_in_term += other.led_again_in_term;
        self.led_twice += other.led_twice;
        self.taken_after_refused += other.taken_after_refused;
        self.restarted_in_lease += other.restarted_in_lease;
    }
}

impl Cases {
    /// Those that stand in the order of epochs.
    pub(super) fn of_epochs(judge: &Judge) -> Self {
        let mut cases = Self::default();
        let reigns: Vec<_> = judge.openers.iter().map(|(epoch, process)| (judge.term_of(*epoch), process)).collect();
        for pair in reigns.windows(2) {
            let (term, process) = pair[0];
            let (next_term, next_process) = pair[1];
            if process == next_process && term == next_term {
                cases.led_again_in_term += 1;
            } else if process == next_process {
                cases.led_twice += 1;
            }
        }
        cases
    }
}

/// What is remembered of the leases of leaders, to see one come back.
#[derive(Debug, Default)]
pub(super) struct Leases {
    /// By node and group: the term, and whether the lease holds.
    seen: BTreeMap<(usize, usize), (u64, bool)>,
    pub regained: usize,
}

impl Leases {
    pub fn look(&mut self, nodes: &[Node], now: u64) {
        for (place, node) in nodes.iter().enumerate() {
            for (group, (replica, _)) in node.groups.iter().enumerate() {
                let Some(term) = replica.raft.leads().filter(|_| node.up) else {
                    self.seen.remove(&(place, group));
                    continue;
                };
                let holds = replica.raft.read_index(now, true).is_some();
                let before = self.seen.get(&(place, group)).filter(|(seen, _)| *seen == term);
                match before {
                    // A new leader has none to lose.
                    None if !holds => continue,
                    Some((_, false)) if holds => self.regained += 1,
                    _ => {}
                }
                self.seen.insert((place, group), (term, holds));
            }
        }
    }
}
