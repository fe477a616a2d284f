//! Durations in documents, which distinguish exact hours from calendar days.
//!
//! `24h` and `PT24H` are exact. `1d` and `P1D` are a calendar day in the customer's time zone, which keeps the time of
//! day. Adding months clamps to the end of the month. When clocks change, a skipped local time uses the offset before
//! the gap, and a repeated one means its first occurrence.

use std::fmt;
use std::str::FromStr;

use jiff::fmt::friendly::{Designator, Direction, Spacing, SpanPrinter};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, SpanRelativeTo, Timestamp};

/// A length of time, such as `30m`, `48h`, `1d 12h`, `2w` or `1mo`, or in ISO 8601, such as `PT48H`. Days, weeks,
/// months and years follow the customer's calendar, so `1d` differs from `24h` when the clocks change. Offsets can be
/// negative: `-7d`.
#[derive(Debug, Clone, Copy, schemars::JsonSchema)]
#[schemars(rename = "Duration")]
#[schemars(with = "String", extend("pattern" = r"^\s*[-+]?[Pp]?[Tt]?[0-9]", "examples" = ["30m", "4h", "2d"]))]
pub struct CalendarSpan {
    units: jiff::Span,
    /// The hours and smaller units.
    clock: SignedDuration,
    nominal_seconds: f64,
}

/// A string is not a valid duration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid duration `{text}`: expected ISO 8601 such as `PT48H` or `P1D`, or the short form such as `48h` or `1d 12h`"
)]
pub struct ParseSpanError {
    /// The invalid input.
    pub text: String,
}

impl CalendarSpan {
    /// Returns `instant + self` on the wall clock of `zone`, saturating on overflow.
    pub fn after(&self, instant: Timestamp, zone: &TimeZone) -> Timestamp {
        add(&self.units, self.fixed_duration(zone), instant, zone)
    }

    /// Returns `instant - self` on the wall clock of `zone`, saturating on overflow.
    pub fn before(&self, instant: Timestamp, zone: &TimeZone) -> Timestamp {
        add(&self.units.negate(), self.fixed_duration(zone).map(|duration| -duration), instant, zone)
    }

    /// Returns whether the span is greater than zero, counting a day as 24 hours.
    pub fn is_positive(&self) -> bool {
        self.nominal_seconds > 0.0
    }

    /// Returns whether the span has no days or larger units, so that its duration is independent of date and time zone.
    pub fn is_exact(&self) -> bool {
        self.months() == 0 && self.days() == 0
    }

    /// Returns the years and months, in months. They are added to a timestamp first.
    pub fn months(&self) -> i32 {
        i32::from(self.units.get_years()) * 12 + self.units.get_months()
    }

    /// Returns the weeks and days, in days. They are added after the months.
    fn days(&self) -> i64 {
        i64::from(self.units.get_weeks()) * 7 + i64::from(self.units.get_days())
    }

    /// Returns the hours and smaller units, which are an exact duration. They are added last.
    pub fn clock(&self) -> SignedDuration {
        self.clock
    }

    /// Formats the span in words, such as `7 days` or `1 day 12 hours`.
    pub fn in_words(&self) -> String {
        const PRINTER: SpanPrinter =
            SpanPrinter::new().designator(Designator::Verbose).spacing(Spacing::BetweenUnitsAndDesignators);
        PRINTER.span_to_string(&self.units)
    }

    /// Returns the span in the short form of documents, such as `90d`, `1d 12h` or `-7d`.
    pub fn short_form(&self) -> String {
        SpanPrinter::new().direction(Direction::Sign).span_to_string(&self.units)
    }

    /// Returns the duration in seconds when measured from 2024-01-01 with 24-hour days. Use it for limits and
    /// comparisons when documents are published, never for deadlines.
    pub fn nominal_seconds(&self) -> f64 {
        self.nominal_seconds
    }

    /// Returns the duration in `zone`, if it does not depend on the date.
    fn fixed_duration(&self, zone: &TimeZone) -> Option<SignedDuration> {
        let same = self.is_exact() || (self.months() == 0 && *zone == TimeZone::UTC);
        same.then(|| SignedDuration::from_hours(24 * self.days()) + self.clock)
    }
}

impl From<jiff::Span> for CalendarSpan {
    fn from(units: jiff::Span) -> Self {
        let clock = SignedDuration::from_hours(units.get_hours().into())
            + SignedDuration::from_mins(units.get_minutes())
            + SignedDuration::from_secs(units.get_seconds())
            + SignedDuration::from_millis(units.get_milliseconds())
            + SignedDuration::from_micros(units.get_microseconds())
            + SignedDuration::from_nanos(units.get_nanoseconds());
        let nominal = units.to_duration(SpanRelativeTo::from(jiff::civil::date(2024, 1, 1)));
        Self { units, clock, nominal_seconds: nominal.map_or(f64::MAX, |duration| duration.as_secs_f64()) }
    }
}

/// Returns `instant + units` on the wall clock of `zone`. A known fixed `duration` avoids the calendar arithmetic.
fn add(units: &jiff::Span, duration: Option<SignedDuration>, instant: Timestamp, zone: &TimeZone) -> Timestamp {
    let limit = if units.is_negative() { Timestamp::MIN } else { Timestamp::MAX };
    let sum = match duration {
        Some(duration) => instant.checked_add(duration),
        None => instant.to_zoned_datetime(zone.clone()).checked_add(*units).map(|zoned| zoned.timestamp()),
    };
    sum.map_or(limit, crate::time::to_millis)
}

impl FromStr for CalendarSpan {
    type Err = ParseSpanError;

    /// Accepts units in any letter case, except `M` in the short form, which could mean months or minutes.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let written = text.trim();
        let units = written.parse::<jiff::Span>();
        let units =
            units.or_else(|error| if written.contains('M') { Err(error) } else { written.to_lowercase().parse() });
        units.map(Self::from).map_err(|_| ParseSpanError { text: text.to_owned() })
    }
}

impl fmt::Display for CalendarSpan {
    /// Prints ISO 8601, which parses back to the same span.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.units)
    }
}

impl PartialEq for CalendarSpan {
    /// Two spans are equal if they have the same units: `24h` is not `1d`.
    fn eq(&self, other: &Self) -> bool {
        self.units.fieldwise() == other.units.fieldwise()
    }
}

impl Eq for CalendarSpan {}

impl<'de> serde::Deserialize<'de> for CalendarSpan {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

impl serde::Serialize for CalendarSpan {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests;
