//! The document syntax of the `time_window` step of a journey.

use baton_model::weekdays::Weekdays;
use jiff::civil::Date;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use crate::document::clock_time::ClockTime;

/// The most dates on which a window does not open: ten years of holidays.
pub(crate) const CLOSED_MAX: usize = 366;

/// Continues immediately if a weekly time window is open, and otherwise waits until it opens.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "TimeWindowStep")]
pub struct TimeWindowDocument {
    /// The days of the week on which the window opens. Defaults to every day.
    #[serde(default)]
    pub days: Option<Weekdays>,
    /// The time at which the window opens.
    pub from: ClockTime,
    /// The time at which the window closes. If it is earlier than `from`, the window closes on the next day.
    pub to: ClockTime,
    /// The IANA time zone of the window, such as `Europe/Berlin`. Defaults to the customer's time zone.
    #[serde(default)]
    pub timezone: Option<String>,
    /// Dates on which the window does not open, such as `2026-12-25`.
    #[serde(default)]
    #[schemars(length(max = CLOSED_MAX))]
    pub closed: Vec<ClosedDate>,
}

/// A date such as `2026-12-25`.
#[derive(Debug, Clone, Copy, schemars::JsonSchema)]
#[schemars(inline, with = "String", title = "date")]
pub struct ClosedDate(pub Date);

impl<'de> Deserialize<'de> for ClosedDate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        let wrong = |_| D::Error::custom(format!("invalid date `{text}`: expected a date such as `2026-12-25`"));
        text.parse().map(Self).map_err(wrong)
    }
}
