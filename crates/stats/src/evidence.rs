//! The counts about the participants of an experiment, and the selection of them that a verdict may use.
//!
//! An arm is a variant or a side of a hold-out, and a window is the time for which a participant's conversions are
//! observed.
//!
//! A participant's total value is counted in a histogram, and moves between its buckets as it changes. Totals can
//! therefore be capped afterwards, at a level that suits the data.

use std::collections::BTreeSet;
use std::ops::Range;

use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::SegmentId;
use jiff::civil::Date;

use crate::counter::{AssignmentWeighting, CounterKey, CounterKind, CounterMap, CounterValue};
use crate::period::StatsPeriod;

/// The bucket of the totals from 1 up to 2. Each further one has twice the range, and bucket 0 has the negative totals.
const BUCKET_OF_ONE: u8 = 64;

/// Participants who got their arms under the same weights. Arms are compared only within a cohort.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExperimentCohort {
    /// Identifies what the experiment tests.
    pub design: u64,
    /// The version of the journey or fit that had the weights.
    pub version: DefinitionsVersion,
    /// What else determined the weights. For a split that adapts, it is the number of the fit, or 0 for none. For the
    /// trial of a policy, it is the waived share in ten-thousandths.
    pub fit: Option<u32>,
    /// For a split that learns by segment, the segment.
    pub group: Option<SegmentId>,
    /// Whether the participants got their arms under an earlier design.
    pub is_returning: bool,
}

/// How long participants are observed. Neither option depends on what their arm does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObservationHorizon {
    /// For one window. Everything counts on the day on which it ends.
    FirstWindow,
    /// For as long as they have their arm. Everything counts on its own day.
    Continuous,
}

/// A sum over participants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ParticipantStat {
    /// The number of participants, and the sum of the probabilities with which they got their arm.
    Units,
    /// The participants who converted.
    Converted,
    /// Their entries after the first. They are counted with the first window, whenever they happen.
    Reentries,
    /// Their conversions with a value.
    Valued,
    /// Their conversions without a value.
    Unvalued,
    /// The number of participants whose total value is in this bucket, and the sum of their totals.
    Totals(u8),
    /// The sum of the squared totals in this bucket.
    Squares(u8),
    /// What their messages cost, in millionths.
    Cost,
    /// The part of the cost whose effect has not been observed for a whole window.
    PendingCost,
}

impl ParticipantStat {
    /// Returns the amounts to add when the total value of a participant changes.
    pub fn deltas_for_change(before: f64, after: f64) -> impl Iterator<Item = (Self, CounterValue)> {
        [(before, -1), (after, 1)].into_iter().filter(|(total, _)| *total != 0.0).flat_map(
            |(total, sign): (f64, i8)| {
                let bucket = (0..u8::MAX).find(|bucket| total < upper_bound(*bucket)).unwrap_or(u8::MAX);
                let value = f64::from(sign) * total;
                [
                    (Self::Totals(bucket), CounterValue { value, ..CounterValue::from_count(sign.into()) }),
                    (Self::Squares(bucket), CounterValue { value: value * total, ..CounterValue::default() }),
                ]
            },
        )
    }
}

/// Returns the exclusive upper bound of the totals in a bucket.
pub(crate) fn upper_bound(bucket: u8) -> f64 {
    2.0_f64.powi(i32::from(bucket) + 1 - i32::from(BUCKET_OF_ONE))
}

/// The days whose counts a verdict uses.
#[derive(Debug, Clone)]
pub struct DaySelection {
    /// The days of entry to include, or `None` for all.
    pub days: Option<Range<Date>>,
    /// The length of a window, in days.
    pub window: jiff::Span,
    /// The first day for which orders are still expected.
    pub open_from: Date,
}

impl DaySelection {
    /// The first day whose page is needed beside the totals.
    pub fn first_day(&self) -> Date {
        self.days.as_ref().map_or(self.open_from, |days| days.start.min(self.open_from))
    }
}

/// The counts of closed windows.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ExperimentEvidence {
    /// The counts of the selected days.
    pub selected: CounterMap,
    /// The counts of all closed first windows, and of the continuous observation up to the last selected day.
    pub to_date: CounterMap,
}

impl ExperimentEvidence {
    /// Adds the totals, or the page of a day.
    pub fn add_page(&mut self, selection: &DaySelection, period: StatsPeriod, counts: &CounterMap) {
        let DaySelection { days, window, open_from } = selection;
        for (key, amount) in counts {
            let CounterKind::Participants(horizon, _) = key.measure else { continue };
            let day = if let StatsPeriod::Day(day) = period { Some(day) } else { None };
            let is_later = |day| {
                day >= *open_from
                    || days.as_ref().is_some_and(|days| horizon == ObservationHorizon::Continuous && day >= days.end)
            };
            let to_date = day.map_or(1, |day| -i8::from(is_later(day)));
            let entered_on =
                |day: Date| if horizon == ObservationHorizon::FirstWindow { day.saturating_sub(*window) } else { day };
            let is_among =
                |days: &Range<Date>| day.is_some_and(|day| day < *open_from && days.contains(&entered_on(day)));
            add(&mut self.to_date, key, amount, to_date);
            add(&mut self.selected, key, amount, days.as_ref().map_or(to_date, |days| is_among(days).into()));
        }
    }

    /// Adds the evidence about other customers.
    pub fn add(&mut self, other: &Self) {
        for (sum, more) in [(&mut self.selected, &other.selected), (&mut self.to_date, &other.to_date)] {
            for (key, amount) in more {
                add(sum, key, amount, 1);
            }
        }
    }

    /// The cohorts that have an arm with this name.
    pub fn cohorts_with(&self, arm: &str) -> BTreeSet<&ExperimentCohort> {
        let weightings = self.selected.keys().chain(self.to_date.keys()).filter_map(|key| key.weighting.as_deref());
        weightings
            .filter_map(|weighting| match weighting {
                AssignmentWeighting::Arm { cohort, name } if name == arm => Some(cohort),
                _ => None,
            })
            .collect()
    }

    /// The part about one design, for all participants or those in a segment.
    #[must_use]
    pub fn for_design(&self, design: u64, segment: Option<&SegmentId>) -> Self {
        let is_wanted = |key: &CounterKey| {
            key.segment.as_ref() == segment
                && matches!(
                    key.weighting.as_deref(),
                    Some(AssignmentWeighting::Arm { cohort, .. }) if cohort.design == design
                )
        };
        let part = |counts: &CounterMap| {
            let wanted = counts.iter().filter(|(key, amount)| is_wanted(key) && !amount.is_zero());
            wanted.map(|(key, amount)| (key.clone(), amount.clone())).collect()
        };
        Self { selected: part(&self.selected), to_date: part(&self.to_date) }
    }
}

fn add(counts: &mut CounterMap, key: &CounterKey, amount: &CounterValue, sign: i8) {
    if sign != 0 {
        let signed = CounterValue {
            value: amount.value * f64::from(sign),
            ..CounterValue::from_count(amount.count * i64::from(sign))
        };
        counts.entry(key.clone()).or_default().add(&signed);
    }
}
