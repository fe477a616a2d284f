//! Compares the wall clocks of the cluster's nodes.
//!
//! A *reading* is a wall clock's time minus the machine time (the monotonic time since this process started). It is
//! what the clock would have shown at process start, so readings from different moments are comparable.

use std::time::Duration;

use baton_model::time::{from_millis, saturating_add};
use jiff::{SignedDuration, Timestamp};

use super::signed;

/// A larger difference between two clocks, in either direction, counts as a step (a jump) and not as drift.
pub(crate) const STEP_MIN: SignedDuration = SignedDuration::from_millis(500);

/// A reading with a longer round trip is too imprecise, because the clock may have been read at any point during it.
/// The error is at most half of the round trip, so it cannot make a correct clock differ by `STEP_MIN`.
const ROUND_TRIP_MAX: Duration = Duration::from_millis(400);

/// The result of reading the clocks of all nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockComparison {
    /// The machine time at which the first request was sent.
    pub began: Duration,
    /// The median of the readings.
    pub median: Timestamp,
}

impl ClockComparison {
    /// Computes the median of the readings. Returns `None` unless they cover a majority of the `nodes` that count.
    pub fn from_readings(began: Duration, mut clocks: Vec<Timestamp>, nodes: usize) -> Option<Self> {
        if clocks.len() * 2 <= nodes {
            return None;
        }
        clocks.sort_unstable();
        let low = clocks[(clocks.len() - 1) / 2];
        let high = clocks[clocks.len() / 2];
        let middle = low.as_millisecond().midpoint(high.as_millisecond());
        Some(Self { began, median: from_millis(middle) })
    }

    /// Returns how far a reading is ahead of the median (negative if behind), or `None` if it is within `STEP_MIN`.
    pub fn excessive_offset(&self, clock: Timestamp) -> Option<SignedDuration> {
        let offset = clock.duration_since(self.median);
        (offset.abs() > STEP_MIN).then_some(offset)
    }
}

/// Returns the reading of a peer that reported `wall`, given the machine times of the request and the response. Returns
/// `None` if the round trip was too long.
pub fn reading(sent_at: Duration, received_at: Duration, wall: Timestamp) -> Option<Timestamp> {
    let round_trip = received_at.saturating_sub(sent_at);
    (round_trip <= ROUND_TRIP_MAX).then(|| at_process_start(sent_at + round_trip / 2, wall))
}

/// Returns the reading of a clock that shows `wall` at machine time `machine`.
pub(crate) fn at_process_start(machine: Duration, wall: Timestamp) -> Timestamp {
    saturating_add(wall, -signed(machine))
}

#[cfg(test)]
mod tests;
