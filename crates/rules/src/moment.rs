//! A point in time as documents, traits and events write it: an instant, or a date on the customer's own calendar.

use std::fmt;
use std::str::FromStr;

use baton_model::time::{self, to_millis};
use baton_model::value::Value;
use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;

/// A point in time. A date such as `2026-01-31`, or a date and time such as `2026-01-31T09:00`, is in the customer's
/// time zone. A timestamp such as `2026-01-31T09:00:00Z` is the same instant for all customers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, schemars::JsonSchema)]
#[schemars(rename = "DateOrTime", with = "String")]
pub enum DateOrInstant {
    /// The same for all customers.
    Instant(Timestamp),
    /// What the customer's clock shows.
    Local(DateTime),
}

/// A string is neither a date nor a timestamp.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid date `{text}`: expected a date such as `2026-01-31`, or a timestamp such as `2026-01-31T09:00:00Z`")]
pub struct ParseDateError {
    /// The text as it was given.
    pub text: String,
}

/// Unix times from this value on are in milliseconds, and smaller ones in seconds. As seconds it is the year 5138, and
/// as milliseconds 1973.
const MILLISECONDS_FROM: u64 = 100_000_000_000;
/// Smaller numbers are assumed to be ages or amounts, not Unix times. As seconds it is the year 1973.
const SECONDS_FROM: i64 = 100_000_000;

impl DateOrInstant {
    /// Parses a JSON value: a string, or an integer Unix time in seconds or milliseconds.
    pub fn from_value(value: &Value) -> Option<Self> {
        match value {
            Value::String(text) => text.parse().ok(),
            Value::Int(number) if *number >= SECONDS_FROM => from_unix_time(*number).map(Self::Instant),
            _ => None,
        }
    }

    /// The instant in that zone. A local time that does not exist takes the offset before the gap; an ambiguous one is
    /// the first.
    pub fn instant(&self, zone: &TimeZone) -> Timestamp {
        match self {
            Self::Instant(instant) => to_millis(*instant),
            Self::Local(local) => {
                let far = if local.year() < 0 { Timestamp::MIN } else { Timestamp::MAX };
                zone.to_timestamp(*local).map_or(far, to_millis)
            }
        }
    }

    /// Whether it depends on the zone.
    pub fn is_local(&self) -> bool {
        matches!(self, Self::Local(_))
    }
}

impl FromStr for DateOrInstant {
    type Err = ParseDateError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let written = text.trim();
        let instant = written.parse().map(Self::Instant).ok();
        let date =
            || written.parse::<Date>().map(|date| Self::Local(date.to_datetime(jiff::civil::Time::midnight()))).ok();
        let local = || written.parse().map(Self::Local).ok();
        let moment = instant.or_else(local).or_else(date).or_else(|| in_named_zone(written));
        moment.ok_or_else(|| ParseDateError { text: text.to_owned() })
    }
}

/// Converts a Unix time. Its magnitude decides whether it is in seconds or milliseconds.
pub(crate) fn from_unix_time(number: i64) -> Option<Timestamp> {
    let is_seconds = number.unsigned_abs() < MILLISECONDS_FROM;
    if is_seconds { Timestamp::from_second(number).ok() } else { Timestamp::from_millisecond(number).ok() }
}

/// Parses a date and time followed by a zone name, such as `2026-01-31 09:00 UTC`.
fn in_named_zone(text: &str) -> Option<DateOrInstant> {
    let (local, zone) = text.rsplit_once(' ')?;
    let local: DateTime = local.parse().ok()?;
    Some(DateOrInstant::Instant(time::zone(zone)?.to_timestamp(local).ok()?))
}

impl fmt::Display for DateOrInstant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Instant(instant) => write!(f, "{instant}"),
            Self::Local(local) => write!(f, "{local}"),
        }
    }
}

impl<'de> serde::Deserialize<'de> for DateOrInstant {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use baton_model::value::Value;

    use super::DateOrInstant;

    #[test]
    fn dates_are_local_and_timestamps_are_absolute() {
        let zone = baton_model::time::zone("America/New_York").unwrap();
        let check = |text: &str, expected: &str| {
            let moment: DateOrInstant = text.parse().unwrap();
            assert_eq!(moment.instant(&zone).to_string(), expected, "{text}");
        };
        check("2026-01-31", "2026-01-31T05:00:00Z");
        check("2026-01-31T09:00", "2026-01-31T14:00:00Z");
        check("2026-01-31T09:00:00Z", "2026-01-31T09:00:00Z");
        check("2026-01-31T09:00:00+02:00", "2026-01-31T07:00:00Z");
        check(" 2026-01-31 ", "2026-01-31T05:00:00Z");
        check("2026-01-31 09:00:00 UTC", "2026-01-31T09:00:00Z");
        check("2026-01-31 09:00 +0200", "2026-01-31T07:00:00Z");
        check("2026-01-31 09:00 Europe/Berlin", "2026-01-31T08:00:00Z");
        for text in ["31 January", "2026-02-30", "2026-01-31 Mars/Olympus", "31.01.2026", "01/31/2026", ""] {
            assert!(text.parse::<DateOrInstant>().is_err(), "{text}");
        }
    }

    #[test]
    fn numbers_count_seconds_or_milliseconds() {
        let noon = Some(DateOrInstant::Instant("2026-01-31T12:00:00Z".parse().unwrap()));
        for (value, expected) in
            [(Value::Int(1_769_860_800), noon), (Value::Int(1_769_860_800_000), noon), (Value::Int(41), None)]
        {
            assert_eq!(DateOrInstant::from_value(&value), expected, "{value}");
        }
    }
}
