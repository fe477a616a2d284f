//! Verdicts on two arms of 1,000 participants.

use std::sync::Arc;

use baton_model::ids::DefinitionsVersion;

use super::*;
use crate::{AssignmentWeighting, CounterKey, CounterKind, CounterMap, CounterValue};

/// Analyses two arms, each given as pairs of `(number of buyers, total value)`. The second arm also has the `other`
/// counts.
fn analyse(buyers: [&[(usize, f64)]; 2], other: &[(ParticipantStat, i64)], margin: Option<f64>) -> ExperimentAnalysis {
    let mut counts = CounterMap::new();
    let mut add = |name: &str, statistic, amount: CounterValue| {
        let cohort =
            ExperimentCohort { design: 1, version: DefinitionsVersion(1), fit: None, group: None, is_returning: false };
        let weighting = Some(Arc::new(AssignmentWeighting::Arm { cohort, name: name.to_owned() }));
        let counter_key = CounterKey {
            weighting,
            ..CounterKey::new(CounterKind::Participants(ObservationHorizon::FirstWindow, statistic))
        };
        counts.entry(counter_key).or_default().add(&amount);
    };
    for (name, buyers) in ["a", "b"].into_iter().zip(buyers) {
        add(name, ParticipantStat::Units, CounterValue { value: 500.0, ..CounterValue::from_count(1_000) });
        for total in buyers.iter().flat_map(|(count, total)| vec![*total; *count]) {
            add(name, ParticipantStat::Converted, CounterValue::from_count(1));
            add(name, ParticipantStat::Valued, CounterValue::from_count(1));
            ParticipantStat::deltas_for_change(0.0, total).for_each(|(statistic, amount)| add(name, statistic, amount));
        }
    }
    for (statistic, count) in other {
        add("b", *statistic, CounterValue::from_count(*count));
    }
    let terms = AnalysisOptions { arms: vec!["a", "b"], margin, is_holdout: false, looks: 1 };
    ExperimentAnalysis::from_evidence(&ExperimentEvidence { selected: counts.clone(), to_date: counts }, &terms)
}

/// A cost of 1 for each participant.
const COST_OF_ONE_EACH: i64 = 1_000_000_000;

#[test]
fn the_margin_of_the_value_is_set_against_the_cost() {
    let conclusion = |other: &[_], margin| {
        analyse([&[(100, 50.0)], &[(300, 50.0)]], other, Some(margin)).verdicts[0].conclusion.name()
    };
    assert_eq!(conclusion(&[(ParticipantStat::Cost, 5 * COST_OF_ONE_EACH)], 1.0), "better");
    assert_eq!(conclusion(&[(ParticipantStat::Cost, 5 * COST_OF_ONE_EACH)], 0.2), "worse");
    assert_eq!(
        conclusion(
            &[(ParticipantStat::Cost, 5 * COST_OF_ONE_EACH), (ParticipantStat::PendingCost, 4 * COST_OF_ONE_EACH)],
            0.2
        ),
        "unclear"
    );
    assert_eq!(conclusion(&[(ParticipantStat::Unvalued, 100)], 1.0), "missing_values");
}

#[test]
fn a_few_missing_values_do_not_count_as_zero() {
    let analysis = analyse([&[(300, 50.0)], &[(270, 50.0)]], &[(ParticipantStat::Unvalued, 30)], Some(1.0));
    assert!(analysis.verdicts[0].value.unwrap().estimate.abs() < 1e-9, "{analysis:?}");
}

#[test]
fn a_large_order_is_capped_but_can_contradict_the_verdict() {
    for (large, conclusion) in [(4_000.0, "worse"), (40_000.0, "conflicting")] {
        let analysis = analyse(
            [&[(100, 50.0)], &[(200, 50.0), (1, large)]],
            &[(ParticipantStat::Cost, 20 * COST_OF_ONE_EACH)],
            Some(1.0),
        );
        assert_eq!((analysis.cap, analysis.verdicts[0].conclusion.name()), (Some(2_048.0), conclusion));
        assert!((analysis.verdicts[0].uncapped_value - 5.0 - large / 1_000.0).abs() < 1e-9);
    }
}

#[test]
fn more_conversions_without_a_value_do_not_justify_a_higher_cost() {
    for (cost, conclusion) in [(0, "better"), (COST_OF_ONE_EACH, "conflicting")] {
        let analysis = analyse([&[(100, 0.0)], &[(300, 0.0)]], &[(ParticipantStat::Cost, cost)], None);
        assert_eq!(analysis.verdicts[0].conclusion.name(), conclusion);
    }
}
