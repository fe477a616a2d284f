//! Scheduled entries into a journey: a cron expression, a recurrence rule or a date, each in the customer's time zone.
//!
//! Cron expressions and recurrence rules are evaluated as if every day had 24 hours, and the result is then resolved in
//! the zone. A skipped local time takes the offset before the gap, and a repeated one takes its first occurrence.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use baton_model::text_id::SegmentId;
use baton_model::time::to_millis;
use baton_rules::{Rule, RuleReads};
use cronexpr::{Crontab, MakeTimestamp, parse_crontab};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use rrule::{Frequency, RRule, RRuleSet, Tz};

use crate::broadcast::Broadcast;
use crate::due_date::DueDate;

/// The minimum time between two occurrences, because each wakes all of the schedule's customers.
const INTERVAL_MIN: SignedDuration = SignedDuration::from_hours(1);

/// How many occurrences are checked against the minimum interval. This covers one day of an hourly schedule.
const SAMPLED_OCCURRENCES: usize = 24;

/// The maximum number of occurrences to try, since those in a repeated or skipped hour may already have passed.
const TRIES_MAX: usize = 100;

/// When customers enter.
#[derive(Debug, Clone)]
pub struct EntrySchedule {
    /// The times of entry.
    pub kind: ScheduleKind,
    /// A rule that selects the customers who enter. With `None`, all do.
    pub audience: Option<Rule>,
    /// The customers who need a timer for this schedule.
    pub candidates: ScheduleCandidates,
}

impl EntrySchedule {
    /// Whether its audience reads anything but the membership of `segment`.
    pub fn reads_more_than(&self, segment: &SegmentId) -> bool {
        let membership = RuleReads { segments: BTreeSet::from([segment.clone()]), ..RuleReads::default() };
        self.audience.as_ref().is_some_and(|rule| *rule.reads() != membership)
    }
}

/// The customers whom a schedule may admit, derived from its `audience`, the journey's `audience` and `entry.where`.
#[derive(Debug, Clone, Default)]
pub struct ScheduleCandidates {
    /// The conjuncts of those rules that would be valid in a segment, so that the time of their next change is known. A
    /// customer is not a candidate if one is false and only an input can change it.
    pub conditions: Vec<Rule>,
    /// What the conditions read.
    pub reads: RuleReads,
    /// Every candidate is in at least one of these segments; `None` if the rules do not require one.
    pub segments: Option<BTreeSet<SegmentId>>,
}

/// How a schedule determines its times.
#[derive(Debug, Clone)]
pub enum ScheduleKind {
    /// Recurring local times that are the same for all customers.
    Recurring(Recurrence),
    /// A date in the customer's data, such as a birthday.
    CustomerDate(Box<DueDate>),
    /// One fixed time.
    Once(Box<Broadcast>),
}

/// A recurring local date and time.
#[derive(Debug, Clone)]
pub enum Recurrence {
    /// A crontab.
    Cron(Box<Crontab>),
    /// A rule of RFC 5545.
    Rule(Arc<RecurrenceDates>),
}

/// The occurrences of a recurrence rule. Iterating from the first one is slow, and all customers need the same next
/// one, so the last result is cached.
#[derive(Debug)]
pub struct RecurrenceDates {
    all: RRuleSet,
    cache: Mutex<CachedOccurrence>,
}

/// The result of the last lookup: `next` is the next occurrence for any second in `since..next`.
#[derive(Debug, Clone, Copy)]
struct CachedOccurrence {
    since: i64,
    next: Option<i64>,
}

impl RecurrenceDates {
    /// Returns the next occurrence after `second`. Both are local times, encoded as if they were Unix times.
    fn after(&self, second: i64) -> Option<i64> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        if second < cache.since || cache.next.is_some_and(|next| next <= second) {
            let from = chrono::DateTime::from_timestamp(second + 1, 0)?.with_timezone(&Tz::UTC);
            let dates = self.all.clone().after(from).all(1).dates;
            *cache = CachedOccurrence { since: second, next: dates.first().map(chrono::DateTime::timestamp) };
        }
        cache.next
    }
}

impl Recurrence {
    /// Parses a cron expression with five fields. The error is a message for the author.
    pub(crate) fn cron(text: &str) -> Result<Self, String> {
        if text.split_whitespace().count() != 5 {
            let message = "a cron expression needs five fields (minute, hour, day, month, weekday), such as \
                           `0 9 * * mon`";
            return Err(message.to_owned());
        }
        let crontab = parse_crontab(&format!("{text} UTC")).map_err(|error| error.to_string())?;
        Self::Cron(Box::new(crontab)).checked(DateTime::constant(2024, 1, 1, 0, 0, 0, 0))
    }

    /// Parses an RFC 5545 recurrence rule that starts at `from`.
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
        let cache = Mutex::new(CachedOccurrence { since: i64::MAX, next: None });
        Self::Rule(Arc::new(RecurrenceDates { all: rule.limit(), cache }))
            .checked(from.saturating_sub(SignedDuration::from_secs(1)))
    }

    /// Rejects a schedule that fires too often or never.
    fn checked(self, from: DateTime) -> Result<Self, String> {
        let mut last = self.after(from).ok_or("the schedule never fires: choose a date that occurs")?;
        for _ in 0..SAMPLED_OCCURRENCES {
            let Some(next) = self.after(last) else { break };
            if next.duration_since(last) < INTERVAL_MIN {
                let message = "the schedule fires more than once an hour, and every run wakes all of its customers: \
                               specify a single minute of the hour";
                return Err(message.to_owned());
            }
            last = next;
        }
        Ok(self)
    }

    /// Returns the first occurrence after `after` whose local date and time are later than `last_fired`. Local times
    /// are compared because the customer's time zone may have changed since then.
    pub fn next_unfired(&self, last_fired: DateTime, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let mut local = last_fired;
        for _ in 0..TRIES_MAX {
            local = self.after(local)?;
            let instant = to_millis(zone.to_ambiguous_zoned_datetime(local).compatible().ok()?.timestamp());
            if instant > after {
                return Some(instant);
            }
        }
        None
    }

    /// Returns the next occurrence in local time.
    fn after(&self, local: DateTime) -> Option<DateTime> {
        let as_utc = local.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp();
        match self {
            Self::Cron(crontab) => Some(crontab.find_next(MakeTimestamp(as_utc)).ok()?.datetime()),
            Self::Rule(dates) => {
                let next = dates.after(as_utc.as_second())?;
                Some(Timestamp::from_second(next).ok()?.to_zoned_datetime(TimeZone::UTC).datetime())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The next occurrence after an instant.
    fn next(recurrence: &Recurrence, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        recurrence.next_unfired(zone.to_datetime(after), after, zone)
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
    fn cron_uses_the_customers_time_zone() {
        let mondays = Recurrence::cron("0 9 * * mon").unwrap();
        check(&mondays, "Europe/Prague", "2024-03-25T08:00:00Z", &["2024-04-01T07:00:00Z", "2024-04-08T07:00:00Z"]);
        check(&mondays, "Asia/Tokyo", "2024-03-24T23:59:59Z", &["2024-03-25T00:00:00Z"]);
    }

    #[test]
    fn skipped_and_repeated_local_times_fire_once() {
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
    fn invalid_or_too_frequent_schedules_are_rejected() {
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
