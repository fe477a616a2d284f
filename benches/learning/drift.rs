//! Three equal variants learn while the base rate drifts from 10 to 13 %. This calls the code of fits and findings
//! directly, because it needs 15 million participants.

use baton_learning::split::{PeriodTallies, VariantTally, learn};
use baton_learning::{to_f64, to_share};
use baton_stats::{ArmFinding, ArmTotals, ExperimentMetric, StratifiedExperiment};
use xxhash_rust::xxh3::xxh3_64_with_seed;

const RUNS: u64 = 500;
const PERIODS: u64 = 30;
const PARTICIPANTS: u64 = 1_000;

pub fn run() -> String {
    let calls: Vec<_> = (0..RUNS).map(experiment).collect();
    let [own, pooled] =
        [0, 1].map(|method| 100.0 * to_f64(calls.iter().map(|it| u64::from(it[method])).sum()) / to_f64(RUNS));
    format!(
        "Equal variants under drift: a difference is found in {own:.1} % of {RUNS} runs (pooled periods {pooled:.1} %)"
    )
}

/// Whether a look after any period finds a difference: by comparing within periods, and by pooling them.
fn experiment(seed: u64) -> [bool; 2] {
    let mut weights = vec![1.0 / 3.0; 3];
    let mut strata = Vec::new();
    let mut periods = Vec::<PeriodTallies>::new();
    let mut calls = [false; 2];
    for period in 0..PERIODS {
        let rate = 0.10 + 0.03 * to_f64(period) / to_f64(PERIODS - 1);
        let mut arms: Vec<_> =
            weights.iter().map(|share| ArmTotals { share: *share, ..ArmTotals::default() }).collect();
        for number in period * PARTICIPANTS..(period + 1) * PARTICIPANTS {
            let hash = xxh3_64_with_seed(&number.to_be_bytes(), seed);
            let [assignment, chance] = [hash >> 32, hash & 0xffff_ffff].map(|half| to_f64(half) / to_f64(1 << 32));
            let arm =
                &mut arms[usize::from(assignment >= weights[0]) + usize::from(assignment >= weights[0] + weights[1])];
            arm.units += 1;
            arm.goals += u64::from(chance < rate);
        }
        let tally = |&ArmTotals { units, goals, .. }| VariantTally {
            units,
            goals,
            sum: to_f64(goals),
            squares: to_f64(goals),
            cost: 0.0,
        };
        periods.push(arms.iter().map(tally).collect());
        strata.push(arms);
        calls = [calls[0] || finds_difference(strata.clone()), calls[1] || finds_difference(vec![pooled(&strata)])];
        if let Some(learned) =
            learn(&periods.iter().collect::<Vec<_>>(), &[("a", false), ("b", false), ("c", false)], 0.05, None)
        {
            weights = learned.iter().map(|it| to_share(it.weight)).collect();
        }
    }
    calls
}

fn pooled(strata: &[Vec<ArmTotals>]) -> Vec<ArmTotals> {
    let sum = |arm: usize| strata.iter().map(|arms| arms[arm]).fold(ArmTotals::default(), ArmTotals::plus);
    (0..3)
        .map(sum)
        .map(|arm| ArmTotals { share: to_f64(arm.units) / to_f64(PARTICIPANTS * strata.len() as u64), ..arm })
        .collect()
}

fn finds_difference(strata: Vec<Vec<ArmTotals>>) -> bool {
    let findings = StratifiedExperiment { arms: 3, strata }.findings(ExperimentMetric::Conversion, 1);
    findings.iter().any(|finding| matches!(finding, ArmFinding::Better(_) | ArmFinding::Worse(_)))
}
