//! The timers of a customer. A timer row is keyed by (due time, customer, key), and timers of the same instant fire in
//! the order of the variants.

use baton_model::ids::EnrolmentId;
use baton_model::time::saturating_add;
use jiff::{SignedDuration, Timestamp};

/// One timer of a customer. Each key is armed at most once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TimerKey {
    /// The customer's pause ends, or a kill switch on one of their journeys.
    PauseEnd,
    /// Time alone may have changed a segment membership.
    Segments,
    /// An enrolment's step reached its deadline one millisecond ago.
    Step(EnrolmentId),
    /// Time alone may have changed a rule that an enrolment waits for.
    WaitFlip(EnrolmentId),
    /// Time alone may have changed an enrolment's exit rules.
    ExitFlip(EnrolmentId),
    /// An enrolment reaches `limits.max_age`.
    MaxAge(EnrolmentId),
    /// A deferred send wakes, expires, or may be attempted again.
    Sends,
    /// Expired rows are to be removed.
    Retention,
    /// A scheduled entry into a journey is due.
    Invitations,
}

impl TimerKey {
    /// Returns the time to show for a timer that is due at `due`. For a step this is its deadline: the timer fires one
    /// millisecond later, so that an event in the same millisecond comes first.
    pub fn instant(self, due: Timestamp) -> Timestamp {
        match self {
            Self::Step(_) => saturating_add(due, SignedDuration::from_millis(-1)),
            _ => due,
        }
    }
}

#[cfg(test)]
mod tests;
