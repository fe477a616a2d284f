//! The document syntax of the `wait_for` step of a journey.

use std::collections::BTreeMap;

use baton_model::send::MessageStatus;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{EventName, SegmentId, StepId};
use baton_rules::{OneOrMany, RuleDocument};

use crate::document::journey::EnrolmentMatch;
use crate::schema::allow_shorthand;
use crate::step::wait_for::{OnRepeat, WaitEdge};

/// The maximum number of branches. Each is evaluated on every input.
pub(crate) const BRANCHES_MAX: usize = 32;
/// The maximum number of values that a branch captures from its event.
pub(crate) const CAPTURE_MAX: usize = 32;

/// Waits for a condition. Set exactly one of `event`, `when`, `message` and `segment`, or list several conditions in
/// `branches`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "WaitForStep")]
pub struct WaitForDocument {
    /// Several conditions to wait for. The first one that is met is taken.
    #[serde(default)]
    #[schemars(length(min = 1, max = BRANCHES_MAX))]
    pub branches: Option<Vec<WaitBranchDocument>>,
    /// The longest time to wait. By default the step waits indefinitely. Can be set here or on the step.
    #[serde(default)]
    pub timeout: Option<CalendarSpan>,
    /// The step to continue at after the timeout. Defaults to the next step. Can be set here or on the step.
    #[serde(default)]
    pub on_timeout: Option<StepId>,
    /// How long the step stays open after its timeout, for events that occurred in time but arrive late. Can be set
    /// here or on the step.
    #[serde(default)]
    pub grace: Option<CalendarSpan>,
    /// Waits for an event with this name. Events from before the arrival at this step count only with `match: key`,
    /// and only if no earlier step has waited.
    #[serde(default)]
    pub event: Option<EventName>,
    /// A rule that the event must match. Requires `event`.
    #[serde(rename = "where", default)]
    pub filter: Option<RuleDocument>,
    /// Which of the customer's enrolments the event applies to. Required with `event` if the entry has a `key`.
    #[serde(rename = "match", default)]
    pub matching: Option<EnrolmentMatch>,
    /// Waits until this rule is true.
    #[serde(default)]
    pub when: Option<RuleDocument>,
    /// Waits until the message of the given step reaches a `status`.
    #[serde(default)]
    pub message: Option<StepId>,
    /// The statuses to wait for, any one of which is enough. Required with `message`.
    #[serde(default)]
    pub status: Option<OneOrMany<MessageStatus>>,
    /// Waits until the customer enters or leaves a segment.
    #[serde(default)]
    pub segment: Option<SegmentChange>,
    /// The step to continue at when the condition is met. Defaults to the next step.
    #[serde(default)]
    pub then: Option<StepId>,
    /// CEL expressions that are evaluated on the event and stored in the enrolment's `context`, by name. Requires
    /// `event`.
    #[serde(default)]
    #[schemars(extend("maxProperties" = CAPTURE_MAX))]
    pub capture: Option<BTreeMap<String, String>>,
    /// What a matching event does. Requires `event`.
    #[serde(default)]
    #[schemars(extend("default" = OnRepeat::default()))]
    pub on_repeat: Option<OnRepeat>,
    /// Whether a condition that is already true on arrival counts. Requires `when` or `message`.
    #[serde(default)]
    #[schemars(extend("default" = WaitEdge::default()))]
    pub edge: Option<WaitEdge>,
}

/// One condition of a `wait_for` step. Set exactly one of `event`, `when`, `message` and `segment`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "WaitBranch")]
pub struct WaitBranchDocument {
    /// Waits for an event with this name. Events from before the arrival at this step count only with `match: key`,
    /// and only if no earlier step has waited.
    #[serde(default)]
    pub event: Option<EventName>,
    /// A rule that the event must match. Requires `event`.
    #[serde(rename = "where", default)]
    pub filter: Option<RuleDocument>,
    /// Which of the customer's enrolments the event applies to. Required with `event` if the entry has a `key`.
    #[serde(rename = "match", default)]
    pub matching: Option<EnrolmentMatch>,
    /// Waits until this rule is true.
    #[serde(default)]
    pub when: Option<RuleDocument>,
    /// Waits until the message of the given step reaches a `status`.
    #[serde(default)]
    pub message: Option<StepId>,
    /// The statuses to wait for, any one of which is enough. Required with `message`.
    #[serde(default)]
    pub status: Option<OneOrMany<MessageStatus>>,
    /// Waits until the customer enters or leaves a segment.
    #[serde(default)]
    pub segment: Option<SegmentChange>,
    /// The step to continue at when the condition is met. Defaults to the next step.
    #[serde(default)]
    pub then: Option<StepId>,
    /// CEL expressions that are evaluated on the event and stored in the enrolment's `context`, by name. Requires
    /// `event`.
    #[serde(default)]
    #[schemars(extend("maxProperties" = CAPTURE_MAX))]
    pub capture: Option<BTreeMap<String, String>>,
    /// What a matching event does. Requires `event`.
    #[serde(default)]
    #[schemars(extend("default" = OnRepeat::default()))]
    pub on_repeat: Option<OnRepeat>,
    /// Whether a condition that is already true on arrival counts. Requires `when` or `message`.
    #[serde(default)]
    #[schemars(extend("default" = WaitEdge::default()))]
    pub edge: Option<WaitEdge>,
}

impl WaitBranchDocument {
    /// Whether any field is set.
    pub fn has_any_field(&self) -> bool {
        let Self { event, filter, matching, when, message, status, segment, then, capture, on_repeat, edge } = self;
        let condition = event.is_some() || when.is_some() || message.is_some() || segment.is_some();
        let detail = filter.is_some() || matching.is_some() || status.is_some() || capture.is_some();
        condition || detail || then.is_some() || on_repeat.is_some() || edge.is_some()
    }
}

/// A change in a customer's membership of a segment.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(transform = allow_shorthand)]
pub enum SegmentChange {
    /// The customer enters this segment.
    Enters(SegmentId),
    /// The customer leaves this segment.
    Exits(SegmentId),
}
