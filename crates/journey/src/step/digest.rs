//! A digest step: one enrolment gathers what others bring, and goes on with all of it.

use baton_model::span::CalendarSpan;
use baton_model::weekdays::Weekdays;
use baton_rules::Expression;
use jiff::civil::Time;

/// Under this name the context of an enrolment that leaves a digest has `count`, `items` and `key`.
pub const DIGEST: &str = "digest";

/// Gathers what several enrolments carry.
#[derive(Debug, Clone)]
pub struct Digest {
    /// What belongs together; `None`: everything that comes to the step.
    pub key: Option<Expression>,
    /// How long it gathers.
    pub window: Window,
    /// The most items that are kept; all are counted.
    pub max_items: u32,
    /// Which come first, and are kept when there are too many.
    pub order: Order,
}

/// How long a digest gathers.
#[derive(Debug, Clone, Copy)]
pub enum Window {
    /// That long from the first item on.
    Fixed(CalendarSpan),
    /// Until nothing came for that long, or until it has been open for `longest`.
    Sliding {
        /// The silence that ends it.
        silence: CalendarSpan,
        /// The longest time in all.
        longest: Option<CalendarSpan>,
    },
    /// Until the next such time on the customer's clock.
    LocalTime {
        /// The time of day.
        time: Time,
        /// The days that count.
        days: Weekdays,
    },
}

/// The order of the items in a digest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "DigestOrder")]
pub enum Order {
    /// The oldest items come first.
    #[default]
    Oldest,
    /// The newest items come first.
    Newest,
}
