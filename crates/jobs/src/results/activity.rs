//! A journey's entries and goals by day, which show when its events stop arriving.

use std::collections::BTreeSet;
use std::ops::Range;

use baton_wire::pb::v1 as pb;
use jiff::Timestamp;

const DAY_SECONDS: i64 = 86_400;

/// A gap counts only if so many events were to be expected, so that chance does not explain it.
const EXPECTED_MIN: u64 = 15;

/// A trigger is silent after so many whole days at the earliest, which is longer than a weekend.
const SILENT_DAYS_MIN: usize = 3;

/// A pause is compared with the entries of so many days before it.
const USUAL_DAYS: usize = 90;

/// Entries are examined in runs of so many days, for large and small journeys.
const RUNS: [usize; 5] = [1, 4, 7, 14, 28];

/// A journey's daily entries and goals, from the first day with statistics to today.
#[derive(Debug, Default)]
pub struct JourneyActivity {
    /// The start of the first day, in seconds.
    first: i64,
    entries: Vec<u64>,
    goals: Vec<u64>,
}

impl JourneyActivity {
    /// Builds the activity from daily rows of statistics.
    pub fn from_rows<'r>(rows: impl Iterator<Item = &'r pb::Figures> + Clone, now: Timestamp) -> Self {
        let start = |row: &pb::Figures| row.start_time.unwrap_or_default().seconds;
        let Some(first) = rows.clone().map(start).min() else { return Self::default() };
        let today = day(first, now.as_second());
        let mut activity = Self { first, entries: vec![0; today + 1], goals: vec![0; today + 1] };
        for row in rows {
            let day = day(first, start(row)).min(today);
            activity.entries[day] += row.entered;
            activity.goals[day] += row.goals;
        }
        activity
    }

    /// The whole days since the last entry, if the journey was entered regularly before that and did not pause for
    /// nearly as long. Once a trigger is silent, it stays so until the next entry.
    pub fn silent_days(&self) -> Option<usize> {
        let last = self.entries.iter().rposition(|entries| *entries > 0)?;
        let active: Vec<_> = (last.saturating_sub(USUAL_DAYS)..=last).filter(|day| self.entries[*day] > 0).collect();
        let [first, _, .., _] = active[..] else { return None };
        let silent = self.entries.len().checked_sub(last + 2)?;
        let longest = active.windows(2).map(|pair| pair[1] - pair[0] - 1).max()?;
        let expected = sum(&self.entries[first..]) * silent as u64 / (last - first + 1) as u64;
        (silent >= longest + SILENT_DAYS_MIN && expected >= EXPECTED_MIN).then_some(silent)
    }

    /// Whether conversions have failed to arrive for a twentieth of the entries during a period.
    pub fn lacks_conversions(&self, window: usize, grace: usize, period: &Range<Timestamp>) -> bool {
        let complete = self.entries.len().saturating_sub(grace + 1);
        let gaps: BTreeSet<_> = self.low_goal_windows(window, complete).chain(self.drops(complete)).flatten().collect();
        let days =
            day(self.first, period.start.as_second())..day(self.first, period.end.as_second()).min(self.entries.len());
        let affected: u64 = days.clone().filter(|day| gaps.contains(day)).map(|day| self.entries[day]).sum();
        affected > 0 && 20 * affected >= days.map(|day| self.entries[day]).sum()
    }

    /// Runs of entries that were followed by far fewer goals than usual, during their whole windows.
    fn low_goal_windows(&self, window: usize, complete: usize) -> impl Iterator<Item = Range<usize>> {
        let entries = sum(&self.entries).max(1);
        let goals = sum(&self.goals);
        runs(complete.saturating_sub(window)).filter(move |run| {
            let expected = sum(&self.entries[run.clone()]).saturating_mul(goals) / entries;
            falls_short(sum(&self.goals[run.start..run.end + window]), expected)
        })
    }

    /// Runs of days with far fewer goals than the same weekdays before them, although entries went on. They can be
    /// shorter than a window.
    fn drops(&self, complete: usize) -> impl Iterator<Item = Range<usize>> {
        runs(complete).filter(|run| {
            let Some(start) = run.start.checked_sub(run.len().next_multiple_of(7)) else { return false };
            let before = start..start + run.len();
            let entered = sum(&self.entries[before.clone()]);
            run.len() > 1
                && entered > 0
                && 2 * sum(&self.entries[run.clone()]) >= entered
                && falls_short(sum(&self.goals[run.clone()]), sum(&self.goals[before]))
        })
    }
}

/// Returns the index of the day that begins at `second`. Allows for days that are an hour shorter when clocks change.
fn day(first: i64, second: i64) -> usize {
    usize::try_from((second - first + 3_600) / DAY_SECONDS).unwrap_or(0)
}

fn runs(days: usize) -> impl Iterator<Item = Range<usize>> {
    RUNS.into_iter().flat_map(move |length| (length..=days).map(move |end| end - length..end))
}

fn falls_short(goals: u64, expected: u64) -> bool {
    expected >= EXPECTED_MIN && 5 * goals < expected
}

fn sum(days: &[u64]) -> u64 {
    days.iter().sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trigger_is_silent_once_it_has_paused_for_longer_than_usual() {
        let silent = |week: [u64; 7], days: usize| {
            JourneyActivity { entries: [week.repeat(3), vec![0; days + 1]].concat(), ..JourneyActivity::default() }
                .silent_days()
        };
        assert_eq!([2, 3].map(|days| silent([40; 7], days)), [None, Some(3)]);
        assert_eq!([7, 9].map(|days| silent([0, 0, 0, 0, 0, 0, 500], days)), [None, Some(9)]);
        assert_eq!(silent([1; 7], 5), None);
    }

    #[test]
    fn conversions_that_stop_are_missed_after_the_grace_period() {
        let lacks = |last: u64, window, grace, days: i64| {
            let activity = JourneyActivity {
                first: 0,
                entries: vec![200; 30],
                goals: [[30; 20].as_slice(), &[last; 10]].concat(),
            };
            activity.lacks_conversions(window, grace, &(Timestamp::MIN..Timestamp::constant(days * DAY_SECONDS, 0)))
        };
        assert!(lacks(0, 3, 3, 30));
        assert!(lacks(0, 14, 3, 30), "the gap is shorter than a window");
        assert!(!lacks(0, 3, 7, 30), "the orders may still arrive");
        assert!(!lacks(10, 3, 3, 30), "a weak season");
        assert!(!lacks(0, 3, 3, 15), "the period ends before the gap");
    }
}
