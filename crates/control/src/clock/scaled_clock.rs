//! A clock that speeds up customer time (the time of rules and timers). Wall time and machine time (the time of
//! deadlines and retries) are unaffected.

use std::sync::Arc;
use std::time::Duration;

use baton_model::time::{saturating_add, to_millis};
use baton_ports::clock::{Clock, MachineTime};
use jiff::{SignedDuration, Timestamp};

/// A clock for development: one second of the inner clock is [`ScaledClock::scale`] seconds of customer time.
///
/// It never goes back, because the inner clock does not. It is not persisted: after a restart it begins again at the
/// inner clock's time, and a shard that was ahead of that time waits until the clock has caught up.
pub struct ScaledClock {
    inner: Arc<dyn Clock>,
    scale: u32,
    start: Timestamp,
}

impl ScaledClock {
    /// Creates a clock that starts at the current time of `inner`. With a scale of 1 it behaves like `inner`.
    pub fn new(inner: Arc<dyn Clock>, scale: u32) -> Self {
        let start = inner.now();
        Self { inner, scale, start }
    }

    /// Returns the speed-up factor.
    pub fn scale(&self) -> u32 {
        self.scale
    }
}

impl Clock for ScaledClock {
    fn now(&self) -> Timestamp {
        let elapsed = self.inner.now().duration_since(self.start);
        let scaled = elapsed.checked_mul(i32::try_from(self.scale).unwrap_or(i32::MAX));
        to_millis(saturating_add(self.start, scaled.unwrap_or(SignedDuration::MAX)))
    }

    fn wall_now(&self) -> Timestamp {
        self.inner.wall_now()
    }

    fn machine_now(&self) -> MachineTime {
        self.inner.machine_now()
    }

    /// Returns the wait in machine time, because callers sleep for it. Rounds up, so that they do not wake too early.
    fn until(&self, instant: Timestamp) -> Option<Duration> {
        let left = Duration::try_from(instant.duration_since(self.now())).unwrap_or_default();
        let nanos = left.as_nanos().div_ceil(u128::from(self.scale.max(1)));
        Some(u64::try_from(nanos).map_or(Duration::MAX, Duration::from_nanos))
    }
}

#[cfg(test)]
mod tests;
