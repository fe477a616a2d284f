//! The production clock. Customer time (the time of rules and timers) follows the monotonic clock, corrected by the
//! wall clock.
//!
//! A difference of up to 500 ms is slewed away, by at most a tenth of the elapsed time, so that timers fire neither
//! early nor twice. A larger difference is a *step* of the wall clock. It is adopted once the median of the cluster's
//! clocks, measured after the step, agrees. A single node adopts it once it has lasted 5 s. After a step backwards,
//! customer time stops until the wall clock has caught up.

mod discipline;

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use baton_ports::clock::{Clock, MachineTime};
use jiff::Timestamp;

use self::discipline::ClockDiscipline;
use super::comparison::{ClockComparison, at_process_start};
use super::machine::SystemClock;

pub use self::discipline::{ClockReference, ClockVerdict};

/// The clock of a production node.
#[derive(Debug)]
pub struct WallClock {
    started: Instant,
    wall: SystemClock,
    discipline: Mutex<ClockDiscipline>,
}

impl Default for WallClock {
    /// Creates the clock of a node without peers.
    fn default() -> Self {
        Self::new(SystemClock::default(), ClockReference::Standalone)
    }
}

impl WallClock {
    /// Starts at the current time of `wall`.
    pub fn new(wall: SystemClock, reference: ClockReference) -> Self {
        let started = Instant::now();
        let discipline = ClockDiscipline::new(wall.now(), reference);
        Self { started, wall, discipline: Mutex::new(discipline) }
    }

    /// Sets what the wall clock is validated against from now on.
    pub fn set_reference(&self, reference: ClockReference) {
        self.discipline().set_reference(reference);
    }

    /// Returns the wall time minus the time since this clock was created. Such readings are comparable even if they are
    /// taken at different moments.
    pub fn reading(&self) -> Timestamp {
        at_process_start(self.started.elapsed(), self.wall.now())
    }

    /// Records the result of comparing the cluster's clocks.
    pub fn record_comparison(&self, comparison: ClockComparison) {
        let wall = self.wall.now();
        self.discipline().record_comparison(comparison, self.started.elapsed(), wall);
    }

    /// Returns whether this clock agrees with the cluster's.
    pub fn verdict(&self) -> ClockVerdict {
        let wall = self.wall.now();
        self.discipline().verdict(self.started.elapsed(), wall)
    }

    fn discipline(&self) -> MutexGuard<'_, ClockDiscipline> {
        self.discipline.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Clock for WallClock {
    fn now(&self) -> Timestamp {
        self.discipline().now(self.started.elapsed(), || self.wall.now())
    }

    fn wall_now(&self) -> Timestamp {
        self.wall.now()
    }

    fn machine_now(&self) -> MachineTime {
        MachineTime(self.started.elapsed())
    }

    fn until(&self, instant: Timestamp) -> Option<Duration> {
        Some(Duration::try_from(instant.duration_since(self.now())).unwrap_or_default())
    }
}
