//! The fields of a `Measure` document, as its author writes them.

use baton_model::span::CalendarSpan;
use baton_model::text_id::{EventName, MeasureId, Owner};
use baton_rules::RuleDocument;

/// The most bounds of a histogram, because each bucket is stored for each day and group.
pub(crate) const BUCKETS_MAX: usize = 30;

/// A quantity that Baton measures from events: the number of events, a value in them, or the time since another event.
/// It keeps the count, sum and histogram for each day, starting when the measure is published.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Measure")]
pub struct MeasureDocument {
    /// The measure's id, unique among measures.
    pub id: MeasureId,
    /// The person or team responsible for the measure.
    #[serde(default)]
    pub owner: Option<Owner>,
    /// The name of the event to measure.
    pub event: EventName,
    /// A rule that the event must match.
    #[serde(rename = "where", default)]
    pub filter: Option<RuleDocument>,
    /// A CEL expression for the number to measure, such as `event.properties.seconds`. Events without a number are
    /// ignored. Not allowed with `since`.
    #[serde(default)]
    pub value: Option<String>,
    /// Measures the time since the customer's latest event of this name, which may be the same as `event`.
    #[serde(default)]
    pub since: Option<EventName>,
    /// A rule that the earlier event must match. Requires `since`.
    #[serde(default)]
    pub since_where: Option<RuleDocument>,
    /// Measures each customer, or each `key`, only once. With `since`, the time is counted from the first such event.
    #[serde(default)]
    pub first: bool,
    /// A CEL expression that pairs the events, such as `event.properties.ticket_id`. Requires `since` or `first`.
    #[serde(default)]
    pub key: Option<String>,
    /// Ignores events that follow the earlier one sooner than this. Requires `since`.
    #[serde(default)]
    pub at_least: Option<CalendarSpan>,
    /// Ignores events that follow the earlier one later than this. Requires `since`.
    #[serde(default)]
    pub within: Option<CalendarSpan>,
    /// A CEL expression whose values group the results, such as `event.properties.plan`. Each shard keeps its first
    /// 250 values apart. Results name the 50 most frequent of those that every shard has counted in full. They outlive
    /// erasures, so do not group by personal data.
    #[serde(default)]
    pub by: Option<String>,
    /// The inclusive upper bounds of the histogram for `value`, in ascending order. The default suits scales and
    /// prices.
    #[serde(default)]
    #[schemars(length(max = BUCKETS_MAX))]
    pub buckets: Vec<f64>,
    /// The inclusive upper bounds of the histogram for `since`, in ascending order. The default ranges from one second
    /// to 365 days.
    #[serde(default)]
    #[schemars(length(max = BUCKETS_MAX))]
    pub durations: Vec<CalendarSpan>,
}
