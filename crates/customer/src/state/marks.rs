//! Where rows of a given age begin, so that old rows are removed as a range and never searched for.
//!
//! A mark is made at the first decision of each [`Marks::SPACING`]; rows leave up to that much later than they could.
//!
//! The retention timer writes an input each time it fires. If that input needed a visit of its own, the timer would be armed forever. So
//! the timer makes no mark for itself: it *closes* the marks by repeating the last one, which says that only its own inputs follow.

use std::collections::VecDeque;

use baton_model::history::InputNumber;
use jiff::{SignedDuration, Timestamp};

/// The marks of a customer, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Marks {
    /// At most two per [`Marks::SPACING`] of the longest retention.
    pub marks: VecDeque<Mark>,
}

/// What came next at an instant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mark {
    /// The instant.
    pub at: Timestamp,
    /// The next input then.
    pub input: InputNumber,
    /// The next decision record then.
    pub record: u64,
}

impl Marks {
    /// Between two marks: fine enough for retention in months, coarse enough that the section is rarely written.
    pub const SPACING: SignedDuration = SignedDuration::from_hours(7 * 24);

    /// Whether only the retention timer has fired since the newest mark.
    pub fn are_closed(&self) -> bool {
        let mut newest = self.marks.iter().rev();
        matches!((newest.next(), newest.next()), (Some(last), Some(before)) if last == before)
    }
}
