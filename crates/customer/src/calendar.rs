//! Calendar arithmetic for waits: the next local time of day, the next opening of a time window, and pseudo-random
//! delays.

pub(crate) mod local_time;
pub(crate) mod random;
pub(crate) mod window;

use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::tz::TimeZone;

/// Converts a local date and time to an instant, or `None` if it is out of range. A time that a clock change skips uses
/// the offset before the change, and an ambiguous time is its first occurrence.
fn to_instant(date: Date, time: Time, zone: &TimeZone) -> Option<Timestamp> {
    zone.to_ambiguous_timestamp(date.to_datetime(time)).compatible().ok()
}

fn local_date(at: Timestamp, zone: &TimeZone) -> Date {
    zone.to_datetime(at).date()
}

/// Returns consecutive dates, starting on the day before `date`. A zone may skip a date, and a window may begin on the
/// previous day.
fn dates_from_previous_day(date: Date) -> impl Iterator<Item = Date> {
    let first = date.yesterday().unwrap_or(date);
    std::iter::successors(Some(first), |date| date.tomorrow().ok())
}

#[cfg(test)]
mod tests;
