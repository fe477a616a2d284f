//! Retention marks map times to row numbers, so that a customer's old rows are removed as a range, without a search.
//!
//! The first decision in each [`RetentionMarks::SPACING`] adds a mark, so rows may outlast their retention by that
//! long.
//!
//! The retention timer writes an input (a history row) each time it fires. If that row needed a timer for its own
//! removal, the timer would be armed forever. So the timer *closes* the marks by repeating the last one, which means
//! that only its own inputs follow.

use std::collections::VecDeque;

use baton_model::history::InputNumber;
use jiff::{SignedDuration, Timestamp};

/// The marks of a customer, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RetentionMarks {
    /// At most two per [`RetentionMarks::SPACING`] of the longest retention.
    pub marks: VecDeque<RetentionMark>,
}

/// The next row numbers at an instant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetentionMark {
    /// The instant.
    pub at: Timestamp,
    /// The next input then.
    pub input: InputNumber,
    /// The next decision record then.
    pub record: u64,
}

impl RetentionMarks {
    /// The interval between marks: fine enough for retention in months, and coarse enough that marks are rarely
    /// written.
    pub const SPACING: SignedDuration = SignedDuration::from_hours(7 * 24);

    /// Whether only the retention timer has fired since the newest mark.
    pub fn are_closed(&self) -> bool {
        let mut newest = self.marks.iter().rev();
        matches!((newest.next(), newest.next()), (Some(last), Some(before)) if last == before)
    }
}
