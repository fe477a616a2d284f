//! A rule as its author writes it: a tree with one key per node, or a bare expression.
//!
//! ```yaml
//! all:
//!   - customer.traits.plan == 'pro'          # the same as {expr: "customer.traits.plan == 'pro'"}
//!   - did: {event: Order Completed, times: {at_least: 2}, within: 60d}
//!   - not: {ticket: {open: true}}
//! ```
//!
//! An unknown key or field is an error that lists the valid ones.

mod one_or_many;
mod rule;

use baton_model::send::MessageStatus;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{ChannelId, EventName, JourneyId, PurposeId, ScoreId, SegmentId, StepId, TopicId};
use baton_model::tracking::OpenedBy;
use baton_model::value::Value;
use serde::Deserialize;

pub use one_or_many::OneOrMany;

use crate::moment::DateOrInstant;
use crate::number::RuleNumber;

/// The fewest events of a `sequence`.
pub(crate) const STEPS_MIN: usize = 2;
/// The maximum number of events in a `sequence`. Each needs one bit of a mask, and a longer sequence is better written
/// as a journey.
pub(crate) const STEPS_MAX: usize = 16;
/// How many events a `did` without `times` needs.
pub(crate) const AT_LEAST_DEFAULT: u32 = 1;
/// The status that a `message` rule without `status` looks for.
pub(crate) const STATUS_DEFAULT: MessageStatus = MessageStatus::Accepted;

/// A condition on a customer: a CEL expression, or a map with exactly one field. In the `where` of a `did`, `aggregate`
/// or `sequence` rule, only expressions, `all`, `any` and `not` are allowed.
#[derive(Debug, Clone, PartialEq, schemars::JsonSchema)]
#[schemars(rename = "Rule", rename_all = "snake_case", transform = rule::allow_expression)]
pub enum RuleDocument {
    /// True if all of these rules are true, or if the list is empty.
    All(Vec<RuleDocument>),
    /// True if at least one of these rules is true.
    Any(Vec<RuleDocument>),
    /// True if this rule is false.
    Not(Box<RuleDocument>),
    /// True if this CEL expression is true.
    Expr(String),
    /// True if an event occurred a certain number of times.
    Did(DidDocument),
    /// True if a value that is computed from events is within bounds.
    Aggregate(AggregateDocument),
    /// True if the customer is in this segment.
    Segment(SegmentId),
    /// True if the customer is subscribed to this topic.
    Subscribed(TopicId),
    /// True if the customer has consented to this purpose.
    Consent(PurposeId),
    /// True if the customer has a usable address on this channel.
    Reachable(ChannelId),
    /// True if the customer has an open support ticket, or has none.
    Ticket(TicketDocument),
    /// True if a message to the customer reached a certain status.
    Message(MessageRuleDocument),
    /// True if the customer has an active enrolment in this journey.
    InJourney(JourneyId),
    /// True if events occurred in a certain order.
    Sequence(SequenceDocument),
    /// True for a fixed random sample of all customers.
    Random(RandomRuleDocument),
    /// True if a score is within bounds. Only the rule of a segment can read a score.
    Score(ScoreRuleDocument),
}

/// Compares a score with one or two bounds. It is false while a score with `predicts` has no fit.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ScoreRule")]
pub struct ScoreRuleDocument {
    /// The id of the score.
    pub id: ScoreId,
    /// The lowest value.
    #[serde(default)]
    pub at_least: Option<i32>,
    /// The highest value.
    #[serde(default)]
    pub at_most: Option<i32>,
}

/// Counts a customer's events. Set at most one of `within`, `since` and `between`. Without them, the whole retained
/// history counts.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "DidRule")]
pub struct DidDocument {
    /// The name of the event.
    pub event: EventName,
    /// A rule that each event must match, such as `event.properties.total > 100`.
    #[serde(rename = "where", default)]
    pub filter: Option<Box<RuleDocument>>,
    /// How many events there must be.
    #[serde(default)]
    #[schemars(extend("default" = {"at_least": AT_LEAST_DEFAULT}))]
    pub times: Option<CountBounds>,
    /// Only counts events from this period before now.
    #[serde(default)]
    pub within: Option<CalendarSpan>,
    /// Only counts events from this time on.
    #[serde(default)]
    pub since: Option<DateOrInstant>,
    /// Only counts events from the first time on and before the second.
    #[serde(default)]
    pub between: Option<[DateOrInstant; 2]>,
    /// If `true`, also counts unsigned browser events, which anyone can send. By default they count only for an
    /// anonymous visitor.
    #[serde(default)]
    #[schemars(extend("default" = false))]
    pub unsigned: Option<bool>,
    /// In a segment's rule, a name for the number of events. A journey that the segment starts reads it as
    /// `context.NAME`.
    #[serde(rename = "as", default)]
    pub name: Option<String>,
}

/// Requires events to have occurred in a certain order.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SequenceRule")]
pub struct SequenceDocument {
    /// The events, in the order in which they must have occurred.
    #[schemars(length(min = STEPS_MIN, max = STEPS_MAX))]
    pub steps: Vec<SequenceStepDocument>,
    /// Only counts events from this period before now. By default the whole retained history counts.
    #[serde(default)]
    pub within: Option<CalendarSpan>,
    /// If `true`, no other event may have occurred between them.
    #[serde(default)]
    pub strict: bool,
    /// If `true`, also counts unsigned browser events, which anyone can send. By default they count only for an
    /// anonymous visitor.
    #[serde(default)]
    #[schemars(extend("default" = false))]
    pub unsigned: Option<bool>,
}

/// One event of a sequence.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SequenceEvent")]
pub struct SequenceStepDocument {
    /// The name of the event.
    pub event: EventName,
    /// A rule that the event must match.
    #[serde(rename = "where", default)]
    pub filter: Option<Box<RuleDocument>>,
}

/// Selects a random sample of customers. The same seed always selects the same customers.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RandomRule")]
pub struct RandomRuleDocument {
    /// Any string. A different seed selects a different sample.
    pub seed: String,
    /// The fraction of customers to select, such as `0.1` for 10%.
    #[schemars(extend("exclusiveMinimum" = 0, "exclusiveMaximum" = 1))]
    pub below: f64,
}

/// A number of events or messages. Set `exactly`, or one or both of `at_least` and `at_most`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Times")]
pub struct CountBounds {
    /// The minimum number of events or messages.
    #[serde(default)]
    pub at_least: Option<u32>,
    /// The maximum number of events or messages.
    #[serde(default)]
    pub at_most: Option<u32>,
    /// The exact number of events or messages.
    #[serde(default)]
    pub exactly: Option<u32>,
}

/// Computes a value from a customer's events and compares it with bounds.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "AggregateRule")]
pub struct AggregateDocument {
    /// The name of the event.
    pub event: EventName,
    /// The event property to aggregate, such as `total` or `cart.total`. Required unless `fn` is `count`.
    #[serde(default)]
    pub property: Option<String>,
    /// The function to compute.
    #[serde(rename = "fn")]
    pub function: AggregateFunction,
    /// A rule that each event must match.
    #[serde(rename = "where", default)]
    pub filter: Option<Box<RuleDocument>>,
    /// Only uses events from this period before now. By default the whole retained history is used.
    #[serde(default)]
    pub within: Option<CalendarSpan>,
    /// The bounds that the result must satisfy.
    pub is: AggregateBounds,
    /// If `true`, also counts unsigned browser events, which anyone can send. By default they count only for an
    /// anonymous visitor.
    #[serde(default)]
    #[schemars(extend("default" = false))]
    pub unsigned: Option<bool>,
    /// In a segment's rule, a name for the result. A journey that the segment starts reads it as `context.NAME`.
    #[serde(rename = "as", default)]
    pub name: Option<String>,
}

/// An aggregate function. Events without the property are skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "AggregateFunction")]
pub enum AggregateFunction {
    /// The number of events, or of those that have the property if one is set.
    Count,
    /// The sum of the numeric values, or 0 if there are none.
    Sum,
    /// The mean of the numeric values. The rule is false if there are none.
    Avg,
    /// The smallest numeric value. The rule is false if there is none.
    Min,
    /// The largest numeric value. The rule is false if there is none.
    Max,
    /// The number of different values.
    Distinct,
    /// The value in the oldest event that has the property.
    First,
    /// The value in the newest event that has the property.
    Last,
}

impl AggregateFunction {
    /// Its spelling in documents.
    pub fn name(self) -> &'static str {
        match self {
            Self::Count => "count",
            Self::Sum => "sum",
            Self::Avg => "avg",
            Self::Min => "min",
            Self::Max => "max",
            Self::Distinct => "distinct",
            Self::First => "first",
            Self::Last => "last",
        }
    }
}

/// One or more comparisons, all of which must be true. A comparison between different types is false.
#[derive(Debug, Clone, PartialEq, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Bounds")]
pub struct AggregateBounds {
    /// The result must be greater than this.
    #[serde(default)]
    pub gt: Option<RuleNumber>,
    /// The result must be greater than or equal to this.
    #[serde(default)]
    pub gte: Option<RuleNumber>,
    /// The result must be less than this.
    #[serde(default)]
    pub lt: Option<RuleNumber>,
    /// The result must be less than or equal to this.
    #[serde(default)]
    pub lte: Option<RuleNumber>,
    /// The result must equal this number. With `first` and `last`, it can also be a string or a boolean.
    #[serde(default)]
    pub eq: Option<Value>,
}

/// Tests whether a customer has an open support ticket.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "TicketRule")]
pub struct TicketDocument {
    /// If `true`, a ticket must be open. If `false`, none may be open.
    pub open: bool,
    /// Only counts tickets with one of these severities. By default all tickets count.
    #[serde(default)]
    pub severity: OneOrMany<String>,
}

/// Counts the customer's messages that match all of the fields that are set.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "MessageRule")]
pub struct MessageRuleDocument {
    /// The journey that sent the message.
    #[serde(default)]
    pub journey: Option<JourneyId>,
    /// The step that sent the message.
    #[serde(default)]
    pub step: Option<StepId>,
    /// The channel of the message.
    #[serde(default)]
    pub channel: Option<ChannelId>,
    /// Who has opened the message, at any time. An open by a machine gives it the status `delivered`, not `opened`.
    #[serde(default)]
    pub opened_by: Option<OpenedBy>,
    /// The statuses that count, any one of which is enough.
    #[serde(default)]
    #[schemars(extend("default" = STATUS_DEFAULT))]
    pub status: OneOrMany<MessageStatus>,
    /// How many messages there must be. Each then counts once, at the time when it first reached one of the statuses.
    #[serde(default)]
    #[schemars(extend("default" = {"at_least": AT_LEAST_DEFAULT}))]
    pub times: Option<CountBounds>,
    /// Only counts a status that was reached in this period before now. By default it counts at any time.
    #[serde(default)]
    pub within: Option<CalendarSpan>,
}

#[cfg(test)]
mod tests;
