//! A compiled `Measure` document.

use std::ops::RangeInclusive;

use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{EventName, MeasureId};
use baton_rules::{Expression, Rule};

/// The most measures of a cluster, because each customer may have to remember something for each.
pub const MEASURES_MAX: usize = 100;

/// A quantity that is measured from events.
#[derive(Debug, Clone)]
pub struct EventMeasure {
    /// Its id.
    pub id: MeasureId,
    /// A hash of what it measures, from which the [key of its results](crate::definitions::Definitions::edition_of)
    /// is made. Results from before data format 9 are stored under 0.
    pub edition: DefinitionsVersion,
    /// The events that are observations.
    pub observed: EventFilter,
    /// What is observed.
    pub quantity: MeasuredQuantity,
    /// Each customer, or each key, is observed only once.
    pub first: bool,
    /// Distinguishes several subjects of one customer, such as tickets.
    pub key: Option<Expression>,
    /// Groups the results.
    pub by: Option<Expression>,
    /// The upper bounds of the histogram, in seconds for a duration. Empty for the default.
    pub bounds: Vec<f64>,
}

/// The events of one name that match a rule.
#[derive(Debug, Clone)]
pub struct EventFilter {
    /// The name.
    pub name: EventName,
    /// The rule; all match without one.
    pub filter: Option<Rule>,
}

/// What a measure observes in its event.
#[derive(Debug, Clone)]
pub enum MeasuredQuantity {
    /// Only the number of events.
    Count,
    /// A number.
    Value(Expression),
    /// The time since another event.
    Duration {
        /// The earlier event.
        since: EventFilter,
        /// The durations that count.
        seconds: RangeInclusive<f64>,
    },
}

impl EventMeasure {
    /// The events that it reads: the observed ones, and those that start a duration.
    pub fn events(&self) -> impl Iterator<Item = &EventFilter> {
        let since = if let MeasuredQuantity::Duration { since, .. } = &self.quantity { Some(since) } else { None };
        [&self.observed].into_iter().chain(since)
    }
}
