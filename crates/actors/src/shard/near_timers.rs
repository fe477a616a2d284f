//! The in-memory window of a shard's timers that are due soon. Later timers stay on disk.
//!
//! Invariant: the window contains every stored timer up to [`NearTimers::horizon`], except those being fired.

use std::collections::BTreeSet;

use baton_storage::records::{ArmedTimer, TimerCursor};
use jiff::Timestamp;

/// The timers up to a horizon, ordered by due time.
#[derive(Debug)]
pub(crate) struct NearTimers {
    armed: BTreeSet<ArmedTimer>,
    horizon: TimerCursor,
}

impl Default for NearTimers {
    fn default() -> Self {
        Self { armed: BTreeSet::new(), horizon: TimerCursor::Instant(Timestamp::MIN) }
    }
}

impl NearTimers {
    /// Returns the position up to which timers are in memory.
    pub(crate) fn horizon(&self) -> &TimerCursor {
        &self.horizon
    }

    /// Moves the horizon forward. Call it before reading the rows up to it, so that timers armed during the read are
    /// not missed.
    pub(crate) fn extend_to(&mut self, horizon: Timestamp) {
        if !self.horizon.is_past(horizon) {
            self.horizon = TimerCursor::Instant(horizon);
        }
    }

    /// Moves the horizon back to `last`, and drops later timers. It never moves the horizon forward, because timers
    /// beyond it may be missing.
    pub(crate) fn truncate_after(&mut self, last: ArmedTimer) {
        if self.horizon.is_before(&last) {
            return;
        }
        self.horizon = TimerCursor::Timer(last);
        while self.armed.last().is_some_and(|timer| self.horizon.is_before(timer)) {
            self.armed.pop_last();
        }
    }

    /// Adds a timer, unless it is beyond the horizon.
    pub(crate) fn arm(&mut self, timer: ArmedTimer) {
        if !self.horizon.is_before(&timer) {
            self.armed.insert(timer);
        }
    }

    /// Removes a timer.
    pub(crate) fn disarm(&mut self, timer: &ArmedTimer) {
        self.armed.remove(timer);
    }

    /// Keeps only the earliest `count_max` timers, and moves the horizon back accordingly. `count_max` must not be 0.
    pub(crate) fn keep_at_most(&mut self, count_max: usize) {
        if self.armed.len() > count_max
            && let Some(last) = self.armed.iter().nth(count_max.saturating_sub(1)).cloned()
        {
            self.truncate_after(last);
        }
    }

    /// Returns when the first timer is due.
    pub(crate) fn earliest(&self) -> Option<Timestamp> {
        self.armed.first().map(|(due, _, _)| *due)
    }

    /// Takes the first timer, if it is due at or before `now`.
    pub(crate) fn pop_due(&mut self, now: Timestamp) -> Option<ArmedTimer> {
        let due = self.armed.first().is_some_and(|(due, _, _)| *due <= now);
        if due { self.armed.pop_first() } else { None }
    }

    /// Returns how many timers are due at `now`.
    pub(crate) fn due(&self, now: Timestamp) -> usize {
        self.armed.iter().take_while(|(due, _, _)| *due <= now).count()
    }

    /// Returns the number of timers in memory.
    pub(crate) fn len(&self) -> usize {
        self.armed.len()
    }

    /// Drops all timers, and resets the horizon.
    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests;
