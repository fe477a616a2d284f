//! An exit step: the end of the enrolment, with its reason.

/// Ends the enrolment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExitStep {
    /// The exit reason.
    pub reason: String,
    /// Whether the exit counts as a conversion.
    pub goal: bool,
}
