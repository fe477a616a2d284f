//! Creates the configured clock, and starts the jobs that keep it in line with the cluster. *Customer time* is the time
//! of rules and timers.

use std::sync::Arc;

use baton_config::ClockConfig;
use baton_control::clock::{ClockReference, ScaledClock, SystemClock, TestClock, WallClock};
use baton_control::system::SystemGroup;
use baton_ports::clock::Clock;
use baton_worker::health::clock_agreement::{ClockAgreement, ClockMonitor};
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

    /// Starts polling the peers, and returns a watch of whose clocks agree. Only wall clocks are compared.
    pub(super) fn start_monitor(&self, system: &Arc<SystemGroup>, jobs: &JobRunner) -> watch::Receiver<ClockAgreement> {
        let (sender, agreement) = watch::channel(ClockAgreement::uncompared());
        let job = if let Some(clock) = &self.wall_clock {
            let monitor = ClockMonitor::new(Arc::clone(clock), Arc::clone(system), sender);
            Job::continuous("peers", &monitor, ClockMonitor::run)
        } else {
            Job::continuous("peers", system, SystemGroup::run_peer_polling)
        };
        jobs.spawn(job.essential());
        agreement
    }
}
