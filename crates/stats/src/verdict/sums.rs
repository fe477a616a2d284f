//! Turns the counts of participants into arms that can be compared.

use std::collections::BTreeMap;

use baton_model::money::Money;

use crate::counter::{AssignmentWeighting, CounterKind, CounterMap, CounterValue};
use crate::evidence::{ExperimentCohort, ExperimentEvidence, ObservationHorizon, ParticipantStat, upper_bound};
use crate::experiment::{ArmTotals, ExperimentMetric, StratifiedExperiment, to_f64};

/// A cap may affect at most one in this many of the participants who have a total value.
const CAPPED_ONE_IN: i64 = 20;

/// Several designs are observed continuously if at least one in this many customers takes part in more than one.
const REPEATED_ONE_IN: u64 = 20;

/// The arms of each cohort.
pub(super) struct Strata<'e> {
    arms: usize,
    cohorts: BTreeMap<&'e ExperimentCohort, Vec<ArmSums>>,
}

/// The [`ExperimentEvidence`] about one arm of a cohort.
#[derive(Clone, Default)]
struct ArmSums {
    selected: Sums,
    to_date: Sums,
}

#[derive(Clone, Default)]
struct Sums(BTreeMap<(ObservationHorizon, ParticipantStat), CounterValue>);

impl<'e> Strata<'e> {
    pub(super) fn from_evidence(evidence: &'e ExperimentEvidence, names: &[&str]) -> Self {
        let mut cohorts = BTreeMap::new();
        let mut add = |counts: &'e CounterMap, part: fn(&mut ArmSums) -> &mut Sums| {
            for (counter_key, amount) in counts {
                if let Some(AssignmentWeighting::Arm { cohort, name }) = counter_key.weighting.as_deref()
                    && let CounterKind::Participants(horizon, statistic) = counter_key.measure
                    && let Some(arm) = names.iter().position(|known| known == name)
                {
                    let arms = cohorts.entry(cohort).or_insert_with(|| vec![ArmSums::default(); names.len()]);
                    part(&mut arms[arm]).0.insert((horizon, statistic), amount.clone());
                }
            }
        };
        add(&evidence.selected, |arm| &mut arm.selected);
        add(&evidence.to_date, |arm| &mut arm.to_date);
        Self { arms: names.len(), cohorts }
    }

    pub(super) fn cohorts(&self) -> impl Iterator<Item = &ExperimentCohort> {
        self.cohorts.keys().copied()
    }

    /// Chooses continuous observation once some arm has a re-entry for every second participant, and most first windows
    /// have ended, or if first windows would count the same orders twice.
    pub(super) fn horizon(&self) -> ObservationHorizon {
        let returns_often = |arm: usize| {
            let sum = |horizon, statistic| {
                self.cohorts.values().map(|arms| arms[arm].to_date.count(horizon, statistic)).sum::<u64>()
            };
            let closed = sum(ObservationHorizon::FirstWindow, ParticipantStat::Units);
            2 * sum(ObservationHorizon::FirstWindow, ParticipantStat::Reentries) >= closed.max(1)
                && 2 * closed > sum(ObservationHorizon::Continuous, ParticipantStat::Units)
        };
        if (0..self.arms).any(returns_often) || self.has_repeated_customers() {
            ObservationHorizon::Continuous
        } else {
            ObservationHorizon::FirstWindow
        }
    }

    /// Whether these are several designs with continuous observations and common customers. The first windows of such
    /// a customer can overlap, which their continuous observations never do.
    fn has_repeated_customers(&self) -> bool {
        let mut by_design = BTreeMap::<u64, u64>::new();
        let mut returning = 0;
        for (cohort, arms) in &self.cohorts {
            let units: u64 =
                arms.iter().map(|arm| arm.to_date.count(ObservationHorizon::Continuous, ParticipantStat::Units)).sum();
            *by_design.entry(cohort.design).or_default() += units;
            returning += if cohort.is_returning { units } else { 0 };
        }
        by_design.len() > 1
            && by_design.values().all(|units| *units > 0)
            && returning * REPEATED_ONE_IN >= by_design.values().sum()
    }

    pub(super) fn count(&self, horizon: ObservationHorizon, statistic: ParticipantStat) -> u64 {
        self.cohorts.values().flatten().map(|arm| arm.selected.count(horizon, statistic)).sum()
    }

    pub(super) fn newcomers(&self) -> u64 {
        let arms = self.cohorts.iter().filter(|(cohort, _)| !cohort.is_returning).flat_map(|(_, arms)| arms);
        arms.map(|arm| arm.to_date.count(ObservationHorizon::FirstWindow, ParticipantStat::Units)).sum()
    }

    /// The caps that may be used, in ascending order. They follow from all arms together, so they favour none.
    pub(super) fn caps(&self, horizon: ObservationHorizon) -> impl Iterator<Item = f64> {
        let mut histogram = BTreeMap::<u8, i64>::new();
        for (bucket, totals) in self.cohorts.values().flatten().flat_map(|arm| arm.population(horizon).totals(horizon))
        {
            *histogram.entry(bucket).or_default() += totals.count;
        }
        let all: i64 = histogram.values().sum();
        (1..u8::MAX).filter_map(move |bucket| {
            let above: i64 = histogram.range(bucket + 1..).map(|(_, count)| count).sum();
            (above > 0 && above * CAPPED_ONE_IN <= all).then(|| upper_bound(bucket))
        })
    }

    pub(super) fn experiment(&self, horizon: ObservationHorizon, cap: Option<f64>) -> StratifiedExperiment {
        let stratum = |sums: &Vec<ArmSums>| {
            let selected: Vec<_> = sums.iter().map(|arm| arm.selected.arm(horizon, cap)).collect();
            match horizon {
                ObservationHorizon::FirstWindow => selected,
                ObservationHorizon::Continuous => restrict_to_selected_days(
                    &sums.iter().map(|arm| arm.to_date.arm(horizon, cap)).collect::<Vec<_>>(),
                    &selected,
                ),
            }
        };
        StratifiedExperiment { arms: self.arms, strata: self.cohorts.values().map(stratum).collect() }
    }

    /// Returns the arms with only their pending cost, whose effect has not been observed for a whole window.
    pub(super) fn pending_costs(&self, horizon: ObservationHorizon) -> StratifiedExperiment {
        let arm = |sums: &ArmSums| ArmTotals {
            units: sums.population(horizon).count(horizon, ParticipantStat::Units),
            cost: Money(sums.selected.count(horizon, ParticipantStat::PendingCost)).amount(),
            ..ArmTotals::default()
        };
        StratifiedExperiment {
            arms: self.arms,
            strata: self.cohorts.values().map(|arms| arms.iter().map(arm).collect()).collect(),
        }
    }
}

/// The arms of a continuous observation during the selected days. Only the variance of whole totals is known, so these
/// days get the same share of it as of the value. That is right if orders are independent, and too much if the same
/// customers keep ordering.
fn restrict_to_selected_days(to_date: &[ArmTotals], selected: &[ArmTotals]) -> Vec<ArmTotals> {
    let value = |arms: &[ArmTotals]| arms.iter().map(|arm| arm.value).sum::<f64>();
    let share = if value(to_date) > 0.0 { (value(selected) / value(to_date)).clamp(0.0, 1.0) } else { 1.0 };
    let arm = |(whole, part): (&ArmTotals, &ArmTotals)| {
        let units = to_f64(whole.units.max(1));
        let squares = units * share * whole.moments(ExperimentMetric::Value).1 + part.value * part.value / units;
        ArmTotals { share: whole.share, units: whole.units, goals: part.goals.min(whole.units), squares, ..*part }
    };
    to_date.iter().zip(selected).map(arm).collect()
}

impl ArmSums {
    /// Returns the sums that include every participant who is observed during the selected days.
    fn population(&self, horizon: ObservationHorizon) -> &Sums {
        if horizon == ObservationHorizon::Continuous { &self.to_date } else { &self.selected }
    }
}

impl Sums {
    fn count(&self, horizon: ObservationHorizon, statistic: ParticipantStat) -> u64 {
        self.0.get(&(horizon, statistic)).and_then(|amount| amount.count.try_into().ok()).unwrap_or(0)
    }

    fn value(&self, horizon: ObservationHorizon, statistic: ParticipantStat) -> f64 {
        self.0.get(&(horizon, statistic)).map_or(0.0, |amount| amount.value)
    }

    fn totals(&self, horizon: ObservationHorizon) -> impl Iterator<Item = (u8, &CounterValue)> {
        self.0.iter().filter_map(move |(key, amount)| match key {
            (of, ParticipantStat::Totals(bucket)) if *of == horizon => Some((*bucket, amount)),
            _ => None,
        })
    }

    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    fn arm(&self, horizon: ObservationHorizon, cap: Option<f64>) -> ArmTotals {
        let mut value = 0.0;
        let mut squares = 0.0;
        for (bucket, totals) in self.totals(horizon) {
            let cap = cap.filter(|cap| upper_bound(bucket) > *cap);
            value += cap.map_or(totals.value, |cap| totals.count as f64 * cap);
            squares += cap
                .map_or(self.value(horizon, ParticipantStat::Squares(bucket)), |cap| totals.count as f64 * cap * cap);
        }
        let units = self.count(horizon, ParticipantStat::Units);
        let valued = self.count(horizon, ParticipantStat::Valued);
        let scale = 1.0 + to_f64(self.count(horizon, ParticipantStat::Unvalued)) / to_f64(valued.max(1));
        ArmTotals {
            share: self.value(horizon, ParticipantStat::Units) / to_f64(units.max(1)),
            units,
            goals: if horizon == ObservationHorizon::Continuous {
                valued
            } else {
                self.count(horizon, ParticipantStat::Converted)
            },
            value: value * scale,
            squares: squares * scale * scale,
            cost: Money(self.count(horizon, ParticipantStat::Cost)).amount(),
        }
    }
}
