//! Computes when a `time_window` step is open in a time zone.

use baton_journey::step::time_window::TimeWindowStep;
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;

use super::{dates_from_previous_day, local_date, to_instant};

/// Not counting its closed dates, a window opens at least once in this many dates.
const DATES_MAX: usize = 10;

/// When a window lets an enrolment pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WindowOpening {
    /// The window is open.
    Now,
    /// The window next opens at this instant.
    At(Timestamp),
}

/// Whether `window` is open at `at` on the wall clock of `zone`, else when it opens next.
pub(crate) fn opening(window: &TimeWindowStep, at: Timestamp, zone: &TimeZone) -> WindowOpening {
    let dates = dates_from_previous_day(local_date(at, zone)).take(DATES_MAX + window.closed.len());
    for date in dates.filter(|date| opens_on(window, *date)) {
        let Some((from, to)) = bounds(window, date, zone) else {
            break;
        };
        if at < from {
            return WindowOpening::At(from);
        }
        if at < to {
            return WindowOpening::Now;
        }
    }
    WindowOpening::At(Timestamp::MAX)
}

/// Whether a window begins on that local date.
fn opens_on(window: &TimeWindowStep, date: Date) -> bool {
    window.days.contains(date.weekday()) && window.closed.binary_search(&date).is_err()
}

/// The window that begins on `date`, as `[from, to)`.
fn bounds(window: &TimeWindowStep, date: Date, zone: &TimeZone) -> Option<(Timestamp, Timestamp)> {
    let last_date = if window.from < window.to { date } else { date.tomorrow().ok()? };
    Some((to_instant(date, window.from, zone)?, to_instant(last_date, window.to, zone)?))
}
