//! Windows of calendar days, weeks, months and years.
//!
//! Such a window starts at `at - span` in the customer's local time. The start advances in step with `at`, except for
//! *jumps*: at the end of short months, and when the UTC offset changes at either end of the window. Between two jumps
//! the window behaves like an exact duration, so a change is found by going from jump to jump. The time zone and the
//! calendar predict the next possible jump, so most windows take one step. A search is needed only just after a clock
//! change.

use baton_model::span::CalendarSpan;
use baton_model::time::saturating_add;
use jiff::civil::{Date, Time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::MILLISECOND;
use crate::outcome::earlier;

/// How much a calendar span may differ from its nominal length: at most four days where months are counted, and a zone
/// that moves across the date line at either end.
const IRREGULARITY: SignedDuration = SignedDuration::from_hours(6 * 24);

/// How far a jump is searched for: less than the distance of two jumps that undo each other.
const SEARCH_MAX: SignedDuration = SignedDuration::from_hours(12);

/// The largest clock change, which is a move across the date line.
const CLOCK_CHANGE_MAX: SignedDuration = SignedDuration::from_hours(26);

/// Returns a lower bound for the start of the window at `at` or later.
pub(super) fn earliest_start(span: &CalendarSpan, at: Timestamp) -> Timestamp {
    saturating_add(saturating_add(at, -nominal(span)), -IRREGULARITY)
}

/// Returns a lower bound for the first instant after `at` at which the window loses its `oldest` event, or regains
/// `newest_gone`, the newest event that has left it.
pub(super) fn next_change(
    span: &CalendarSpan,
    at: Timestamp,
    zone: &TimeZone,
    newest_gone: Option<Timestamp>,
    oldest: Option<Timestamp>,
) -> Option<Timestamp> {
    let may_return = newest_gone.is_some_and(|gone| gone > earliest_start(span, at));
    if !may_return && oldest.is_none() {
        return None;
    }
    let begin = span.before(at, zone);
    let end = next_possible_jump(span, at, begin, zone);
    let leaves = oldest.map(|oldest| saturating_add(at, oldest.duration_since(begin)));
    if leaves.is_some_and(|leaves| end.is_none_or(|end| leaves <= end)) {
        return leaves;
    }
    // The oldest event is still inside at the next jump. Skip the jumps before the earliest time at which it can leave.
    let surely_inside = nominal(span).saturating_sub(IRREGULARITY);
    let until = oldest.map(|oldest| saturating_add(oldest, surely_inside)).filter(|until| *until > at);
    if may_return { end } else { end.max(until) }
}

/// Returns when the window's start, now `begin`, may next stop advancing in step with `at`. `None` means never.
fn next_possible_jump(span: &CalendarSpan, at: Timestamp, begin: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    let on_calendar = saturating_add(begin, span.clock());
    if follows_clock_change(zone, on_calendar) {
        return Some(search_jump(span, at, begin, zone));
    }
    let set_at = |after| zone.following(after).next().map(|transition| transition.timestamp());
    let begin_set = set_at(on_calendar).map(|transition| saturating_add(at, transition.duration_since(on_calendar)));
    let end = earlier(set_at(at), begin_set);
    if span.months() == 0 { end } else { earlier(end, Some(month_end(span, at, zone))) }
}

/// Whether `instant` follows a clock change so closely that its local time may be a skipped or repeated one.
fn follows_clock_change(zone: &TimeZone, instant: Timestamp) -> bool {
    let Some(transition) = zone.preceding(saturating_add(instant, MILLISECOND)).next() else {
        return false;
    };
    let since = instant.duration_since(transition.timestamp());
    let before = saturating_add(transition.timestamp(), -MILLISECOND);
    since <= CLOCK_CHANGE_MAX && since <= transition.offset().duration_since(zone.to_offset(before)).abs()
}

/// Returns the next midnight, assuming no clock change, at which `at - months` may not advance by one day when `at`
/// does. If the current month is longer than the one in which the window starts, that is every midnight after the
/// shorter month's last day number. Otherwise it is the end of the month.
fn month_end(span: &CalendarSpan, at: Timestamp, zone: &TimeZone) -> Timestamp {
    let offset = zone.to_offset(at);
    let today = offset.to_datetime(at).date();
    let month = i32::from(today.year()) * 12 + i32::from(today.month()) - 1 - span.months();
    let year = i16::try_from(month.div_euclid(12)).ok();
    let begin = year.and_then(|year| Date::new(year, i8::try_from(month.rem_euclid(12)).ok()? + 1, 1).ok());
    let last = begin.map_or(1, Date::days_in_month).min(today.days_in_month()).max(today.day());
    let midnight = today.with().day(last).build().and_then(Date::tomorrow).map(|day| day.to_datetime(Time::midnight()));
    midnight.and_then(|midnight| offset.to_timestamp(midnight)).unwrap_or(Timestamp::MAX)
}

/// Searches for the next jump of the window's start. Returns [`SEARCH_MAX`] after `at` if there is none before then.
fn search_jump(span: &CalendarSpan, at: Timestamp, begin: Timestamp, zone: &TimeZone) -> Timestamp {
    let runs_along = |later: Timestamp| span.before(later, zone).duration_since(begin) == later.duration_since(at);
    let end = saturating_add(at, SEARCH_MAX);
    if runs_along(end) {
        return end;
    }
    let mut along = at;
    let mut jumped = end;
    while jumped.duration_since(along) > MILLISECOND {
        let half = jumped.duration_since(along).as_millis() / 2;
        let middle = saturating_add(along, SignedDuration::from_millis(i64::try_from(half).unwrap_or(1)));
        if runs_along(middle) { along = middle } else { jumped = middle }
    }
    jumped
}

/// Returns the nominal duration: a day is 24 hours, and months are counted from 2024-01-01.
#[expect(clippy::cast_possible_truncation, reason = "the cast and the following arithmetic saturate")]
fn nominal(span: &CalendarSpan) -> SignedDuration {
    SignedDuration::from_secs(span.nominal_seconds() as i64)
}
