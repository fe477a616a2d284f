//! Derives customer time (the time of rules and timers) from machine time (the monotonic time since process start) and
//! the wall clock. Callers pass both times in, so this module reads no clock.
//!
//! Small differences from the wall clock are slewed away. A *step*, a difference of more than `STEP_MIN`, is adopted
//! only once it is confirmed.

use std::time::Duration;

use baton_model::time::{saturating_add, to_millis};
use jiff::{SignedDuration, Timestamp};

use crate::clock::comparison::{ClockComparison, STEP_MIN, at_process_start};
use crate::clock::signed;

/// How long a step must last before a node without peers adopts it.
const STEP_CONFIRM_AFTER: Duration = Duration::from_secs(5);

/// How often the wall clock is sampled. In between, customer time advances with the monotonic clock.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

/// What a node validates its wall clock against.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClockReference {
    /// The node has no peers, and trusts a step that lasts long enough.
    Standalone,
    /// The median of the cluster's clocks.
    Peers,
}

/// Whether a node's clock agrees with the cluster's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClockVerdict {
    /// The clock agrees, so the node may make decisions for customers.
    Agrees,
    /// The clock has not been compared with others since the node started.
    NotCompared,
    /// The clock is too far ahead of the median, by this much. Negative if it is behind.
    Differs(SignedDuration),
}

/// The state that maps machine time to customer time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ClockDiscipline {
    /// Customer time at machine time zero. Corrections adjust this value.
    base: Timestamp,
    /// The machine time of the last sample of the wall clock.
    sampled_at: Duration,
    /// The machine time at which the current, unconfirmed step was first seen.
    stepped_since: Option<Duration>,
    /// The latest customer time that `now` has returned.
    last_returned: Timestamp,
    reference: ClockReference,
    /// The last comparison with the cluster.
    comparison: Option<ClockComparison>,
    /// Whether the clock has ever been validated. From then on decisions may depend on it, so it never goes back.
    relied_on: bool,
}

impl ClockDiscipline {
    /// Starts at machine time zero, with customer time equal to `wall`.
    pub(super) fn new(wall: Timestamp, reference: ClockReference) -> Self {
        Self {
            base: wall,
            sampled_at: Duration::ZERO,
            stepped_since: None,
            last_returned: wall,
            reference,
            comparison: None,
            relied_on: reference == ClockReference::Standalone,
        }
    }

    pub(super) fn set_reference(&mut self, reference: ClockReference) {
        self.reference = reference;
        self.relied_on |= reference == ClockReference::Standalone;
    }

    /// Returns customer time at machine time `machine`. Calls `wall` only when a sample is due.
    pub(super) fn now(&mut self, machine: Duration, wall: impl FnOnce() -> Timestamp) -> Timestamp {
        if machine.saturating_sub(self.sampled_at) >= SAMPLE_INTERVAL {
            self.sample(machine, wall());
        }
        self.last_returned = self.last_returned.max(to_millis(self.at(machine)));
        self.last_returned
    }

    /// Records a comparison of the cluster's clocks, which may confirm a step.
    pub(super) fn record_comparison(&mut self, comparison: ClockComparison, machine: Duration, wall: Timestamp) {
        self.comparison = Some(comparison);
        self.sample(machine, wall);
        self.relied_on |= self.verdict(machine, wall) == ClockVerdict::Agrees;
    }

    /// Compares both the wall clock and customer time, which follows it with a delay, to the cluster's median.
    pub(super) fn verdict(&self, machine: Duration, wall: Timestamp) -> ClockVerdict {
        let comparison = match self.reference {
            ClockReference::Standalone => return ClockVerdict::Agrees,
            ClockReference::Peers => self.comparison,
        };
        let Some(comparison) = comparison else { return ClockVerdict::NotCompared };
        let offset = comparison
            .excessive_offset(at_process_start(machine, wall))
            .or_else(|| comparison.excessive_offset(self.base));
        offset.map_or(ClockVerdict::Agrees, ClockVerdict::Differs)
    }

    fn sample(&mut self, machine: Duration, wall: Timestamp) {
        let elapsed = machine.saturating_sub(self.sampled_at);
        self.sampled_at = machine;
        let difference = wall.duration_since(self.at(machine));
        if difference.abs() > STEP_MIN {
            let since = *self.stepped_since.get_or_insert(machine);
            if self.is_step_confirmed(since, machine, wall) {
                self.adopt_step(difference, machine);
            }
            return;
        }
        self.stepped_since = None;
        let slew_max = signed(elapsed) / 10;
        self.base = saturating_add(self.base, difference.clamp(-slew_max, slew_max));
    }

    /// Returns whether a step that was first seen at machine time `since` may be adopted.
    fn is_step_confirmed(&self, since: Duration, machine: Duration, wall: Timestamp) -> bool {
        match self.reference {
            ClockReference::Standalone => machine.saturating_sub(since) >= STEP_CONFIRM_AFTER,
            ClockReference::Peers => self.comparison.is_some_and(|comparison| {
                comparison.began >= since && comparison.excessive_offset(at_process_start(machine, wall)).is_none()
            }),
        }
    }

    fn adopt_step(&mut self, difference: SignedDuration, machine: Duration) {
        self.base = saturating_add(self.base, difference);
        self.stepped_since = None;
        if !self.relied_on {
            self.last_returned = to_millis(self.at(machine));
        }
    }

    fn at(&self, machine: Duration) -> Timestamp {
        saturating_add(self.base, signed(machine))
    }
}

#[cfg(test)]
mod tests;
