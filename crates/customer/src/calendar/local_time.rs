//! Finds the next occurrence of a local time of day on given weekdays.

use baton_journey::weekdays::Weekdays;
use jiff::Timestamp;
use jiff::civil::Time;
use jiff::tz::TimeZone;

use super::{dates_from_previous_day, local_date, to_instant};

/// The most dates to search: a week, the previous day, and the dates that a zone may skip.
const DATES_MAX: usize = 10;

/// Returns the first instant at or after `base` that is `time` in `zone`, and whose local date falls on one of `days`.
/// Returns `Timestamp::MAX` if there is none.
pub(crate) fn next_local_time(base: Timestamp, time: Time, days: Weekdays, zone: &TimeZone) -> Timestamp {
    dates_from_previous_day(local_date(base, zone))
        .take(DATES_MAX)
        .filter_map(|date| to_instant(date, time, zone))
        .find(|candidate| *candidate >= base && days.contains(local_date(*candidate, zone).weekday()))
        .unwrap_or(Timestamp::MAX)
}
