//! The window in which a frequency cap counts messages: a rolling duration, or the customer's current day, week or
//! month.

use std::fmt;
use std::str::FromStr;

use baton_model::span::CalendarSpan;
use baton_model::time::{month_name, saturating_add, to_millis};
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan};

/// The period of a frequency cap: `rolling` and a duration, such as `rolling 7d`, or `calendar day`, `calendar week` or
/// `calendar month` in the customer's time zone. Weeks start on Monday.
#[derive(Debug, Clone, Copy, PartialEq, Eq, schemars::JsonSchema)]
#[schemars(rename = "CapWindow")]
#[schemars(with = "String", extend("pattern" = r"^\s*(rolling \s*\S|calendar \s*(day|week|month)\s*$)"))]
#[schemars(extend("examples" = ["rolling 7d", "calendar day", "calendar week", "calendar month"]))]
pub(crate) enum CapWindow {
    /// `(at - span, at]`.
    Rolling(CalendarSpan),
    /// The local day, week or month that holds `at`.
    Calendar(CalendarPeriod),
}

/// The period of a calendar window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CalendarPeriod {
    Day,
    Week,
    Month,
}

/// The error for a string that is not a valid window.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid window `{text}`: expected `rolling` and a positive duration, such as `rolling 7d` or `rolling 24h`, or \
     `calendar day`, `calendar week` or `calendar month`"
)]
pub struct ParseWindowError {
    /// The invalid input.
    pub text: String,
}

/// A message sent before the customer changed time zone counts for at least this long, so that travelling does not
/// reset a calendar cap.
const ZONE_CHANGE_CARRY_OVER: SignedDuration = SignedDuration::from_hours(24);

const DAY: SignedDuration = SignedDuration::from_hours(24);

/// An upper bound on how far a window can exceed its nominal duration, because months differ in length and a time zone
/// can move across the date line.
const LOOKBACK_MARGIN: SignedDuration = SignedDuration::from_hours(6 * 24);

impl CapWindow {
    /// Returns a conservative cut-off: messages sent at or before it are outside the window at `at`, and need not be
    /// read.
    pub fn lookback_start(&self, at: Timestamp) -> Timestamp {
        let duration = match self {
            Self::Rolling(span) => {
                SignedDuration::try_from_secs_f64(span.nominal_seconds()).unwrap_or(SignedDuration::MAX)
            }
            Self::Calendar(CalendarPeriod::Day) => DAY,
            Self::Calendar(CalendarPeriod::Week) => DAY * 7,
            Self::Calendar(CalendarPeriod::Month) => DAY * 31,
        };
        saturating_add(at, -duration.saturating_add(LOOKBACK_MARGIN))
    }

    /// Returns when a message sent at `counted_at` leaves the window. The result is at or before `at` if it has already
    /// left. `zone_changed_at` is when the customer's time zone last changed.
    pub fn counts_until(
        &self,
        counted_at: Timestamp,
        at: Timestamp,
        zone: &TimeZone,
        zone_changed_at: Option<Timestamp>,
    ) -> Timestamp {
        match self {
            Self::Rolling(span) => span.after(counted_at, zone),
            Self::Calendar(unit) => {
                let local = unit.end(counted_at, at, zone);
                let zone_changed_since = zone_changed_at.is_some_and(|changed| counted_at < changed && changed <= at);
                let day_later = saturating_add(counted_at, ZONE_CHANGE_CARRY_OVER);
                if zone_changed_since { local.max(day_later) } else { local }
            }
        }
    }

    /// Describes the window that contains `at`: `in 7 days`, `on 3 March`, `in March`.
    pub fn describe(&self, at: Timestamp, zone: &TimeZone) -> String {
        let unit = match self {
            Self::Rolling(span) => return ["in ", &span.in_words()].concat(),
            Self::Calendar(unit) => unit,
        };
        let first = unit.first_day(zone.to_datetime(at).date());
        let day = first.day();
        let month = month_name(first);
        match unit {
            CalendarPeriod::Day => format!("on {day} {month}"),
            CalendarPeriod::Week => format!("in the week of {day} {month}"),
            CalendarPeriod::Month => format!("in {month}"),
        }
    }
}

impl CalendarPeriod {
    /// Returns the end of the period that contains `at`, or `counted_at` itself if that is before the period.
    fn end(self, counted_at: Timestamp, at: Timestamp, zone: &TimeZone) -> Timestamp {
        let today = zone.to_datetime(at).date();
        let first = self.first_day(today);
        if zone.to_datetime(counted_at).date() < first {
            return counted_at;
        }
        let next = match self {
            Self::Day => first.checked_add(1.day()),
            Self::Week => first.checked_add(1.week()),
            Self::Month => first.checked_add(1.month()),
        };
        let midnight = next.ok().and_then(|date| date.to_zoned_datetime(zone.clone()).ok());
        midnight.map_or(Timestamp::MAX, |zoned| to_millis(zoned.timestamp()))
    }

    /// Returns the first day of the period that contains `date`.
    fn first_day(self, date: Date) -> Date {
        match self {
            Self::Day => date,
            Self::Week => {
                let since_monday = i64::from(date.weekday().to_monday_zero_offset());
                date.checked_sub(since_monday.days()).unwrap_or(Date::MIN)
            }
            Self::Month => date.first_of_month(),
        }
    }
}

impl FromStr for CapWindow {
    type Err = ParseWindowError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let invalid = || ParseWindowError { text: text.to_owned() };
        let (word, rest) = text.trim().split_once(' ').ok_or_else(invalid)?;
        match (word, rest.trim()) {
            ("calendar", "day") => Ok(Self::Calendar(CalendarPeriod::Day)),
            ("calendar", "week") => Ok(Self::Calendar(CalendarPeriod::Week)),
            ("calendar", "month") => Ok(Self::Calendar(CalendarPeriod::Month)),
            ("rolling", span) => {
                let span = span.parse::<CalendarSpan>().ok().filter(CalendarSpan::is_positive).ok_or_else(invalid)?;
                Ok(Self::Rolling(span))
            }
            _ => Err(invalid()),
        }
    }
}

impl fmt::Display for CapWindow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rolling(span) => write!(f, "rolling {span}"),
            Self::Calendar(CalendarPeriod::Day) => f.write_str("calendar day"),
            Self::Calendar(CalendarPeriod::Week) => f.write_str("calendar week"),
            Self::Calendar(CalendarPeriod::Month) => f.write_str("calendar month"),
        }
    }
}

impl<'de> serde::Deserialize<'de> for CapWindow {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests;
