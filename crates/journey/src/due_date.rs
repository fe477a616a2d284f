//! An instant that follows from a date: one that a document names, or one that is known of a customer, such as the end of a trial or a
//! birthday.
//!
//! A date without a time begins with the day on the customer's clock.

use baton_model::span::CalendarSpan;
use baton_model::value::Value;
use baton_rules::{Moment, Reads};
use jiff::Timestamp;
use jiff::civil::{DateTime, Time};
use jiff::tz::TimeZone;

use crate::annual_day::AnnualDay;
use crate::binding::Binding;

/// An instant that follows from a date.
#[derive(Debug, Clone)]
pub struct DueDate {
    /// Gives the date: a text, or a number as [`Moment::of_value`] reads it.
    pub date: Binding,
    /// It comes again every year; which year the date names does not count.
    pub yearly: bool,
    /// Added to it; may be negative.
    pub offset: Option<CalendarSpan>,
    /// The time of that day; without one it is that of the date.
    pub time: Option<Time>,
}

/// Where a date that comes every year is looked for, from the year on in which it would have to be: one of these is before, and one after.
const YEARS: std::ops::RangeInclusive<i16> = -1..=2;

impl DueDate {
    /// What the date is computed from; `None` if the document names it.
    pub fn reads(&self) -> Option<&Reads> {
        self.date.reads()
    }

    /// The instant that follows from `date`, for a customer in that zone; of one that comes every year the first not before `from`. `None`
    /// if it is no date.
    pub fn instant(&self, date: &Value, from: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        if !self.yearly {
            return Some(self.placed(Moment::of_value(date)?, zone));
        }
        self.every_year(date, from, zone)?.find(|instant| *instant >= from)
    }

    /// The first such instant after `after` whose date and time on the customer's clock come after those that were `served` last, perhaps in
    /// another zone.
    pub fn next_unserved(
        &self,
        date: &Value,
        served: DateTime,
        after: Timestamp,
        zone: &TimeZone,
    ) -> Option<Timestamp> {
        let is_next = |instant: &Timestamp| *instant > after && zone.to_datetime(*instant) > served;
        if !self.yearly {
            return self.instant(date, after, zone).filter(is_next);
        }
        let from = Moment::Local(served).instant(zone).max(after);
        self.every_year(date, from, zone)?.find(is_next)
    }

    /// The instants around `from`, in their order.
    fn every_year(&self, date: &Value, from: Timestamp, zone: &TimeZone) -> Option<impl Iterator<Item = Timestamp>> {
        let day = AnnualDay::parse(date.as_str()?)?;
        let of_date = self.offset.map_or(from, |offset| offset.before(from, zone));
        let year = zone.to_datetime(of_date).year();
        let years = YEARS.filter_map(move |later| day.in_year(year.checked_add(later)?));
        Some(years.map(move |date| self.placed(Moment::Local(date.to_datetime(Time::midnight())), zone)))
    }

    /// The instant that follows from one date.
    fn placed(&self, date: Moment, zone: &TimeZone) -> Timestamp {
        let date = date.instant(zone);
        let moved = self.offset.map_or(date, |offset| offset.after(date, zone));
        let at = |time| Moment::Local(zone.to_datetime(moved).date().to_datetime(time)).instant(zone);
        self.time.map_or(moved, at)
    }
}

#[cfg(test)]
mod tests;
