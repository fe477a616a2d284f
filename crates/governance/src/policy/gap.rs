//! The distance that two messages keep: a length of time, or not on the same local day.

use std::fmt;
use std::str::FromStr;

use baton_model::span::CalendarSpan;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::window::{Unit, Window};

/// A positive duration such as `4h`, or `local day` to require different days in the customer's time zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, schemars::JsonSchema)]
#[schemars(with = "String", extend("examples" = ["4h", "local day"]))]
pub(crate) struct Gap(Window);

/// A text that is no gap.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid gap `{text}`: expected a positive duration such as `4h` or `1d`, or `local day`")]
pub struct ParseGapError {
    /// The text as it was given.
    pub text: String,
}

impl Gap {
    /// What was counted at this instant or before is surely far enough at `at`.
    pub fn reach(&self, at: Timestamp) -> Timestamp {
        self.0.reach(at)
    }

    /// The first instant from `at` on that is far enough from a message counted at `counted`; at or before `at` if it is
    /// already.
    pub fn ends(
        &self,
        counted: Timestamp,
        at: Timestamp,
        zone: &TimeZone,
        zone_changed_at: Option<Timestamp>,
    ) -> Timestamp {
        self.0.leaves(counted, at, zone, zone_changed_at)
    }

    /// What it means to be too near, to be read before the other message: `less than 4 hours after`.
    pub fn words(&self) -> String {
        match self.0 {
            Window::Rolling(span) => format!("less than {} after", span.in_words()),
            Window::Calendar(_) => "on the same day as".to_owned(),
        }
    }
}

impl FromStr for Gap {
    type Err = ParseGapError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.trim() == "local day" {
            return Ok(Self(Window::Calendar(Unit::Day)));
        }
        let span = text.parse::<CalendarSpan>().ok().filter(CalendarSpan::is_positive);
        span.map(|span| Self(Window::Rolling(span))).ok_or_else(|| ParseGapError { text: text.to_owned() })
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Window::Rolling(span) => write!(f, "{span}"),
            Window::Calendar(_) => f.write_str("local day"),
        }
    }
}

impl<'de> serde::Deserialize<'de> for Gap {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
