//! A compiled `throttle` step.

use baton_model::span::CalendarSpan;
use baton_rules::Expression;

use crate::step::StepTarget;

/// Limits how many of a customer's enrolments pass within a rolling window.
#[derive(Debug, Clone)]
pub struct ThrottleStep {
    /// Passes with the same key are counted together, even across steps and journeys. With `None`, this step has its
    /// own count.
    pub key: Option<Expression>,
    /// The maximum number of passes within the window.
    pub limit: u32,
    /// How long a pass counts towards the limit.
    pub window: CalendarSpan,
    /// What happens to an enrolment that exceeds the limit.
    pub over: OverLimit,
}

/// What happens to an enrolment that exceeds the limit of a throttle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OverLimit {
    /// It skips the next step, and continues at this target.
    Skip(StepTarget),
    /// It waits until there is room.
    Defer,
    /// It ends with the reason `throttled`.
    Exit,
}
