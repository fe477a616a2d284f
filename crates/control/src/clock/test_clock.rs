//! A clock whose customer time (the time of rules and timers) moves only when it is stepped. Wall time and machine time
//! (the time of deadlines and retries) run normally.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};

use baton_model::time::from_millis;
use baton_ports::clock::{Clock, MachineTime};
use jiff::Timestamp;

use super::machine::wall;

/// A clock for development and tests, whose customer time is set with `step_to`.
#[derive(Debug)]
pub struct TestClock {
    millis: AtomicI64,
    started: Instant,
}

impl TestClock {
    /// Creates a clock that is stopped at `now`.
    pub fn new(now: Timestamp) -> Self {
        Self { millis: AtomicI64::new(now.as_millisecond()), started: Instant::now() }
    }

    /// Advances customer time to `instant`. An earlier instant is ignored.
    pub fn step_to(&self, instant: Timestamp) {
        self.millis.fetch_max(instant.as_millisecond(), Ordering::SeqCst);
    }
}

impl Clock for TestClock {
    fn now(&self) -> Timestamp {
        from_millis(self.millis.load(Ordering::SeqCst))
    }

    fn wall_now(&self) -> Timestamp {
        wall()
    }

    fn machine_now(&self) -> MachineTime {
        MachineTime(self.started.elapsed())
    }

    fn until(&self, instant: Timestamp) -> Option<Duration> {
        (instant <= self.now()).then_some(Duration::ZERO)
    }
}
