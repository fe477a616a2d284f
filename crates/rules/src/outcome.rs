//! The result of evaluating a rule.

use jiff::Timestamp;

/// The value of a rule at one instant, and how long it is certain to stay the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RuleOutcome {
    /// Whether the rule holds.
    pub value: bool,
    /// The earliest instant at which the value may change without new input, or `None` if time alone never changes it.
    /// It may be too early: the value is then unchanged at that instant, and the next evaluation returns a later one.
    /// Always `None` for a rule that is evaluated only once, such as an entry filter.
    pub next_flip: Option<Timestamp>,
}

impl RuleOutcome {
    /// A value that only an input can change.
    pub(crate) fn steady(value: bool) -> Self {
        Self { value, next_flip: None }
    }
}

/// The earlier of two instants, where `None` is never.
pub(crate) fn earlier(one: Option<Timestamp>, other: Option<Timestamp>) -> Option<Timestamp> {
    match (one, other) {
        (Some(one), Some(other)) => Some(one.min(other)),
        (one, other) => one.or(other),
    }
}
