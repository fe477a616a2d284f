//! A journey's `goal` and `holdout`.

use baton_model::send::MessageStatus;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{EventName, StepId};
use baton_rules::RuleDocument;

use crate::document::WORD_BYTES_MAX;
use crate::document::journey::EnrolmentMatch;
use crate::goal::GoalMetric;

/// What counts as a conversion. Set exactly one of `revenue`, `event` and `status`. Reaching the goal does not end the
/// enrolment: add an `exit` rule for that.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Goal")]
pub struct GoalDocument {
    /// Whether the goal is an order, with the event and the value that the `Revenue` document defines.
    #[serde(default)]
    pub revenue: bool,
    /// The name of the event.
    #[serde(default)]
    pub event: Option<EventName>,
    /// A rule that the event must match. Requires `event` or `revenue`.
    #[serde(rename = "where", default)]
    pub filter: Option<RuleDocument>,
    /// Which of the customer's enrolments the event counts for. Required with `event` if the entry has a `key`.
    #[serde(rename = "match", default)]
    pub matching: Option<EnrolmentMatch>,
    /// A status of one of the enrolment's messages that is reported after sending, such as `clicked`.
    #[serde(default)]
    pub status: Option<MessageStatus>,
    /// The id of the only message step whose status counts. Requires `status`. By default all steps count.
    #[serde(default)]
    pub message: Option<StepId>,
    /// It has no effect, but is part of the design of stored experiments, so removing it restarts their verdicts.
    #[serde(default)]
    #[schemars(skip)]
    pub ignore_machines: Option<bool>,
    /// How long after entry the goal counts, even if the enrolment has ended. By default it only counts while the
    /// enrolment is active. Experiments need it: an A/B test observes each participant for this long after the split.
    #[serde(default)]
    pub within: Option<CalendarSpan>,
    /// A CEL expression for the value of the conversion, such as `event.properties.total`.
    #[serde(default)]
    pub value: Option<String>,
    /// What matters most. With `conversion`, the daily review proposes no variant that earns more from fewer
    /// conversions. It is always `value` with `revenue`.
    #[serde(default)]
    pub outcome: GoalMetric,
}

/// A control group that is kept out of a journey. Customers stay in the group as long as its share does not shrink.
#[derive(Debug, Clone, Default, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Holdout")]
pub struct HoldoutDocument {
    /// The fraction of customers to keep out, such as `0.05` for 5%.
    #[schemars(range(min = 0, max = 1))]
    pub share: f64,
    /// The name of the experiment. Defaults to `holdout` followed by a space and the journey's id.
    #[serde(default)]
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub experiment: Option<String>,
    /// The seed of the hash. Journeys with the same seed and share keep out the same customers. Defaults to the name of
    /// the experiment.
    #[serde(default)]
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub seed: Option<String>,
}
