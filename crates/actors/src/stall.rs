//! Measures for how long work has waited without any of it finishing, whatever the cause. A long queue that moves is no
//! stall.

use baton_ports::clock::MachineTime;

/// A stage of a shard's work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum WorkStage {
    /// Deciding and committing events and other commands.
    Events,
    /// Firing timers that are due.
    Timers,
    /// Handing messages to providers.
    Messages,
}

/// The stall of one stage or queue.
#[derive(Debug, Default)]
pub(crate) struct StallTimer {
    since: Option<MachineTime>,
}

impl StallTimer {
    /// Records that some work has finished.
    pub(crate) fn record_progress(&mut self) {
        self.since = None;
    }

    /// Records whether work is waiting, and returns since when it has waited without progress.
    pub(crate) fn observe(&mut self, is_waiting: bool, now: MachineTime) -> Option<MachineTime> {
        self.since = is_waiting.then(|| self.since.unwrap_or(now));
        self.since
    }
}
