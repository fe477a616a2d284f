//! Baton's two kinds of time.
//!
//! *Customer time* drives rules, timers and frequency caps, and can be scaled or stepped in development. *Machine time*
//! drives Raft, deadlines, retries and rate limits, and cannot be manipulated. The node provides the clock, and other
//! components receive it as an argument.

use std::time::Duration;

use jiff::Timestamp;

/// A point of machine time: the time since the process started. It never goes back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct MachineTime(pub Duration);

impl MachineTime {
    /// Returns the time since `earlier`, or zero if that is later than `self`.
    pub fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

/// The source of customer time and machine time.
pub trait Clock: Send + Sync {
    /// Returns customer time, in whole milliseconds.
    fn now(&self) -> Timestamp;

    /// Returns the wall-clock time, for outgoing signatures and headers. No decision depends on it.
    fn wall_now(&self) -> Timestamp;

    /// Returns machine time.
    fn machine_now(&self) -> MachineTime;

    /// Returns the machine time until customer time reaches `instant`: zero if it has passed, and `None` if the clock
    /// only advances when it is stepped.
    fn until(&self, instant: Timestamp) -> Option<Duration>;
}
