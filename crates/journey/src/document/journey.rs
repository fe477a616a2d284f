//! The fields of a `Journey` document, as its author writes them.

use std::collections::BTreeMap;

use baton_model::budget::Budget;
use baton_model::send::Category;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{EventName, JourneyId, Owner, PolicyId, PurposeId, SegmentId, StepId, TopicId};
use baton_rules::{DateOrInstant, OneOrMany, RuleDocument};
use jiff::civil::DateTime;

use crate::document::WORD_BYTES_MAX;
use crate::document::clock_time::ClockTime;
use crate::document::goal::{GoalDocument, HoldoutDocument};
use crate::document::local_date_time::LocalDateTime;
use crate::document::step::StepDocument;
use crate::document::step::delay::DateRepetition;
use crate::document::step::wait_for::SegmentChange;
use crate::journey::{OnDuplicateKey, ReentryPolicy, RunningPolicy};

/// The maximum number of steps. Longer journeys are hard to follow, and every node keeps each version in use in memory.
pub(crate) const STEPS_MAX: usize = 200;
/// The maximum number of exit rules. Each is evaluated on every input.
pub(crate) const EXITS_MAX: usize = 32;
/// The most events that one entry names.
pub(crate) const ENTRY_EVENTS_MAX: usize = 32;
/// The maximum number of policies that a journey lists. Each is evaluated for every message.
pub(crate) const POLICIES_MAX: usize = 32;
/// The most segments that a journey compares, because each repeats its statistics.
pub(crate) const COMPARED_MAX: usize = 8;
/// The most sensitive properties, because each is looked up in every entry event.
pub(crate) const SENSITIVE_MAX: usize = 16;

/// The default priority, in the middle of the range.
pub(crate) const PRIORITY_DEFAULT: i64 = 50;
pub(crate) const PRIORITY_MAX: i64 = 100;
/// The default of `max_defer`: how long a message may wait.
pub(crate) const MAX_DEFER_DEFAULT: &str = "48h";
/// The default start of a recurrence rule, which is a Monday.
pub(crate) const RULE_FROM: DateTime = DateTime::constant(2024, 1, 1, 0, 0, 0, 0);

/// A sequence of steps that Baton runs for each customer who enters it. One customer's run through a journey is called
/// an enrolment.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Journey")]
pub struct JourneyDocument {
    /// The journey's id, unique among journeys.
    pub id: JourneyId,
    /// The name that the console shows. Defaults to the id.
    #[serde(default)]
    pub name: Option<String>,
    /// The person or team responsible for the journey.
    #[serde(default)]
    pub owner: Option<Owner>,
    /// The category of the journey's messages, which determines the checks that they must pass.
    pub category: Category,
    /// The subscription topic of the journey's messages. Marketing messages need a topic, either here or on their step.
    #[serde(default)]
    pub topic: Option<TopicId>,
    /// The purpose that a customer must have consented to. Defaults to the purpose of the topic. A marketing journey
    /// needs one to send messages, and other categories cannot have one.
    #[serde(default)]
    pub purpose: Option<PurposeId>,
    /// The rank of the journey's marketing messages under a frequency cap. When the cap is full, a message takes the
    /// place of a waiting message with a lower priority.
    #[serde(default)]
    #[schemars(range(min = 0, max = PRIORITY_MAX), extend("default" = PRIORITY_DEFAULT))]
    pub priority: Option<i64>,
    /// The trigger that enrols a customer.
    pub entry: EntryDocument,
    /// Properties of the entry event that only the recipient may see, such as a login code. Messages get their values.
    /// Everything else, including rules, gets a placeholder. The values are deleted when the enrolment ends.
    #[serde(default)]
    #[schemars(length(max = SENSITIVE_MAX))]
    pub sensitive: Vec<String>,
    /// A rule that a customer must match to enter. It is only evaluated at entry.
    #[serde(default)]
    pub audience: Option<RuleDocument>,
    /// A control group of customers who are kept out of the journey, so that you can measure its lift.
    #[serde(default)]
    pub holdout: HoldoutDocument,
    /// Whether and how often a customer can enter again.
    #[serde(default)]
    pub reentry: ReentryDocument,
    /// Events and rules that end an enrolment early, at any step. The first one that matches applies.
    #[serde(default)]
    #[schemars(length(max = EXITS_MAX))]
    pub exit: Vec<ExitRuleDocument>,
    /// The event or message status that counts as a conversion.
    #[serde(default)]
    pub goal: Option<GoalDocument>,
    /// Segments to break down the statistics and experiments by. A customer's membership at entry counts.
    #[serde(default)]
    #[schemars(length(max = COMPARED_MAX))]
    pub compare: Vec<SegmentId>,
    /// The most that the journey's messages may cost. The newest version's budget applies to all enrolments.
    #[serde(default)]
    pub budget: Option<Budget>,
    /// Tells recipients why they get the journey's messages, such as `You have not ordered for two months`. It is shown
    /// on the preference page, and templates can use it as `message.why`.
    #[serde(default)]
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub why: Option<String>,
    /// The translations of `why`, by language.
    #[serde(default)]
    pub languages: BTreeMap<String, JourneyTranslation>,
    /// The policies that apply to this journey, in addition to those with `applies_to: all`.
    #[serde(default)]
    #[schemars(length(max = POLICIES_MAX))]
    pub policies: Vec<PolicyId>,
    /// Limits on the length of an enrolment and on loops.
    #[serde(default)]
    pub limits: LimitsDocument,
    /// The period in which customers can enter.
    #[serde(default)]
    pub valid: ValidityDocument,
    /// The IANA time zone, such as `Europe/Berlin`, for customers whose own time zone is unknown. Defaults to the
    /// cluster's fallback time zone.
    #[serde(default)]
    pub timezone: Option<String>,
    /// How long a message can wait, for example for quiet hours, a frequency cap or a provider. After that it expires
    /// unsent, and its step's `on_failed` applies.
    #[serde(default)]
    #[schemars(extend("default" = MAX_DEFER_DEFAULT))]
    pub max_defer: Option<CalendarSpan>,
    /// What happens to the active enrolments of earlier versions when this version is published.
    #[serde(default)]
    pub running: RunningDocument,
    /// The steps. An enrolment starts at the first one and runs them in order, unless a step names another to continue
    /// at.
    #[serde(skip)]
    #[schemars(!skip, length(min = 1, max = STEPS_MAX))]
    pub steps: Vec<StepDocument>,
}

/// The trigger of a journey. Set exactly one of `event`, `segment`, `schedule` and `api`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Entry")]
pub struct EntryDocument {
    /// Enrols a customer when an event with this name, or one of these names, arrives. Its properties become the
    /// enrolment's `context`.
    #[serde(default)]
    pub event: Option<OneOrMany<EventName>>,
    /// If `true`, enrols a customer when a `Journey Started` event or a `start_journey` step names this journey.
    #[serde(default)]
    pub api: Option<bool>,
    /// Enrols a customer who enters or leaves a segment.
    #[serde(default)]
    pub segment: Option<SegmentChange>,
    /// Enrols customers at scheduled times.
    #[serde(default)]
    pub schedule: Option<ScheduleDocument>,
    /// Also enrols the customers who are already in the segment when the journey is published. Requires `segment` with
    /// `enters`.
    #[serde(default)]
    pub existing: Option<ExistingMembersDocument>,
    /// The period over which the entries of existing members are spread. Requires `existing`. By default they all enter
    /// at once.
    #[serde(default)]
    pub spread: Option<CalendarSpan>,
    /// A rule that must be true for the trigger to count, such as `event.properties.value > 20`.
    #[serde(rename = "where", default)]
    pub filter: Option<RuleDocument>,
    /// A CEL expression for the correlation key, such as `event.properties.cart_id`. A customer can have one active
    /// enrolment for each key, or only one if there is no key. A transactional journey without waits, `key` and
    /// `reentry` runs once for each event.
    #[serde(default)]
    pub key: Option<String>,
}

impl EntryDocument {
    /// The names of the events that trigger it.
    pub(crate) fn events(&self) -> &[EventName] {
        self.event.as_ref().map_or(&[], |events| &events.0)
    }

    /// Whether it is a broadcast that begins when it is published.
    pub fn is_immediate(&self) -> bool {
        self.schedule.as_ref().is_some_and(|schedule| schedule.at.as_deref() == Some(crate::broadcast::NOW))
    }
}

/// The times at which customers enter, in each customer's own time zone. Set exactly one of `cron`, `rrule` and `at`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Schedule")]
pub struct ScheduleDocument {
    /// A cron expression with five fields, such as `0 9 * * mon`.
    #[serde(default)]
    pub cron: Option<String>,
    /// An RFC 5545 recurrence rule without `DTSTART`, such as `FREQ=MONTHLY;BYMONTHDAY=-1;BYHOUR=9`.
    #[serde(default)]
    pub rrule: Option<String>,
    /// The start of the recurrence rule, in place of `DTSTART`. Requires `rrule`.
    #[serde(default)]
    #[schemars(extend("default" = RULE_FROM.to_string()))]
    pub from: Option<LocalDateTime>,
    /// A CEL expression that returns a date, such as `customer.traits.birthday`. For a broadcast, a fixed date or
    /// timestamp, or `now`.
    #[serde(default)]
    pub at: Option<String>,
    /// The period after `at` over which the entries of a broadcast are spread. By default they all enter at once.
    #[serde(default)]
    pub spread: Option<CalendarSpan>,
    /// Repeats the date. Requires `at`. By default a customer enters once for each date.
    #[serde(default)]
    pub every: Option<DateRepetition>,
    /// A duration that is added to the date, such as `-7d` for a week earlier. Requires `at`.
    #[serde(default)]
    pub offset: Option<CalendarSpan>,
    /// The time of day on that date. Requires `at`. Defaults to the date's own time, or midnight if it has none.
    #[serde(default)]
    pub local_time: Option<ClockTime>,
    /// A rule that selects the customers who enter. By default all customers do.
    #[serde(default)]
    pub audience: Option<RuleDocument>,
}

/// What happens to customers who are already in the segment when a journey is published.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "ExistingMembers")]
pub enum ExistingMembersDocument {
    /// They enter the journey.
    Enter,
}

/// What happens to the active enrolments of earlier versions when a journey is published again.
#[derive(Debug, Clone, Default, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Running")]
pub struct RunningDocument {
    /// Which version active enrolments continue on.
    #[serde(default)]
    pub policy: RunningPolicy,
    /// Maps step ids of earlier versions to the steps of this version at which their enrolments continue. Requires the
    /// policy `follow` or `migrate`.
    #[serde(default)]
    pub redirects: BTreeMap<StepId, StepId>,
    /// The time at which enrolments that are still on an earlier version are ended. Requires the policy `pin`.
    #[serde(default)]
    pub drain_by: Option<DateOrInstant>,
}

/// Whether and how often a customer can enter a journey again. If the entry has a `key`, each correlation key is
/// treated separately.
#[derive(Debug, Clone, Default, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Reentry")]
pub struct ReentryDocument {
    /// Whether a customer can enter again after an enrolment has ended.
    #[serde(default)]
    pub policy: ReentryPolicy,
    /// The minimum time between two entries. By default there is none.
    #[serde(default)]
    pub min_interval: Option<CalendarSpan>,
    /// The maximum number of active enrolments that one customer can have in this journey, across all correlation keys.
    #[serde(default)]
    #[schemars(range(min = 1))]
    pub max_concurrent: Option<u32>,
    /// What happens when the trigger fires while the customer has an active enrolment with the same correlation key, or
    /// has any active enrolment in a journey without a key. If you leave it out, a journey that waits for a date in its
    /// event restarts.
    #[serde(default)]
    pub on_duplicate_key: OnDuplicateKey,
}

/// A condition that ends an enrolment at any step. Set exactly one of `event` and `when`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ExitRule")]
pub struct ExitRuleDocument {
    /// Ends the enrolment when an event with this name arrives.
    #[serde(default)]
    pub event: Option<EventName>,
    /// A rule that the event must match. Requires `event`.
    #[serde(rename = "where", default)]
    pub filter: Option<RuleDocument>,
    /// Which of the customer's enrolments the event ends. Required with `event` if the entry has a `key`.
    #[serde(rename = "match", default)]
    pub matching: Option<EnrolmentMatch>,
    /// Ends the enrolment when this rule becomes true. A customer for whom it is already true cannot enter.
    #[serde(default)]
    pub when: Option<RuleDocument>,
    /// The exit reason shown in timelines and statistics. Defaults to `goal` with `as: goal`, otherwise to the event's
    /// name, or to `exit_rule` with `when`.
    #[serde(default)]
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub reason: Option<String>,
    /// Counts the exit as a conversion.
    #[serde(rename = "as", default)]
    pub meaning: Option<ExitMeaning>,
}

/// Which enrolments an event applies to, in a journey whose entry has a `key`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Match")]
pub enum EnrolmentMatch {
    /// Only the enrolment with the same correlation key, which is computed from the event with the entry's `key`.
    Key,
    /// All of the customer's enrolments in this journey.
    Any,
}

/// How an exit is counted in the statistics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "ExitMeaning")]
pub enum ExitMeaning {
    /// The enrolment has reached the journey's goal.
    Goal,
}

/// Limits on one enrolment. By default there are none.
#[derive(Debug, Clone, Default, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Limits")]
pub struct LimitsDocument {
    /// How many times an enrolment can visit the same step. One more visit ends it with the reason `max_visits`.
    #[serde(default)]
    #[schemars(range(min = 1))]
    pub max_visits: Option<u32>,
    /// How long an enrolment can last from its entry. It then ends with the reason `max_age`.
    #[serde(default)]
    pub max_age: Option<CalendarSpan>,
}

/// The period in which customers can enter a journey. Active enrolments continue after it ends.
#[derive(Debug, Clone, Default, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Validity")]
pub struct ValidityDocument {
    /// Customers can enter from this time on.
    #[serde(default)]
    pub from: Option<DateOrInstant>,
    /// Customers can only enter before this time.
    #[serde(default)]
    pub until: Option<DateOrInstant>,
}

/// What recipients read of a journey, in one language.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JourneyTranslation {
    /// Why they get its messages.
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub why: String,
}
