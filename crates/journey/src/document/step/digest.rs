//! The document syntax of the `digest` step of a journey.

use baton_model::span::CalendarSpan;
use baton_model::weekdays::Weekdays;

use crate::document::clock_time::ClockTime;
use crate::step::digest::DigestOrder;

/// The maximum number of items in a digest. They are stored in the enrolment's context.
pub(crate) const ITEMS_MAX: u32 = 100;

/// The most sums of a digest. Their amounts are stored with each item that an exit can remove.
pub(crate) const SUMS_MAX: usize = 8;

/// Combines several of a customer's enrolments. The first to arrive waits for the window to close, and later ones add
/// their context to it and end with the reason `merged`. The first then continues with `context.digest.items`,
/// `context.digest.count`, `context.digest.sums` and `context.digest.key`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "DigestStep")]
pub struct DigestDocument {
    /// A CEL expression that groups enrolments into separate digests. By default there is one digest for each customer.
    #[serde(default)]
    pub key: Option<String>,
    /// How long the digest collects items.
    pub window: DigestWindowDocument,
    /// The maximum number of items to keep. Further items are only counted.
    #[serde(default)]
    #[schemars(range(min = 1, max = ITEMS_MAX), extend("default" = ITEMS_MAX))]
    pub max_items: Option<u32>,
    /// Properties of the items to add up, such as `[total]`. The sums, as in `context.digest.sums.total`, include the
    /// items that are not kept.
    #[serde(default)]
    #[schemars(length(max = SUMS_MAX))]
    pub sum: Vec<String>,
    /// Which items come first, and are kept if there are too many.
    #[serde(default)]
    pub order: DigestOrder,
}

/// How long a digest collects items. Set exactly one of `fixed`, `sliding` and `local_time`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "DigestWindow")]
pub struct DigestWindowDocument {
    /// Closes this long after the first item.
    #[serde(default)]
    pub fixed: Option<CalendarSpan>,
    /// Closes when no item has arrived for this long.
    #[serde(default)]
    pub sliding: Option<CalendarSpan>,
    /// The longest time that a sliding window stays open. Requires `sliding`.
    #[serde(default)]
    pub longest: Option<CalendarSpan>,
    /// Closes at the next occurrence of this time of day, in the customer's time zone.
    #[serde(default)]
    pub local_time: Option<ClockTime>,
    /// The days of the week on which `local_time` counts. Defaults to every day.
    #[serde(default)]
    pub days: Option<Weekdays>,
}
