//! The clock of a node, as configured, and who keeps it right.

use std::sync::Arc;

use baton_config::ClockConfig;
use baton_control::clock::{ClockReference, ScaledClock, SystemClock, TestClock, WallClock};
use baton_control::system::SystemGroup;
use baton_ports::clock::Clock;
use baton_worker::health::clock_agreement::{Agreement, Fitness};
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::job_runner::{Job, JobRunner};
use tokio::sync::watch;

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
            let behind = Arc::new(WallClock::new(SystemClock::new(config), ClockReference::Standalone));
            let clock = Arc::new(ScaledClock::new(behind, config.time_scale));
            return Self { clock, test_clock: None, wall_clock: None };
        }
        let clock = Arc::new(WallClock::new(SystemClock::new(config), ClockReference::Peers));
        Self { clock: Arc::clone(&clock) as _, test_clock: None, wall_clock: Some(clock) }
    }

    /// In development, customer time stands where the cluster's does.
    pub(super) fn follow(&self, system: &Arc<SystemGroup>, jobs: &JobRunner) {
        if let Some(clock) = self.test_clock.clone() {
            jobs.spawn(Job::continuous("test-clock", &(Arc::clone(system), clock), |(system, clock)| {
                system.sync_test_clock(clock)
            }));
        }
    }

    /// How clocks stand, before any peer is asked. Where customer time is the wall clock's, peers are asked from now on, and this node
    /// leads no shard before they agree.
    pub(super) fn compare(
        &self,
        system: &Arc<SystemGroup>,

        readiness: &Arc<NodeReadiness>,
        jobs: &JobRunner,
    ) -> watch::Receiver<Fitness> {
        let (told, fitness) = watch::channel(Fitness::uncompared());
        let job = if let Some(clock) = &self.wall_clock {
            let agreement = Agreement::new(Arc::clone(clock), Arc::clone(system), Arc::clone(readiness), told);
            Job::continuous("peers", &agreement, Agreement::keep)
        } else {
            Job::continuous("peers", system, SystemGroup::run_peer_polling)
        };
        jobs.spawn(job.essential());
        fitness
    }
}
