//! The minimum time between two messages: a duration, or different local days.

use std::fmt;
use std::str::FromStr;

use baton_model::span::CalendarSpan;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::window::{CalendarPeriod, CapWindow};

/// A positive duration such as `4h`, or `local day` to require different days in the customer's time zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, schemars::JsonSchema)]
#[schemars(rename = "Gap")]
#[schemars(with = "String", extend("examples" = ["4h", "local day"]))]
pub(crate) struct MessageGap(CapWindow);

/// The error for a string that is not a valid gap.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid gap `{text}`: expected a positive duration such as `4h` or `1d`, or `local day`")]
pub struct ParseGapError {
    /// The invalid input.
    pub text: String,
}

impl MessageGap {
    /// Returns a conservative cut-off: a message sent at or before it cannot block another at `at`.
    pub fn lookback_start(&self, at: Timestamp) -> Timestamp {
        self.0.lookback_start(at)
    }

    /// Returns when the gap after a message sent at `counted_at` ends. The result is at or before `at` if it has
    /// already ended.
    pub fn ends_at(
        &self,
        counted_at: Timestamp,
        at: Timestamp,
        zone: &TimeZone,
        zone_changed_at: Option<Timestamp>,
    ) -> Timestamp {
        self.0.counts_until(counted_at, at, zone, zone_changed_at)
    }

    /// Describes a violation of the gap, to be followed by the other message's name: `less than 4 hours after`.
    pub fn describe(&self) -> String {
        match self.0 {
            CapWindow::Rolling(span) => format!("less than {} after", span.in_words()),
            CapWindow::Calendar(_) => "on the same day as".to_owned(),
        }
    }
}

impl FromStr for MessageGap {
    type Err = ParseGapError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.trim() == "local day" {
            return Ok(Self(CapWindow::Calendar(CalendarPeriod::Day)));
        }
        let span = text.parse::<CalendarSpan>().ok().filter(CalendarSpan::is_positive);
        span.map(|span| Self(CapWindow::Rolling(span))).ok_or_else(|| ParseGapError { text: text.to_owned() })
    }
}

impl fmt::Display for MessageGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            CapWindow::Rolling(span) => write!(f, "{span}"),
            CapWindow::Calendar(_) => f.write_str("local day"),
        }
    }
}

impl<'de> serde::Deserialize<'de> for MessageGap {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
