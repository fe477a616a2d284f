//! Collects the counts of experiments from the pages of statistics.

use std::collections::BTreeMap;
use std::ops::Range;

use baton_journey::journey::Journey;
use baton_model::ids::DefinitionsVersion;
use baton_model::span::CalendarSpan;
use baton_stats::{
    CounterKind, CounterMap, DaySelection, ExperimentEvidence, StatsCalendar, StatsDepth, StatsPeriod, StatsScope,
};
use baton_storage::records::{ReadRowError, StatsReader, SubjectFilter};
use jiff::civil::Date;
use jiff::{SignedDuration, ToSpan};

/// The statistics of the experiments of a journey or policy.
#[derive(Default)]
pub struct ParticipantCounts {
    /// The counts of all participants, by version.
    pub(super) all: BTreeMap<DefinitionsVersion, CounterMap>,
    /// The counts of the participants whose observation window has not ended.
    pub(super) open: BTreeMap<DefinitionsVersion, CounterMap>,
    pub(super) evidence: ExperimentEvidence,
}

/// Which late events a selection waits for after a window has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AwaitedEvents {
    /// The orders that arrive within the grace period.
    Orders,
    /// Those orders, and the refunds within the return period.
    OrdersAndRefunds,
}

/// Selects what to collect for a journey, or for a policy if `journey` is `None`. Without `days`, it covers all time.
pub fn selection(
    journey: Option<&Journey>,
    days: Option<Range<Date>>,
    awaited: AwaitedEvents,
    calendar: &StatsCalendar,
) -> DaySelection {
    let wait = journey.map_or(0, |journey| waiting_days(journey, awaited));
    DaySelection {
        days,
        window: i64::from(window_days(journey.and_then(Journey::window))).days(),
        open_from: calendar.day(calendar.now).saturating_sub(i64::from(wait).days()),
    }
}

/// Returns the length of an observation window in whole days, or 0 if there is none.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is positive, and the cast saturates")]
pub(super) fn window_days(window: Option<CalendarSpan>) -> u16 {
    (window.map_or(0.0, |window| window.nominal_seconds()) / 86_400.0).round() as u16
}

/// Returns for how many whole days the journey's results wait after a window has ended.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is positive, and the cast saturates")]
pub(super) fn waiting_days(journey: &Journey, awaited: AwaitedEvents) -> u16 {
    let Some(revenue) = journey.revenue() else { return 0 };
    let refund = revenue.refund.as_ref().filter(|_| awaited == AwaitedEvents::OrdersAndRefunds);
    let wait = revenue.grace.max(refund.map_or(SignedDuration::ZERO, |refund| refund.return_period));
    (wait.as_secs_f64() / 86_400.0).ceil() as u16
}

impl ParticipantCounts {
    /// Reads the counts of one shard.
    pub fn read(
        reader: &StatsReader<'_>,
        scope: &StatsScope,
        selection: &DaySelection,
        calendar: &StatsCalendar,
    ) -> Result<Self, ReadRowError> {
        let mut found = Self::default();
        for (subject, counts) in reader.totals(StatsDepth::Steps, SubjectFilter::Only(scope))? {
            found.add_page(selection, subject.version, StatsPeriod::Total, &counts);
        }
        for (page, counts) in reader.days(scope, &StatsCalendar::from_day(selection.first_day()), calendar)? {
            found.add_page(selection, page.subject.version, page.period, &counts);
        }
        Ok(found)
    }

    /// Adds the totals, or a day from the first one of the selection on.
    pub(crate) fn add_page(
        &mut self,
        selection: &DaySelection,
        version: DefinitionsVersion,
        period: StatsPeriod,
        counts: &CounterMap,
    ) {
        self.evidence.add_page(selection, period, counts);
        if let (Some(days), StatsPeriod::Day(day)) = (&selection.days, period) {
            let is_later = days.end <= selection.open_from && days.end <= day.saturating_sub(selection.window);
            if day < days.start || is_later {
                return;
            }
        }
        if selection.days.is_none() == (period == StatsPeriod::Total) {
            add_counts(&mut self.all, version, counts);
        }
        if period >= StatsPeriod::Day(selection.open_from) {
            add_counts(&mut self.open, version, counts);
        }
    }

    /// Adds the counts of another shard.
    pub fn add(&mut self, other: Self) {
        for (sum, more) in [(&mut self.all, other.all), (&mut self.open, other.open)] {
            for (version, counts) in more {
                add_counts(sum, version, &counts);
            }
        }
        self.evidence.add(&other.evidence);
    }
}

/// Adds the part of `counts` that is about trials.
fn add_counts(sum: &mut BTreeMap<DefinitionsVersion, CounterMap>, version: DefinitionsVersion, counts: &CounterMap) {
    for (counter, amount) in counts {
        if counter.measure.belongs_to_experiment() && !matches!(counter.measure, CounterKind::Participants(..)) {
            sum.entry(version).or_default().entry(counter.clone()).or_default().add(amount);
        }
    }
}
