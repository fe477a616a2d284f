//! Random crashes, stalls and partitions, and harmless background events such as checkpoints and new documents.

use super::SimCluster;
use crate::simulation::raft::VOTERS;

/// The longest sleep of a node: longer than any election takes.
const SLEEP_MS_MAX: usize = 2_500;

impl SimCluster {
    /// Randomly starts or ends one disruption. Leaders are hit more often than other nodes.
    pub(super) fn inject_disruption(&mut self) {
        let node = self.victim();
        let other = self.rng.below(VOTERS);
        match self.rng.below(80) {
            0 => self.nodes[node].crash(),
            2..=5 => self.restart_down(),
            1 | 6 => self.crash_and_restart(node),
            7 => self.nodes[node].sleeps_until = self.now + self.rng.below(SLEEP_MS_MAX) as u64,
            9 => self.network.cut[node][other] = true,
            10 => self.isolate(node),
            11..=14 => self.network.cut = Default::default(),
            15 | 16 => self.nodes[node].library_index = self.libraries.len() - 1,
            17..=20 => self.save_checkpoints(node),
            _ => {}
        }
    }

    fn victim(&mut self) -> usize {
        let group = self.rng.below(self.oracles.len());
        let leader = self.nodes.iter().position(|node| node.groups[group].0.raft.leader_term().is_some());
        leader.filter(|_| self.rng.once_in(2)).unwrap_or_else(|| self.rng.below(VOTERS))
    }

    fn restart_down(&mut self) {
        if let Some(node) = self.nodes.iter_mut().find(|node| !node.up) {
            node.restart(self.now, self.fault, &mut self.rng);
        }
    }

    /// Restarts a node instantly, and therefore within any lease that it granted or held.
    pub(in crate::simulation) fn crash_and_restart(&mut self, node: usize) {
        if self.nodes[node].up {
            self.nodes[node].crash();
            self.nodes[node].restart(self.now, self.fault, &mut self.rng);
        }
    }

    pub(in crate::simulation) fn isolate(&mut self, node: usize) {
        for other in 0..VOTERS {
            self.network.cut[node][other] = true;
            self.network.cut[other][node] = true;
        }
    }

    fn save_checkpoints(&mut self, node: usize) {
        if self.nodes[node].up {
            for (replica, _) in &mut self.nodes[node].groups {
                replica.save_checkpoint();
            }
        }
    }
}
