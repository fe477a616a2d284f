//! The document syntax of the `delay` step of a journey.

use baton_model::span::CalendarSpan;
use baton_model::text_id::StepId;
use baton_model::weekdays::Weekdays;

use crate::document::clock_time::ClockTime;
use crate::schema::allow_shorthand;

/// Waits until a point in time. Set exactly one of `for`, `until` and `random`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "DelayStep")]
pub struct DelayDocument {
    /// Waits for this duration.
    #[serde(rename = "for", default)]
    pub length: Option<CalendarSpan>,
    /// The time from which `for` counts. Defaults to the arrival at this step.
    #[serde(default)]
    pub from: Option<DelayFromDocument>,
    /// Waits until a date or a time of day.
    #[serde(default)]
    pub until: Option<DelayUntilDocument>,
    /// Waits for a random duration, for example to spread a large send.
    #[serde(default)]
    pub random: Option<RandomDelayDocument>,
    /// What happens if the time has already passed.
    #[serde(default)]
    #[schemars(extend("default" = OnPastDocument::default()))]
    pub past: Option<OnPastDocument>,
}

/// The time from which a delay counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "DelayFrom")]
pub enum DelayFromDocument {
    /// The customer's entry into the journey.
    Entry,
}

/// How a date repeats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Every")]
pub enum DateRepetition {
    /// Every year. Only the month and the day count, and 29 February becomes the 28th in other years.
    Year,
}

/// The end of a delay. Set `at`, `local_time` or both.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "DelayUntil")]
pub struct DelayUntilDocument {
    /// A fixed date or timestamp, or a CEL expression that returns one, such as `customer.traits.renews`. If the value
    /// changes during the delay, the delay follows it.
    #[serde(default)]
    pub at: Option<String>,
    /// Repeats the date, so that the delay ends at its next occurrence. Requires `at`.
    #[serde(default)]
    pub every: Option<DateRepetition>,
    /// A duration that is added to the date, such as `-7d` for a week earlier. Requires `at`.
    #[serde(default)]
    pub offset: Option<CalendarSpan>,
    /// The time of day in the customer's time zone. Without `at`, the delay ends at its next occurrence.
    #[serde(default)]
    pub local_time: Option<ClockTime>,
    /// The days of the week on which `local_time` counts. Defaults to every day. Cannot be combined with `at`.
    #[serde(default)]
    pub days: Option<Weekdays>,
}

/// The range of a random delay.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RandomDelay")]
pub struct RandomDelayDocument {
    /// The shortest delay.
    pub min: CalendarSpan,
    /// The longest delay.
    pub max: CalendarSpan,
}

/// What happens if the end of a delay has already passed.
#[derive(Debug, Clone, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "OnPast", transform = allow_shorthand)]
pub enum OnPastDocument {
    /// Continues at the next step.
    #[default]
    Continue,
    /// Continues at the given step.
    Goto(StepId),
    /// Ends the enrolment.
    Exit,
}
