//! One item of a journey's `steps`: the common fields, and exactly one key that determines the step's type.

use baton_model::span::CalendarSpan;
use baton_model::text_id::{PurposeId, StepId, TopicId};

pub mod add_or_remove;
pub mod approval;
pub mod branch;
pub mod call;
pub mod delay;
pub mod digest;
pub mod emit;
pub mod escalate;
pub mod exit;
pub mod goto;
pub mod message;
pub mod recommend;
pub mod split;
pub mod start_journey;
pub mod throttle;
pub mod time_window;
pub mod update_profile;
pub mod wait_for;

use add_or_remove::AddOrRemoveDocument;
use approval::ApprovalDocument;
use branch::BranchDocument;
use call::CallDocument;
use delay::DelayDocument;
use digest::DigestDocument;
use emit::EmitDocument;
use escalate::EscalateDocument;
use exit::ExitDocument;
use goto::GotoDocument;
use message::MessageDocument;
use recommend::RecommendDocument;
use split::SplitDocument;
use start_journey::StartJourneyDocument;
use throttle::ThrottleDocument;
use time_window::TimeWindowDocument;
use update_profile::UpdateProfileDocument;
use wait_for::WaitForDocument;

use crate::document::WORD_BYTES_MAX;
use crate::schema::{allow_shorthand, require_one_type};

/// The default of `max_backoff`: the longest wait between two attempts.
pub(crate) const MAX_BACKOFF_DEFAULT: &str = "24h";
/// The maximum number of retries after the first attempt.
pub(crate) const RETRIES_MAX: u32 = 100;
/// By default, all waits between retries are equally long.
pub(crate) const FACTOR_DEFAULT: f64 = 1.0;

/// The keys that determine the type of a step.
pub const TYPE_KEYS: [&str; 20] = [
    "message",
    "delay",
    "time_window",
    "wait_for",
    "branch",
    "split",
    "update_profile",
    "consent",
    "subscription",
    "list",
    "emit",
    "start_journey",
    "digest",
    "throttle",
    "approval",
    "escalate",
    "call",
    "recommend",
    "goto",
    "exit",
];

/// One step of a journey. It has an `id` and exactly one field that determines its type, such as `message` or `delay`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Step", transform = require_one_type)]
pub struct StepDocument {
    /// The step's id, unique within the journey. Keep it when you edit the journey, because statistics and active
    /// enrolments refer to it.
    pub id: StepId,
    /// A display name for the step.
    #[serde(default)]
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub name: Option<String>,
    /// The step to continue at. Defaults to the following step, or to the end of the journey after the last one. Not
    /// allowed with `branch`, `split`, `goto` and `exit`.
    #[serde(default)]
    pub next: Option<StepId>,
    /// What happens if the step fails, for example because an expression has no value. Only for `delay`, `wait_for`,
    /// `split`, `update_profile`, `list`, `emit`, `start_journey`, `digest`, `throttle`, `approval`, `escalate` and
    /// `recommend`.
    #[serde(default)]
    #[schemars(extend("default" = OnErrorDocument::default()))]
    pub on_error: Option<OnErrorDocument>,
    /// How often and when a failed step is retried. Required with `on_error: retry`, and not allowed otherwise.
    #[serde(default)]
    pub retry: Option<RetryDocument>,
    /// The longest time that a `wait_for` step waits. By default it waits indefinitely.
    #[serde(default)]
    pub timeout: Option<CalendarSpan>,
    /// The step to continue at when a `wait_for` step times out. Defaults to the next step.
    #[serde(default)]
    pub on_timeout: Option<StepId>,
    /// How long a `wait_for` step stays open after its timeout, for events that occurred in time but arrive late.
    #[serde(default)]
    pub grace: Option<CalendarSpan>,
    /// Sends a message.
    #[serde(default)]
    pub message: Option<MessageDocument>,
    /// Waits for a duration, or until a date or a time of day.
    #[serde(default)]
    pub delay: Option<DelayDocument>,
    /// Waits until a weekly time window is open.
    #[serde(default)]
    pub time_window: Option<TimeWindowDocument>,
    /// Waits for an event, a rule, a message status or a segment change.
    #[serde(default)]
    pub wait_for: Option<WaitForDocument>,
    /// Chooses the next step by rules.
    #[serde(default)]
    pub branch: Option<BranchDocument>,
    /// Assigns the customer to a variant of an A/B test.
    #[serde(default)]
    pub split: Option<SplitDocument>,
    /// Changes the customer's traits.
    #[serde(default)]
    pub update_profile: Option<UpdateProfileDocument>,
    /// Grants or withdraws the customer's consent to a purpose.
    #[serde(default)]
    #[schemars(with = "Option<AddOrRemoveDocument<String>>")]
    pub consent: Option<AddOrRemoveDocument<PurposeId>>,
    /// Subscribes the customer to a topic, or unsubscribes them.
    #[serde(default)]
    #[schemars(with = "Option<AddOrRemoveDocument<String>>")]
    pub subscription: Option<AddOrRemoveDocument<TopicId>>,
    /// Adds the customer to a list, or removes them. Lists are stored in the trait `lists`.
    #[serde(default)]
    pub list: Option<AddOrRemoveDocument<String>>,
    /// Records an event for the customer.
    #[serde(default)]
    pub emit: Option<EmitDocument>,
    /// Enrols the customer in another journey.
    #[serde(default)]
    pub start_journey: Option<StartJourneyDocument>,
    /// Combines several of the customer's enrolments into one.
    #[serde(default)]
    pub digest: Option<DigestDocument>,
    /// Limits how often the customer's enrolments pass this step.
    #[serde(default)]
    pub throttle: Option<ThrottleDocument>,
    /// Waits for a person to approve or reject.
    #[serde(default)]
    pub approval: Option<ApprovalDocument>,
    /// Hands the customer over to a person.
    #[serde(default)]
    pub escalate: Option<EscalateDocument>,
    /// Makes an HTTP request.
    #[serde(default)]
    pub call: Option<CallDocument>,
    /// Lets an external model choose one of several candidates.
    #[serde(default)]
    pub recommend: Option<RecommendDocument>,
    /// Continues at another step.
    #[serde(default)]
    pub goto: Option<GotoDocument>,
    /// Ends the enrolment.
    #[serde(default)]
    pub exit: Option<ExitDocument>,
}

/// What happens when a step fails.
#[derive(Debug, Clone, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "OnError", transform = allow_shorthand)]
pub enum OnErrorDocument {
    /// Retries the step with the settings in `retry`.
    Retry,
    /// Continues at the next step.
    Continue,
    /// Ends the enrolment with the reason `step_error`.
    #[default]
    Exit,
    /// Continues at the given step.
    Goto(StepId),
}

/// The retry schedule of a failed step.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Retry")]
pub struct RetryDocument {
    /// The maximum number of retries after the first attempt.
    #[schemars(range(min = 1, max = RETRIES_MAX))]
    pub max: u32,
    /// The wait before the first retry.
    pub backoff: CalendarSpan,
    /// The factor by which each further wait grows.
    #[serde(default)]
    #[schemars(range(min = 1), extend("default" = FACTOR_DEFAULT))]
    pub factor: Option<f64>,
    /// The longest wait between two attempts.
    #[serde(default)]
    #[schemars(extend("default" = MAX_BACKOFF_DEFAULT))]
    pub max_backoff: Option<CalendarSpan>,
}
