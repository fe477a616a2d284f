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
pub enum Moment {
    /// The same for everybody.
    Instant(Timestamp),
    /// What the customer's clock shows.
    Local(DateTime),
}

/// A text that is no moment.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid date `{text}`: expected a date such as `2026-01-31`, or a timestamp such as `2026-01-31T09:00:00Z`")]
pub struct ParseMomentError {
    /// The text as it was given.
    pub text: String,
}

/// Numbers from here on count milliseconds since 1970, smaller ones seconds. As seconds it is the year 5138, as milliseconds 1973.
const MILLISECONDS_FROM: u64 = 100_000_000_000;
/// Smaller numbers of values are no instants, but ages and amounts. As seconds it is 1973.
const SECONDS_FROM: i64 = 100_000_000;

impl Moment {
    /// The moment that a value of JSON says: a text, or a whole number of seconds or milliseconds since 1970.
    pub fn of_value(value: &Value) -> Option<Self> {
        match value {
            Value::String(text) => text.parse().ok(),
            Value::Int(number) if *number >= SECONDS_FROM => since_1970(*number).map(Self::Instant),
            _ => None,
        }
    }

    /// The instant in that zone. A local time that does not exist takes the offset before the gap; an ambiguous one is the
    /// first.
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

impl FromStr for Moment {
    type Err = ParseMomentError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let written = text.trim();
        let instant = written.parse().map(Self::Instant).ok();
        let date =
            || written.parse::<Date>().map(|date| Self::Local(date.to_datetime(jiff::civil::Time::midnight()))).ok();
        let local = || written.parse().map(Self::Local).ok();
        let moment = instant.or_else(local).or_else(date).or_else(|| in_named_zone(written));
        moment.ok_or_else(|| ParseMomentError { text: text.to_owned() })
    }
}

/// The instant so many seconds or milliseconds after 1970 began.
pub(crate) fn since_1970(number: i64) -> Option<Timestamp> {
    let is_seconds = number.unsigned_abs() < MILLISECONDS_FROM;
    if is_seconds { Timestamp::from_second(number).ok() } else { Timestamp::from_millisecond(number).ok() }
}

/// What `2026-01-31 09:00 UTC` and its likes say.
fn in_named_zone(text: &str) -> Option<Moment> {
    let (local, zone) = text.rsplit_once(' ')?;
    let local: DateTime = local.parse().ok()?;
    Some(Moment::Instant(time::zone(zone)?.to_timestamp(local).ok()?))
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Instant(instant) => write!(f, "{instant}"),
            Self::Local(local) => write!(f, "{local}"),
        }
    }
}

impl<'de> serde::Deserialize<'de> for Moment {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use baton_model::value::Value;

    use super::Moment;

    #[test]
    fn a_date_is_the_customers_and_an_instant_is_everybodys() {
        let zone = baton_model::time::zone("America/New_York").unwrap();
        let check = |text: &str, expected: &str| {
            let moment: Moment = text.parse().unwrap();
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
            assert!(text.parse::<Moment>().is_err(), "{text}");
        }
    }

    #[test]
    fn numbers_count_seconds_or_milliseconds() {
        let noon = Some(Moment::Instant("2026-01-31T12:00:00Z".parse().unwrap()));
        for (value, expected) in
            [(Value::Int(1_769_860_800), noon), (Value::Int(1_769_860_800_000), noon), (Value::Int(41), None)]
        {
            assert_eq!(Moment::of_value(&value), expected, "{value}");
        }
    }
}
