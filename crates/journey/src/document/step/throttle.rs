//! The document syntax of the `throttle` step of a journey.

use baton_model::span::CalendarSpan;

/// The maximum `limit`. Each pass within the window has to be stored.
pub(crate) const LIMIT_MAX: u32 = 100;

/// Limits how often one customer's enrolments pass this step.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ThrottleStep")]
pub struct ThrottleDocument {
    /// A CEL expression whose values are counted separately. By default all of the customer's enrolments count
    /// together.
    #[serde(default)]
    pub key: Option<String>,
    /// The maximum number of enrolments that pass within the window.
    #[schemars(range(min = 1, max = LIMIT_MAX))]
    pub limit: u32,
    /// The length of the rolling window.
    pub window: CalendarSpan,
    /// What happens to an enrolment that exceeds the limit.
    #[serde(default)]
    pub over: OverLimitDocument,
}

/// What happens to an enrolment that exceeds the limit of a throttle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "OverLimit")]
pub enum OverLimitDocument {
    /// It skips the next step.
    #[default]
    Skip,
    /// It waits until it can pass.
    Defer,
    /// It ends.
    Exit,
}
