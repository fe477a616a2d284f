//! A simulated node: a process with a replica of every group. It can be down or stalled, and have a skewed clock or
//! outdated documents.

use jiff::SignedDuration;

use super::fault::ProtocolBug;
use super::raft::SimRaft;
use super::replica::SimReplica;
use super::server::SimServer;
use crate::seeded::SimRng;

/// How far the clocks of two nodes may differ, in milliseconds of customer time.
const SKEW_MS_MAX: usize = 2_000;

pub(super) struct SimNode {
    pub up: bool,
    /// The boot number, which increases with each restart.
    pub boot: u64,
    /// The process is stalled until this time.
    pub sleeps_until: u64,
    /// How far its clock is ahead of the simulation's.
    pub skew: SignedDuration,
    /// The index of the newest published library of documents that the node knows.
    pub library_index: usize,
    pub groups: Vec<(SimReplica, SimServer)>,
}

impl SimNode {
    pub fn new(me: usize, groups: usize, rng: &mut SimRng) -> Self {
        let skew = SignedDuration::from_millis(i64::try_from(rng.below(SKEW_MS_MAX)).unwrap_or(0));
        let groups = (0..groups).map(|_| (SimReplica::new(SimRaft::new(me, rng)), SimServer::default())).collect();
        Self { up: true, boot: 1, sleeps_until: 0, skew, library_index: 0, groups }
    }

    /// Whether the node is down or stalled.
    pub fn is_inactive(&self, now: u64) -> bool {
        !self.up || now < self.sleeps_until
    }

    /// Kills the process. State that is not durable is lost.
    pub fn crash(&mut self) {
        self.up = false;
    }

    /// Starts the process again from its durable state.
    pub fn restart(&mut self, now: u64, fault: Option<ProtocolBug>, rng: &mut SimRng) {
        self.up = true;
        self.boot += 1;
        self.sleeps_until = 0;
        for (replica, server) in &mut self.groups {
            replica.restart(now, fault == Some(ProtocolBug::VotesAfterRestart), rng);
            *server = SimServer::default();
        }
    }
}
