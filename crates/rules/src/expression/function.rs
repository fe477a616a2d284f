//! CEL's standard functions. Each depends only on its arguments, and none reads a clock.

use baton_model::value::Value;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ZonedDateTime};

use super::datum::{Datum, EvaluationError, EvaluationResult};
use super::kind::ValueKind;
use crate::moment::from_unix_time;

/// A built-in function.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CelFunction {
    Size,
    Contains,
    StartsWith,
    EndsWith,
    Int,
    Double,
    Text,
    Bool,
    Timestamp,
    Duration,
    Get(TimeComponent),
}

/// A part of an instant or duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TimeComponent {
    FullYear,
    Month,
    Date,
    DayOfMonth,
    DayOfWeek,
    DayOfYear,
    Hours,
    Minutes,
    Seconds,
    Milliseconds,
}

/// How a function is called.
pub(super) struct FunctionSignature {
    pub(super) name: &'static str,
    pub(super) function: CelFunction,
    /// It may be written `f(x)`.
    pub(super) global: bool,
    /// It may be written `x.f()`.
    pub(super) method: bool,
    /// The allowed types of the first argument. If empty, any type is allowed.
    pub(super) first_argument: &'static [ValueKind],
    /// The minimum and maximum number of further arguments, which are all strings.
    pub(super) extra_arguments: (usize, usize),
    pub(super) result: ValueKind,
}

const TIMES: &[ValueKind] = &[ValueKind::Instant, ValueKind::Duration, ValueKind::Text];
const INSTANTS: &[ValueKind] = &[ValueKind::Instant, ValueKind::Text];

const fn method(name: &'static str, function: CelFunction) -> FunctionSignature {
    FunctionSignature {
        name,
        function,
        global: false,
        method: true,
        first_argument: &[ValueKind::Text],
        extra_arguments: (1, 1),
        result: ValueKind::Bool,
    }
}

const fn conversion(
    name: &'static str,
    function: CelFunction,
    first_argument: &'static [ValueKind],
    result: ValueKind,
) -> FunctionSignature {
    FunctionSignature { name, function, global: true, method: false, first_argument, extra_arguments: (0, 0), result }
}

const fn part(name: &'static str, part: TimeComponent, first_argument: &'static [ValueKind]) -> FunctionSignature {
    let function = CelFunction::Get(part);
    FunctionSignature {
        name,
        function,
        global: false,
        method: true,
        first_argument,
        extra_arguments: (0, 1),
        result: ValueKind::Number,
    }
}

/// Every function.
pub(super) const SIGNATURES: &[FunctionSignature] = &[
    FunctionSignature {
        name: "size",
        function: CelFunction::Size,
        global: true,
        method: true,
        first_argument: &[ValueKind::Text, ValueKind::List, ValueKind::Map],
        extra_arguments: (0, 0),
        result: ValueKind::Number,
    },
    method("contains", CelFunction::Contains),
    method("startsWith", CelFunction::StartsWith),
    method("endsWith", CelFunction::EndsWith),
    conversion("int", CelFunction::Int, &[ValueKind::Number, ValueKind::Text, ValueKind::Instant], ValueKind::Number),
    conversion("double", CelFunction::Double, &[ValueKind::Number, ValueKind::Text], ValueKind::Number),
    conversion("string", CelFunction::Text, &[], ValueKind::Text),
    conversion("bool", CelFunction::Bool, &[ValueKind::Bool, ValueKind::Text], ValueKind::Bool),
    conversion(
        "timestamp",
        CelFunction::Timestamp,
        &[ValueKind::Text, ValueKind::Number, ValueKind::Instant],
        ValueKind::Instant,
    ),
    conversion("duration", CelFunction::Duration, &[ValueKind::Text, ValueKind::Duration], ValueKind::Duration),
    part("getFullYear", TimeComponent::FullYear, INSTANTS),
    part("getMonth", TimeComponent::Month, INSTANTS),
    part("getDate", TimeComponent::Date, INSTANTS),
    part("getDayOfMonth", TimeComponent::DayOfMonth, INSTANTS),
    part("getDayOfWeek", TimeComponent::DayOfWeek, INSTANTS),
    part("getDayOfYear", TimeComponent::DayOfYear, INSTANTS),
    part("getHours", TimeComponent::Hours, TIMES),
    part("getMinutes", TimeComponent::Minutes, TIMES),
    part("getSeconds", TimeComponent::Seconds, TIMES),
    part("getMilliseconds", TimeComponent::Milliseconds, TIMES),
];

impl CelFunction {
    /// Returns the name by which expressions call the function.
    fn name(self) -> &'static str {
        SIGNATURES.iter().find(|signature| signature.function == self).map_or("", |signature| signature.name)
    }

    /// Calls the function for a customer in `zone`. The caller has already charged for the size of the arguments.
    pub(super) fn call<'a>(self, arguments: &[Datum<'a>], zone: &TimeZone) -> EvaluationResult<'a> {
        let invalid = || {
            EvaluationError::InvalidOperand(format!("`{}` cannot be applied to {}", self.name(), describe(arguments)))
        };
        match (self, arguments) {
            (Self::Size, [operand]) => size(operand).ok_or_else(invalid),
            (Self::Contains | Self::StartsWith | Self::EndsWith, [text, part]) => {
                let (text, part) = text.text().zip(part.text()).ok_or_else(invalid)?;
                Ok(Datum::owned(match self {
                    Self::Contains => text.contains(part),
                    Self::StartsWith => text.starts_with(part),
                    _ => text.ends_with(part),
                }))
            }
            (Self::Int, [operand]) => int(operand).map(Datum::owned).ok_or_else(invalid),
            (Self::Double, [operand]) => double(operand).map(Datum::owned).ok_or_else(invalid),
            (Self::Text, [operand]) => text(operand).map(|text| Datum::owned(Value::String(text))).ok_or_else(invalid),
            (Self::Bool, [operand]) => boolean(operand).map(Datum::owned).ok_or_else(invalid),
            (Self::Timestamp, [operand]) => {
                let instant = timestamp(operand).or_else(|| operand.clone().resolve_instant(zone).instant());
                instant.map(Datum::Instant).ok_or_else(invalid)
            }
            (Self::Duration, [Datum::Duration(operand)]) => Ok(Datum::Duration(*operand)),
            (Self::Duration, [operand]) => operand.text().and_then(duration).map(Datum::Duration).ok_or_else(invalid),
            (Self::Get(part), [Datum::Duration(operand)]) => {
                part.extract_from_duration(*operand).map(Datum::owned).ok_or_else(invalid)
            }
            (Self::Get(part), [operand, named @ ..]) => {
                let named =
                    named.first().map_or(Some(TimeZone::UTC), |name| name.text().and_then(baton_model::time::zone));
                let instant = operand.instant().zip(named).map(|(instant, zone)| instant.to_zoned_datetime(zone));
                // A date without an offset has the same components in every time zone.
                let date = || operand.local()?.to_zoned_datetime(TimeZone::UTC).ok();
                let zoned = instant.or_else(date).ok_or_else(invalid)?;
                Ok(Datum::owned(part.extract_from_zoned(&zoned)))
            }
            _ => Err(invalid()),
        }
    }

    /// Returns the type that the first argument must have, or be convertible to. Further arguments are strings.
    pub(super) fn expected_kind(self) -> ValueKind {
        match self {
            Self::Int | Self::Double => ValueKind::Number,
            Self::Bool => ValueKind::Bool,
            Self::Timestamp | Self::Get(_) => ValueKind::Instant,
            Self::Duration => ValueKind::Duration,
            Self::Size | Self::Contains | Self::StartsWith | Self::EndsWith | Self::Text => ValueKind::Text,
        }
    }
}

impl TimeComponent {
    /// Returns the component as CEL numbers it: months and days start at 0, except in `getDate`, and Sunday is 0.
    fn extract_from_zoned(self, zoned: &ZonedDateTime) -> i64 {
        match self {
            Self::FullYear => zoned.year().into(),
            Self::Month => i64::from(zoned.month()) - 1,
            Self::Date => zoned.day().into(),
            Self::DayOfMonth => i64::from(zoned.day()) - 1,
            Self::DayOfWeek => zoned.weekday().to_sunday_zero_offset().into(),
            Self::DayOfYear => i64::from(zoned.day_of_year()) - 1,
            Self::Hours => zoned.hour().into(),
            Self::Minutes => zoned.minute().into(),
            Self::Seconds => zoned.second().into(),
            Self::Milliseconds => zoned.millisecond().into(),
        }
    }

    /// Returns the whole duration in this unit. For milliseconds, returns only the sub-second part.
    fn extract_from_duration(self, duration: SignedDuration) -> Option<i64> {
        match self {
            Self::Hours => Some(duration.as_hours()),
            Self::Minutes => Some(duration.as_mins()),
            Self::Seconds => Some(duration.as_secs()),
            Self::Milliseconds => Some(duration.subsec_millis().into()),
            _ => None,
        }
    }
}

/// Evaluates `timestamp(..)` for arguments that need no time zone: RFC 3339, or a Unix time in seconds or milliseconds.
pub(super) fn timestamp(operand: &Datum<'_>) -> Option<Timestamp> {
    match operand.value() {
        Some(Value::Int(number)) => from_unix_time(*number),
        _ => operand.instant(),
    }
}

/// Parses the argument of `duration(..)`, such as `1h30m` or `PT90M`. Days are not allowed, because their length
/// varies.
pub(super) fn duration(text: &str) -> Option<SignedDuration> {
    text.parse().ok()
}

fn size<'a>(operand: &Datum<'a>) -> Option<Datum<'a>> {
    let size = match operand.value()? {
        Value::String(text) => text.chars().count(),
        Value::List(items) => items.len(),
        Value::Map(fields) => fields.len(),
        _ => return None,
    };
    i64::try_from(size).ok().map(Datum::owned)
}

#[expect(clippy::cast_possible_truncation, reason = "the fraction is to be cut, and the range is checked")]
fn int(operand: &Datum<'_>) -> Option<i64> {
    /// 2⁶³, the first number above every `i64`.
    const ABOVE: f64 = 9_223_372_036_854_775_808.0;
    match operand {
        Datum::Instant(instant) => Some(instant.as_second()),
        Datum::Duration(_) => None,
        Datum::Value(value) => match value.as_ref() {
            Value::Int(number) => Some(*number),
            Value::Double(number) => (*number > -ABOVE && *number < ABOVE).then_some(*number as i64),
            Value::String(text) => text.parse().ok(),
            _ => None,
        },
    }
}

fn double(operand: &Datum<'_>) -> Option<f64> {
    match operand.value()? {
        Value::String(text) => text.parse().ok(),
        value => value.as_number(),
    }
}

fn text(operand: &Datum<'_>) -> Option<String> {
    match operand {
        Datum::Instant(_) | Datum::Duration(_) => operand.clone().into_value().as_str().map(str::to_owned),
        Datum::Value(value) => match value.as_ref() {
            Value::String(text) => Some(text.clone()),
            Value::Int(number) => Some(number.to_string()),
            Value::Double(number) => Some(number.to_string()),
            Value::Bool(value) => Some(value.to_string()),
            Value::Null | Value::List(_) | Value::Map(_) => None,
        },
    }
}

fn boolean(operand: &Datum<'_>) -> Option<bool> {
    match operand.value()? {
        Value::Bool(value) => Some(*value),
        Value::String(text) => match text.as_str() {
            "true" | "True" | "TRUE" | "t" | "1" => Some(true),
            "false" | "False" | "FALSE" | "f" | "0" => Some(false),
            _ => None,
        },
        _ => None,
    }
}

/// The kinds of these values, for a message.
fn describe(arguments: &[Datum<'_>]) -> String {
    let kinds: Vec<_> = arguments.iter().map(|argument| argument.kind().name()).collect();
    kinds.join(" and ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_function_as_expressions_spell_it() {
        let result = CelFunction::StartsWith.call(&[Datum::owned(true), Datum::owned(true)], &TimeZone::UTC);
        let message = result.unwrap_err().to_string();
        assert!(message.starts_with("`startsWith` cannot be applied to "), "{message}");
    }
}
