//! Entries by the calendar: a crontab, a recurrence rule or a date of the customer, each read off the customer's own clock.
//!
//! The former two are evaluated as if every day had 24 hours, and what they give is then looked up in the zone: a time that does not exist there
//! takes the offset before the gap, one that comes twice is the first.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use baton_model::text_id::SegmentId;
use baton_model::time::to_millis;
use baton_rules::{Reads, Rule};
use cronexpr::{Crontab, MakeTimestamp, parse_crontab};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use rrule::{Frequency, RRule, RRuleSet, Tz};

use crate::broadcast::Broadcast;
use crate::due_date::DueDate;

/// The least time between two entries: everybody wakes for each.
const APART_MIN: SignedDuration = SignedDuration::from_hours(1);

/// How many occurrences are looked at to see how far apart they are: a day of hours.
const LOOKED_AT: usize = 24;

/// How many occurrences may lie in an hour that comes twice, or in one that was skipped.
const TRIES_MAX: usize = 100;

/// When customers enter.
#[derive(Debug, Clone)]
pub struct Schedule {
    /// When.
    pub calendar: Calendar,
    /// Who enters; everybody without one.
    pub audience: Option<Rule>,
    /// Who needs a timer for it.
    pub candidates: Candidates,
}

/// The customers whom a schedule may admit, derived from its `audience`, the journey's `audience` and `entry.where`.
#[derive(Debug, Clone, Default)]
pub struct Candidates {
    /// The conjuncts of those rules that could define a segment, so that it is known when they change. A customer who fails one that
    /// only an input can change is no candidate.
    pub conditions: Vec<Rule>,
    /// What the conditions read.
    pub reads: Reads,
    /// Every candidate is in at least one of these segments; `None` if the rules do not require one.
    pub segments: Option<BTreeSet<SegmentId>>,
}

/// What lets customers in.
#[derive(Debug, Clone)]
pub enum Calendar {
    /// Dates and times that are the same for everybody.
    Common(Recurrence),
    /// A date that is known of the customer.
    Own(Box<DueDate>),
    /// One fixed time.
    Once(Box<Broadcast>),
}

/// Instants that come again and again, on a clock on the wall.
#[derive(Debug, Clone)]
pub enum Recurrence {
    /// A crontab.
    Cron(Box<Crontab>),
    /// A rule of RFC 5545.
    Rule(Arc<Dates>),
}

/// The dates of a rule. To go through them from the first one takes long, and everybody asks for the same one: what was found last is
/// kept.
#[derive(Debug)]
pub struct Dates {
    all: RRuleSet,
    found: Mutex<Found>,
}

/// The next date after any second from `since` on and before it.
#[derive(Debug, Clone, Copy)]
struct Found {
    since: i64,
    next: Option<i64>,
}

impl Dates {
    /// The next one after a second, on a clock without zones.
    fn after(&self, second: i64) -> Option<i64> {
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        if second < found.since || found.next.is_some_and(|next| next <= second) {
            let from = chrono::DateTime::from_timestamp(second + 1, 0)?.with_timezone(&Tz::UTC);
            let dates = self.all.clone().after(from).all(1).dates;
            *found = Found { since: second, next: dates.first().map(chrono::DateTime::timestamp) };
        }
        found.next
    }
}

impl Recurrence {
    /// Reads the five fields of a crontab. The error says what to write.
    pub(crate) fn cron(text: &str) -> Result<Self, String> {
        if text.split_whitespace().count() != 5 {
            let message = "a cron expression needs five fields (minute, hour, day, month, weekday), such as \
                           `0 9 * * mon`";
            return Err(message.to_owned());
        }
        let crontab = parse_crontab(&format!("{text} UTC")).map_err(|error| error.to_string())?;
        Self::Cron(Box::new(crontab)).checked(DateTime::constant(2024, 1, 1, 0, 0, 0, 0))
    }

    /// Reads a rule of RFC 5545 that counts from an instant.
    pub(crate) fn rule(text: &str, from: DateTime) -> Result<Self, String> {
        let start = from.strftime("%Y%m%dT%H%M%SZ");
        let rule: RRuleSet =
            format!("DTSTART:{start}\nRRULE:{text}").parse().map_err(|error: rrule::RRuleError| error.to_string())?;
        let is_short = |rule: &RRule| rule.get_freq() > Frequency::Daily;
        if rule.get_rrule().iter().any(is_short) {
            let message = "a frequency higher than daily is too slow to evaluate: use `FREQ=DAILY` or a lower \
                           frequency, or use `cron`";
            return Err(message.to_owned());
        }
        let found = Mutex::new(Found { since: i64::MAX, next: None });
        Self::Rule(Arc::new(Dates { all: rule.limit(), found }))
            .checked(from.saturating_sub(SignedDuration::from_secs(1)))
    }

    /// Refuses what comes too often, or never.
    fn checked(self, from: DateTime) -> Result<Self, String> {
        let mut last = self.after(from).ok_or("the schedule never fires: choose a date that occurs")?;
        for _ in 0..LOOKED_AT {
            let Some(next) = self.after(last) else { break };
            if next.duration_since(last) < APART_MIN {
                let message = "the schedule fires more than once an hour, and every run wakes all of its customers: \
                               specify a single minute of the hour";
                return Err(message.to_owned());
            }
            last = next;
        }
        Ok(self)
    }

    /// The next occurrence after an instant whose date and time come after those that were `served` last, perhaps in another zone.
    pub fn next_unserved(&self, served: DateTime, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let mut local = served;
        for _ in 0..TRIES_MAX {
            local = self.after(local)?;
            let instant = to_millis(zone.to_ambiguous_zoned(local).compatible().ok()?.timestamp());
            if instant > after {
                return Some(instant);
            }
        }
        None
    }

    /// The next occurrence on the clock on the wall.
    fn after(&self, local: DateTime) -> Option<DateTime> {
        let as_utc = local.to_zoned(TimeZone::UTC).ok()?.timestamp();
        match self {
            Self::Cron(crontab) => Some(crontab.find_next(MakeTimestamp(as_utc)).ok()?.datetime()),
            Self::Rule(dates) => {
                let next = dates.after(as_utc.as_second())?;
                Some(Timestamp::from_second(next).ok()?.to_zoned(TimeZone::UTC).datetime())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The next occurrence after an instant.
    fn next(recurrence: &Recurrence, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        recurrence.next_unserved(zone.to_datetime(after), after, zone)
    }

    #[track_caller]
    fn check(recurrence: &Recurrence, zone: &str, after: &str, expected: &[&str]) {
        let zone = baton_model::time::zone(zone).unwrap();
        let mut at: Timestamp = after.parse().unwrap();
        for expected in expected {
            at = next(recurrence, at, &zone).unwrap();
            assert_eq!(at, expected.parse().unwrap());
        }
    }

    #[test]
    fn a_crontab_is_read_off_the_customers_clock() {
        let mondays = Recurrence::cron("0 9 * * mon").unwrap();
        check(&mondays, "Europe/Prague", "2024-03-25T08:00:00Z", &["2024-04-01T07:00:00Z", "2024-04-08T07:00:00Z"]);
        check(&mondays, "Asia/Tokyo", "2024-03-24T23:59:59Z", &["2024-03-25T00:00:00Z"]);
    }

    #[test]
    fn a_time_that_does_not_exist_or_comes_twice_happens_once() {
        let nights = Recurrence::cron("30 2 * * *").unwrap();
        check(&nights, "Europe/Prague", "2024-03-30T12:00:00Z", &["2024-03-31T01:30:00Z", "2024-04-01T00:30:00Z"]);
        check(&nights, "Europe/Prague", "2024-10-26T12:00:00Z", &["2024-10-27T00:30:00Z", "2024-10-28T01:30:00Z"]);
    }

    #[test]
    fn a_rule_counts_from_its_first_day() {
        let from = "2024-01-01T09:00".parse().unwrap();
        let every_other = Recurrence::rule("FREQ=WEEKLY;INTERVAL=2;BYDAY=MO", from).unwrap();
        check(&every_other, "UTC", "2023-12-01T00:00:00Z", &["2024-01-01T09:00:00Z", "2024-01-15T09:00:00Z"]);
        let last_friday = Recurrence::rule("FREQ=MONTHLY;BYDAY=-1FR;COUNT=2", from).unwrap();
        check(
            &last_friday,
            "America/New_York",
            "2024-01-01T00:00:00Z",
            &["2024-01-26T14:00:00Z", "2024-02-23T14:00:00Z"],
        );
        assert_eq!(next(&last_friday, "2024-03-01T00:00:00Z".parse().unwrap(), &TimeZone::UTC), None, "it came twice");
    }

    #[test]
    fn what_is_wrong_or_too_frequent_is_refused() {
        let from = "2024-01-01T09:00".parse().unwrap();
        for (refused, part) in [
            (Recurrence::cron("0 9 * *"), "five fields"),
            (Recurrence::cron("*/5 * * * *"), "once an hour"),
            (Recurrence::cron("0 25 * * *"), ""),
            (Recurrence::rule("FREQ=SOMETIMES", from), ""),
            (Recurrence::rule("FREQ=SECONDLY;BYHOUR=9;BYMINUTE=0;BYSECOND=0", from), "FREQ=DAILY"),
        ] {
            let error = refused.unwrap_err();
            assert!(error.contains(part), "{error}");
        }
    }
}
