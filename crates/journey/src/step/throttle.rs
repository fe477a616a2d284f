//! A throttle step: only so many enrolments of a customer pass within a window.

use baton_model::span::CalendarSpan;
use baton_rules::Expression;

use crate::step::Target;

/// Lets only so many through.
#[derive(Debug, Clone)]
pub struct Throttle {
    /// What is counted together, also by other steps and journeys; `None` counts this step by itself.
    pub key: Option<Expression>,
    /// How many pass within the window.
    pub limit: u32,
    /// How long one that passed counts.
    pub window: CalendarSpan,
    /// What happens to further ones.
    pub over: Over,
}

/// What happens to an enrolment for which there is no room.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Over {
    /// It goes there: behind the step that follows.
    Skip(Target),
    /// It waits until there is room.
    Defer,
    /// It ends: `throttled`.
    Exit,
}
