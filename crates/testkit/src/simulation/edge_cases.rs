//! Counts the edge cases of leadership, so that a test fails if the simulation stops covering one.

use std::collections::BTreeMap;
use std::ops::AddAssign;

use super::node::SimNode;
use super::oracle::ShardOracle;

/// How often each edge case occurred.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EdgeCaseCounts {
    /// A leader's lease ran out, and the leader got it back in the same term.
    pub lease_regained: usize,
    /// A process stopped deciding, and decided again in the same term.
    pub led_again_in_term: usize,
    /// A process led in two terms, with no other leader between them.
    pub led_twice: usize,
    /// The log refused a leader's entry, and appended its next one.
    pub appended_after_refusal: usize,
    /// A leader was started again before its lease was over.
    pub restarted_in_lease: usize,
}

impl AddAssign for EdgeCaseCounts {
    fn add_assign(&mut self, other: Self) {
        self.lease_regained += other.lease_regained;
        self.led_again_in_term += other.led_again_in_term;
        self.led_twice += other.led_twice;
        self.appended_after_refusal += other.appended_after_refusal;
        self.restarted_in_lease += other.restarted_in_lease;
    }
}

impl EdgeCaseCounts {
    /// Counts the cases that can be derived from the sequence of epochs.
    pub(super) fn from_epochs(oracle: &ShardOracle) -> Self {
        let mut cases = Self::default();
        let leaders: Vec<_> =
            oracle.epoch_leaders.iter().map(|(epoch, process)| (oracle.term_of(*epoch), process)).collect();
        for pair in leaders.windows(2) {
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

/// Tracks the leases of leaders, to count those that expire and are regained.
#[derive(Debug, Default)]
pub(super) struct LeaseTracker {
    /// By `(node, group)`: the leader's term, and whether its lease is valid.
    seen: BTreeMap<(usize, usize), (u64, bool)>,
    pub regained: usize,
}

impl LeaseTracker {
    pub fn observe(&mut self, nodes: &[SimNode], now: u64) {
        for (index, node) in nodes.iter().enumerate() {
            for (group, (replica, _)) in node.groups.iter().enumerate() {
                let Some(term) = replica.raft.leader_term().filter(|_| node.up) else {
                    self.seen.remove(&(index, group));
                    continue;
                };
                let holds = replica.raft.read_index(now, true).is_some();
                let before = self.seen.get(&(index, group)).filter(|(seen, _)| *seen == term);
                match before {
                    // A new leader has not had a lease yet.
                    None if !holds => continue,
                    Some((_, false)) if holds => self.regained += 1,
                    _ => {}
                }
                self.seen.insert((index, group), (term, holds));
            }
        }
    }
}
