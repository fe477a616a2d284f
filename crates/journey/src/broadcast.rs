//! A broadcast: a schedule that fires once, at a time that its document names. Each customer enters it at most once.

use baton_model::span::Span;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::binding::Binding;
use crate::due_date::DueDate;

/// The value of `at` for a broadcast that begins when it is published.
pub const NOW: &str = "now";

/// When the customers of a broadcast enter.
#[derive(Debug, Clone)]
pub struct Broadcast {
    /// A fixed date, or `None` for [`NOW`].
    pub date: Option<DueDate>,
    /// The period after that time over which the entries are spread.
    pub spread: Option<Span>,
}

impl Broadcast {
    /// When the first and the last customer of a time zone enter.
    pub fn period(&self, published: Timestamp, zone: &TimeZone) -> Option<(Timestamp, Timestamp)> {
        let first = match &self.date {
            None => published,
            Some(due @ DueDate { date: Binding::Literal(date), .. }) => due.instant(date, published, zone)?,
            Some(_) => return None,
        };
        Some((first, self.spread.map_or(first, |spread| spread.after(first, zone))))
    }
}
