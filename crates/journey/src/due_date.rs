//! Computes an instant from a fixed date or a date in the customer's data, such as the end of a trial or a birthday.
//!
//! A date without a time means the start of that day in the customer's time zone.

use baton_model::span::CalendarSpan;
use baton_model::value::Value;
use baton_rules::{DateOrInstant, RuleReads};
use jiff::Timestamp;
use jiff::civil::{DateTime, Time};
use jiff::tz::TimeZone;

use crate::annual_day::AnnualDay;
use crate::binding::ValueBinding;

/// Describes how to compute an instant from a date.
#[derive(Debug, Clone)]
pub struct DueDate {
    /// The date: a string, or a number as [`DateOrInstant::from_value`] reads it.
    pub date: ValueBinding,
    /// Whether the date repeats every year. Its own year is then ignored.
    pub yearly: bool,
    /// A duration that is added to the date. It may be negative.
    pub offset: Option<CalendarSpan>,
    /// The time of day. Defaults to the date's own time.
    pub time: Option<Time>,
}

/// The years to search for a yearly date, relative to the expected year. They include at least one earlier and one
/// later occurrence.
const YEAR_OFFSETS: std::ops::RangeInclusive<i16> = -1..=2;

impl DueDate {
    /// Returns the facts that the date is computed from, or `None` for a fixed date.
    pub fn reads(&self) -> Option<&RuleReads> {
        self.date.reads()
    }

    /// Returns the instant for `date` in `zone`, or `None` if the value is not a date. For a yearly date, returns the
    /// first occurrence at or after `from`.
    pub fn instant(&self, date: &Value, from: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        if !self.yearly {
            return Some(self.resolve(DateOrInstant::from_value(date)?, zone));
        }
        self.yearly_instants(date, from, zone)?.find(|instant| *instant >= from)
    }

    /// Returns the first instant after `after` whose local date and time are later than `last_fired`. Local times are
    /// compared because the customer's time zone may have changed since then.
    pub fn next_unfired(
        &self,
        date: &Value,
        last_fired: DateTime,
        after: Timestamp,
        zone: &TimeZone,
    ) -> Option<Timestamp> {
        let is_next = |instant: &Timestamp| *instant > after && zone.to_datetime(*instant) > last_fired;
        if !self.yearly {
            return self.instant(date, after, zone).filter(is_next);
        }
        let from = DateOrInstant::Local(last_fired).instant(zone).max(after);
        self.yearly_instants(date, from, zone)?.find(is_next)
    }

    /// Returns the occurrences of a yearly date around `from`, in ascending order.
    fn yearly_instants(
        &self,
        date: &Value,
        from: Timestamp,
        zone: &TimeZone,
    ) -> Option<impl Iterator<Item = Timestamp>> {
        let day = AnnualDay::parse(date.as_str()?)?;
        let of_date = self.offset.map_or(from, |offset| offset.before(from, zone));
        let year = zone.to_datetime(of_date).year();
        let years = YEAR_OFFSETS.filter_map(move |later| day.in_year(year.checked_add(later)?));
        Some(years.map(move |date| self.resolve(DateOrInstant::Local(date.to_datetime(Time::midnight())), zone)))
    }

    /// Applies the offset and the time of day to one date.
    fn resolve(&self, date: DateOrInstant, zone: &TimeZone) -> Timestamp {
        let date = date.instant(zone);
        let moved = self.offset.map_or(date, |offset| offset.after(date, zone));
        let at = |time| DateOrInstant::Local(zone.to_datetime(moved).date().to_datetime(time)).instant(zone);
        self.time.map_or(moved, at)
    }
}

#[cfg(test)]
mod tests;
