//! Which events count at an instant, by when they happened, and when that changes.
//!
//! `within` is the half-open `(at - span, at]`. On a calendar its length is not constant, and its beginning does not
//! even always move forward: on the wall clock 30 March minus a month and 29 March minus a month are the same day, and
//! when clocks are set back the beginning of `1d` jumps back with them. So an event may leave a window and come back.
//! [`EventWindow::next_flip`] therefore walks from change to change instead of adding the span to the oldest event.

mod calendar;

use std::ops::Range;

use baton_model::span::CalendarSpan;
use baton_model::time::saturating_add;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use crate::error::RuleErrors;
use crate::moment::DateOrInstant;
use crate::outcome::earlier;

/// The resolution of instants.
const MILLISECOND: SignedDuration = SignedDuration::from_millis(1);

/// A window over the history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum EventWindow {
    /// Everything up to now.
    Ever,
    /// `(at - span, at]`.
    Within(CalendarSpan),
    /// `[moment, at]`.
    Since(DateOrInstant),
    /// `[first, second)`, up to now.
    Between(DateOrInstant, DateOrInstant),
}

impl EventWindow {
    /// The maximum number of window changes to search for one that changes the rule's value. After that, the last one
    /// is returned, which may be too early.
    const CHANGES_MAX: usize = 64;
    /// The maximum number of events that this search processes again.
    const EVENTS_MAX: usize = 2_000;

    /// The budget cost of finding one change. A calendar span needs a search in local time.
    pub(crate) const CHANGE_STEPS: u64 = 16;

    /// Compiles a window from these fields, at most one of which may be set.
    pub(crate) fn compile(
        within: Option<&CalendarSpan>,
        since: Option<&DateOrInstant>,
        between: Option<&[DateOrInstant; 2]>,
        errors: &mut RuleErrors,
    ) -> Option<Self> {
        let window = match (within, since, between) {
            (None, None, None) => Self::Ever,
            (Some(within), None, None) if within.is_positive() => Self::Within(*within),
            (Some(within), None, None) => {
                errors.add(format!("invalid `within: {}`: expected a positive duration", within.short_form()));
                return None;
            }
            (None, Some(since), None) => Self::Since(*since),
            (None, None, Some([first, second])) => Self::Between(*first, *second),
            _ => {
                errors.add("only one of `within`, `since` and `between` can be set");
                return None;
            }
        };
        if let Self::Between(first, second) = &window
            && first.instant(&TimeZone::UTC) >= second.instant(&TimeZone::UTC)
        {
            errors.add(format!("invalid `between`: the start {first} must be before the end {second}"));
            return None;
        }
        Some(window)
    }

    /// Whether the window depends on the customer's zone.
    pub(crate) fn reads_zone(&self) -> bool {
        match self {
            Self::Ever => false,
            Self::Within(span) => !span.is_exact(),
            Self::Since(since) => since.is_local(),
            Self::Between(first, second) => first.is_local() || second.is_local(),
        }
    }

    /// Returns the range `(after, until]` of all event times that can be in the window at `at` or later.
    pub(crate) fn future_bounds(&self, at: Timestamp, zone: &TimeZone) -> (Option<Timestamp>, Timestamp) {
        match self {
            Self::Within(span) if !span.is_exact() => (Some(calendar::earliest_start(span, at)), Timestamp::MAX),
            Self::Between(..) => self.bounds(Timestamp::MAX, zone),
            _ => (self.bounds(at, zone).0, Timestamp::MAX),
        }
    }

    /// The window at `at` as `(after, until]`.
    pub(crate) fn bounds(&self, at: Timestamp, zone: &TimeZone) -> (Option<Timestamp>, Timestamp) {
        let before = |moment: &DateOrInstant| saturating_add(moment.instant(zone), -MILLISECOND);
        match self {
            Self::Ever => (None, at),
            Self::Within(span) => (Some(span.before(at, zone)), at),
            Self::Since(since) => (Some(before(since)), at),
            Self::Between(first, second) => (Some(before(first)), at.min(before(second))),
        }
    }

    /// Which of `times`, oldest first, are in the window at `at`.
    pub(crate) fn members(&self, times: &[Timestamp], at: Timestamp, zone: &TimeZone) -> Range<usize> {
        let (after, until) = self.bounds(at, zone);
        let from = after.map_or(0, |after| times.partition_point(|time| *time <= after));
        let to = times.partition_point(|time| *time <= until);
        from..to.max(from)
    }

    /// Returns a lower bound for the first instant after `at` at which `flipped` is true for the events in the window,
    /// which are `members` at `at`. `times` is oldest first. The cost of `flipped` is assumed to be proportional to the
    /// number of members.
    pub(crate) fn next_flip(
        &self,
        times: &[Timestamp],
        at: Timestamp,
        zone: &TimeZone,
        mut members: Range<usize>,
        mut flipped: impl FnMut(Range<usize>) -> bool,
    ) -> Option<Timestamp> {
        let mut events = 0;
        let mut instant = at;
        for _ in 0..Self::CHANGES_MAX {
            instant = self.next_change(times, instant, zone, &members)?;
            let before = std::mem::replace(&mut members, self.members(times, instant, zone));
            if members == before {
                continue;
            }
            events += members.len();
            if events > Self::EVENTS_MAX || flipped(members.clone()) {
                break;
            }
        }
        Some(instant)
    }

    /// Returns a lower bound for the first instant after `at` at which an event enters or leaves the window.
    fn next_change(
        &self,
        times: &[Timestamp],
        at: Timestamp,
        zone: &TimeZone,
        members: &Range<usize>,
    ) -> Option<Timestamp> {
        let enters = times.get(times.partition_point(|time| *time <= at)).copied();
        match self {
            Self::Ever => enters,
            Self::Since(since) => enters.map(|enters| enters.max(since.instant(zone))),
            Self::Between(_, second) => enters.filter(|enters| *enters < second.instant(zone)),
            Self::Within(span) => {
                let oldest = times[members.clone()].first().copied();
                let leaves = if span.is_exact() {
                    oldest.map(|oldest| span.after(oldest, zone).max(saturating_add(at, MILLISECOND)))
                } else {
                    let newest_gone = members.start.checked_sub(1).map(|newest| times[newest]);
                    calendar::next_change(span, at, zone, newest_gone, oldest)
                };
                earlier(enters, leaves)
            }
        }
    }
}

impl std::fmt::Display for EventWindow {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Ever => Ok(()),
            Self::Within(span) => write!(f, " within {span}"),
            Self::Since(since) => write!(f, " since {since}"),
            Self::Between(first, second) => write!(f, " between {first} and {second}"),
        }
    }
}

#[cfg(test)]
mod tests;
