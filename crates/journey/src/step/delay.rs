//! A compiled `delay` step. Its absolute deadline is computed on arrival, and again when the data that it depends on
//! changes.
//!
//! The *base time* of a step is the deadline that ended the previous step, or else the time of arrival.

use baton_model::span::CalendarSpan;
use baton_model::weekdays::Weekdays;
use jiff::civil::Time;

use crate::due_date::DueDate;
use crate::step::StepTarget;

/// Waits for an instant.
#[derive(Debug, Clone)]
pub struct DelayStep {
    /// When the delay ends.
    pub deadline: DelayDeadline,
    /// What happens if the deadline has already passed.
    pub past: OnPastDeadline,
}

/// Which instant a delay waits for.
#[derive(Debug, Clone)]
pub enum DelayDeadline {
    /// This long after the step's base time.
    For(CalendarSpan),
    /// That long after the entry into the journey.
    SinceEntry(CalendarSpan),
    /// An instant that is computed from a date.
    At(DueDate),
    /// The first matching local time at or after the step's base time.
    LocalTime {
        /// The time of day in the customer's time zone.
        time: Time,
        /// The days on which it counts; never empty.
        days: Weekdays,
    },
    /// A pseudo-random duration. It is derived from a hash of the enrolment, step and visit, so recomputing it gives
    /// the same result.
    Random {
        /// The shortest duration.
        min: CalendarSpan,
        /// The longest duration, which is at least `min`.
        max: CalendarSpan,
    },
}

/// What happens when the instant of a delay has passed already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnPastDeadline {
    /// The enrolment continues at `next`.
    Continue,
    /// The enrolment continues at this target.
    Goto(StepTarget),
    /// The enrolment ends with the reason `past`.
    Exit,
}
