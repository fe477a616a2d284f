//! The clock of a node, as configured, and who keeps it right.

use std::sync::Arc;

use baton_config::ClockConfig;
use baton_control::clock::{ScaledClock, TestClock, Wall, WallClock, Witness};
use baton_control::peer_watch::PeerWatch;
use baton_control::system::SystemGroup;
use baton_ports::clock::Clock;
use baton_worker::background::Background;
use baton_worker::health::clock_agreement::{Agreement, Fitness};
use baton_worker::health::readiness::NodeReadiness;
use tokio::sync::watch;

use super::raft::Raft;

/// A node's clock.
pub(super) struct Clocks {
    pub(super) clock: Arc<dyn Clock>,
    /// The same, if customer time stands still until it is stepped.
    pub(super) test_clock: Option<Arc<TestClock>>,
    /// The same, if customer time is the wall clock's.
    wall_clock: Option<Arc<WallClock>>,
}

impl Clocks {
    pub(super) fn of(config: &ClockConfig) -> Self {
        if let Some(start) = config.test_start {
            let clock = Arc::new(TestClock::new(start));
            return Self { clock: Arc::clone(&clock) as _, test_clock: Some(clock), wall_clock: None };
        }
        if config.time_scale != 1 {
            let behind = Arc::new(WallClock::new(Wall::new(config), Witness::Itself));
            let clock = Arc::new(ScaledClock::new(behind, config.time_scale));
            return Self { clock, test_clock: None, wall_clock: None };
        }
        let clock = Arc::new(WallClock::new(Wall::new(config), Witness::Peers));
        Self { clock: Arc::clone(&clock) as _, test_clock: None, wall_clock: Some(clock) }
    }

    /// In development, customer time stands where the cluster's does.
    pub(super) fn follow(&self, system: &Arc<SystemGroup>, background: &Background) {
        if let Some(clock) = self.test_clock.clone() {
            background.spawn(Arc::clone(system).keep_test_clock(clock));
        }
    }

    /// How clocks stand, before any peer is asked. Where customer time is the wall clock's, peers are asked from now on, and this node
    /// leads no shard before they agree.
    pub(super) fn compare(
        &self,
        system: &Arc<SystemGroup>,
        raft: &Raft,
        readiness: &Arc<NodeReadiness>,
        background: &Background,
    ) -> (watch::Receiver<Fitness>, Arc<PeerWatch>) {
        let (told, fitness) = watch::channel(Fitness::uncompared());
        let watch = PeerWatch::new(Arc::clone(&self.clock));
        if let Some(clock) = &self.wall_clock {
            let (clock, system) = (Arc::clone(clock), Arc::clone(system));
            let (groups, peers) = (raft.groups.clone(), raft.peers.clone());
            let agreement =
                Agreement::new(clock, system, groups, peers, (Arc::clone(readiness), Arc::clone(&watch)), told);
            background.spawn(agreement.keep());
        } else {
            background.spawn(Arc::clone(&watch).keep(Arc::clone(system), raft.peers.clone()));
        }
        (fitness, watch)
    }
}
