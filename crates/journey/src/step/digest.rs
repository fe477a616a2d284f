//! A compiled `digest` step: the first enrolment to arrive collects the contexts of later ones as items, and continues
//! with all of them.

use baton_model::span::CalendarSpan;
use baton_model::weekdays::Weekdays;
use baton_rules::Expression;
use jiff::civil::Time;

/// The context field that has `count`, `items`, `sums` and `key` after an enrolment leaves a digest.
pub const DIGEST_FIELD: &str = "digest";

/// Why a template must not add up the items of a digest, and what to do instead.
pub const INCOMPLETE_SUM: &str = "the template adds up the items of a digest, which keeps only some of them: add \
                                  `sum: [total]` to the digest step, and print `context.digest.sums.total`";

/// Combines several of a customer's enrolments into one.
#[derive(Debug, Clone)]
pub struct DigestStep {
    /// Groups enrolments into separate digests. With `None`, all enrolments at the step share one.
    pub key: Option<Expression>,
    /// How long the digest collects items.
    pub window: DigestWindow,
    /// The most items that are kept; all are counted.
    pub max_items: u32,
    /// The properties of the items that are added up.
    pub sums: Vec<String>,
    /// Which items come first, and are kept if there are too many.
    pub order: DigestOrder,
}

/// How long a digest collects items.
#[derive(Debug, Clone, Copy)]
pub enum DigestWindow {
    /// That long from the first item on.
    Fixed(CalendarSpan),
    /// Until no item has arrived for `silence`, or the window has been open for `longest`.
    Sliding {
        /// The time without a new item after which the window closes.
        silence: CalendarSpan,
        /// The maximum total duration.
        longest: Option<CalendarSpan>,
    },
    /// Until the next occurrence of a time of day in the customer's time zone.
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
pub enum DigestOrder {
    /// The oldest items come first.
    #[default]
    Oldest,
    /// The newest items come first.
    Newest,
}
