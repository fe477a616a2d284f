//! The runtime values of expressions: JSON values, instants and durations.
//!
//! JSON represents instants as strings, so a string that is combined with an instant is parsed as one: as RFC 3339, or
//! as a date in the customer's time zone.

use std::borrow::Cow;

use baton_model::value::Value;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::kind::ValueKind;
use crate::moment::DateOrInstant;

/// A value during an evaluation. Customer data is borrowed.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Datum<'a> {
    /// A JSON value.
    Value(Cow<'a, Value>),
    /// A point in time.
    Instant(Timestamp),
    /// An exact length of time.
    Duration(SignedDuration),
}

/// Why an expression has no value.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum EvaluationError<'a> {
    /// The field of that path is missing.
    Missing(&'a str),
    /// A type mismatch, a number out of range, or a string that cannot be parsed.
    InvalidOperand(String),
    /// The budget is exhausted.
    Exhausted,
}

/// The result of evaluating one node.
pub(crate) type EvaluationResult<'a> = Result<Datum<'a>, EvaluationError<'a>>;

impl<'a> Datum<'a> {
    /// Wraps a value from the customer's data.
    pub(crate) fn borrowed(value: &'a Value) -> Self {
        Self::Value(Cow::Borrowed(value))
    }

    /// A value that was computed.
    pub(crate) fn owned(value: impl Into<Value>) -> Self {
        Self::Value(Cow::Owned(value.into()))
    }

    /// Converts to a JSON value: an instant as RFC 3339, and a duration as ISO 8601.
    pub(crate) fn into_value(self) -> Value {
        match self {
            Self::Value(value) => value.into_owned(),
            Self::Instant(instant) => Value::String(instant.to_string()),
            Self::Duration(duration) => Value::String(duration.to_string()),
        }
    }

    /// Returns the JSON value, or `None` for an instant or a duration.
    pub(crate) fn value(&self) -> Option<&Value> {
        match self {
            Self::Value(value) => Some(value),
            Self::Instant(_) | Self::Duration(_) => None,
        }
    }

    /// Returns the value of a field, or `None` if it is missing or this is not an object.
    pub(crate) fn field(self, name: &str) -> Option<Self> {
        match self {
            Self::Value(Cow::Borrowed(Value::Map(fields))) => fields.get(name).map(Self::borrowed),
            Self::Value(Cow::Owned(Value::Map(mut fields))) => fields.remove(name).map(Self::owned),
            _ => None,
        }
    }

    /// Returns the string, if this is one.
    pub(crate) fn text(&self) -> Option<&str> {
        self.value().and_then(Value::as_str)
    }

    /// Returns the instant, which may be parsed from a string.
    pub(crate) fn instant(&self) -> Option<Timestamp> {
        match self {
            Self::Instant(instant) => Some(*instant),
            Self::Value(value) => value.as_str().and_then(|text| text.parse().ok()),
            Self::Duration(_) => None,
        }
    }

    /// Returns the local date and time, if this is a date string without a UTC offset.
    pub(crate) fn local(&self) -> Option<DateTime> {
        match self.text()?.parse() {
            Ok(DateOrInstant::Local(local)) => Some(local),
            _ => None,
        }
    }

    /// Converts a date string into an instant, and resolves a local time in `zone`. Other values are returned
    /// unchanged.
    pub(crate) fn resolve_instant(self, zone: &TimeZone) -> Self {
        let instant = || self.instant().or_else(|| Some(DateOrInstant::Local(self.local()?).instant(zone)));
        match &self {
            Self::Value(value) if value.as_str().is_some() => instant().map_or(self, Self::Instant),
            _ => self,
        }
    }

    /// What kind of value it is.
    pub(crate) fn kind(&self) -> ValueKind {
        match self {
            Self::Instant(_) => ValueKind::Instant,
            Self::Duration(_) => ValueKind::Duration,
            Self::Value(value) => value.kind(),
        }
    }

    /// The steps it costs to read or compare it.
    pub(crate) fn steps(&self) -> u64 {
        self.value().map_or(1, |value| steps(value.weight()))
    }

    /// Returns the steps that copying into a list or object costs: at least one per value, because even a small value
    /// takes memory.
    pub(crate) fn copy_steps(&self) -> u64 {
        fn count(value: &Value) -> u64 {
            1 + match value {
                Value::List(items) => items.iter().map(count).sum(),
                Value::Map(fields) => fields.values().map(count).sum(),
                _ => 0,
            }
        }
        self.steps().max(self.value().map_or(1, count))
    }
}

/// The steps it costs to make or search that many bytes.
pub(crate) fn steps(bytes: usize) -> u64 {
    1 + bytes as u64 / 64
}

impl std::fmt::Display for EvaluationError<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Missing(path) => write!(f, "{path} is missing"),
            Self::InvalidOperand(message) => f.write_str(message),
            Self::Exhausted => f.write_str("the evaluation budget is exhausted"),
        }
    }
}
