//! Creates the configured clock, and starts the jobs that keep it in line with the cluster. *Customer time* is the time
//! of rules and timers.

use std::sync::Arc;

use baton_config::ClockConfig;
use baton_control::clock::{ClockReference, ScaledClock, SystemClock, TestClock, WallClock};
use baton_control::system::SystemGroup;
use baton_ports::clock::Clock;
use baton_worker::health::clock_agreement::{ClockMonitor, LeadershipFitness};
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::job_runner::{Job, JobRunner};
use tokio::sync::watch;

/// A node's clock.
pub(super) struct NodeClocks {
    pub(super) clock: Arc<dyn Clock>,
    /// The same clock, if customer time moves only when it is stepped.
    pub(super) test_clock: Option<Arc<TestClock>>,
    /// The same clock, if customer time follows the wall clock.
    wall_clock: Option<Arc<WallClock>>,
}

impl NodeClocks {
    pub(super) fn from_config(config: &ClockConfig) -> Self {
        if let Some(start) = config.test_start {
            let clock = Arc::new(TestClock::new(start));
            return Self { clock: Arc::clone(&clock) as _, test_clock: Some(clock), wall_clock: None };
        }
        if config.time_scale != 1 {
            let behind = Arc::new(WallClock::new(SystemClock::new(config), ClockReference::Standalone));
            let clock = Arc::new(ScaledClock::new(behind, config.time_scale));
            return Self { clock, test_clock: None, wall_clock: None };
        }
        let clock = Arc::new(WallClock::new(SystemClock::new(config), ClockReference::Peers));
        Self { clock: Arc::clone(&clock) as _, test_clock: None, wall_clock: Some(clock) }
    }

    /// Keeps a test clock at the time that the cluster has stored.
    pub(super) fn follow_test_clock(&self, system: &Arc<SystemGroup>, jobs: &JobRunner) {
        if let Some(clock) = self.test_clock.clone() {
            jobs.spawn(Job::continuous("test-clock", &(Arc::clone(system), clock), |(system, clock)| {
                system.sync_test_clock(clock)
            }));
        }
    }

    /// Returns a watch of which nodes are fit to lead. With a wall clock, this starts polling the peers, and the node
    /// leads no shard until their clocks agree with its own.
    pub(super) fn start_monitor(
        &self,
        system: &Arc<SystemGroup>,

        readiness: &Arc<NodeReadiness>,
        jobs: &JobRunner,
    ) -> watch::Receiver<LeadershipFitness> {
        let (sender, fitness) = watch::channel(LeadershipFitness::uncompared());
        let job = if let Some(clock) = &self.wall_clock {
            let agreement = ClockMonitor::new(Arc::clone(clock), Arc::clone(system), Arc::clone(readiness), sender);
            Job::continuous("peers", &agreement, ClockMonitor::run)
        } else {
            Job::continuous("peers", system, SystemGroup::run_peer_polling)
        };
        jobs.spawn(job.essential());
        fitness
    }
}
