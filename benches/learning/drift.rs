//! Three equal variants learn while the base rate drifts from 10 to 13 %. This calls the code of fits and findings directly, because it
//! needs 15 million participants.

use baton_learning::split::{Period, Tally, learn};
use baton_learning::{real, to_share};
use baton_stats::{Arm, Experiment, Finding, Outcome};
use xxhash_rust::xxh3::xxh3_64_with_seed;

const RUNS: u64 = 500;
const PERIODS: u64 = 30;
const PARTICIPANTS: u64 = 1_000;

pub fn run() -> String {
    let calls: Vec<_> = (0..RUNS).map(experiment).collect();
    let [own, pooled] =
        [0, 1].map(|method| 100.0 * real(calls.iter().map(|it| u64::from(it[method])).sum()) / real(RUNS));
    format!(
        "Equal variants under drift: a difference is found in {own:.1} % of {RUNS} runs (pooled periods {pooled:.1} %)"
    )
}

/// Whether a look after any period finds a difference: by comparing within periods, and by pooling them.
fn experiment(seed: u64) -> [bool; 2] {
    let mut weights = vec![1.0 / 3.0; 3];
    let mut strata = Vec::new();
    let mut periods = Vec::<Period>::new();
    let mut calls = [false; 2];
    for period in 0..PERIODS {
        let rate = 0.10 + 0.03 * real(period) / real(PERIODS - 1);
        let mut arms: Vec<_> = weights.iter().map(|share| Arm { share: *share, ..Arm::default() }).collect();
        for number in period * PARTICIPANTS..(period + 1) * PARTICIPANTS {
            let luck = xxh3_64_with_seed(&number.to_be_bytes(), seed);
            let [place, chance] = [luck >> 32, luck & 0xffff_ffff].map(|half| real(half) / real(1 << 32));
            let arm = &mut arms[usize::from(place >= weights[0]) + usize::from(place >= weights[0] + weights[1])];
            (arm.units, arm.goals) = (arm.units + 1, arm.goals + u64::from(chance < rate));
        }
        let tally =
            |&Arm { units, goals, .. }| Tally { units, goals, sum: real(goals), squares: real(goals), cost: 0.0 };
        periods.push(arms.iter().map(tally).collect());
        strata.push(arms);
        calls = [calls[0] || is_called(strata.clone()), calls[1] || is_called(vec![pooled(&strata)])];
        if let Some(learned) =
            learn(&periods.iter().collect::<Vec<_>>(), &[("a", false), ("b", false), ("c", false)], 0.05, None)
        {
            weights = learned.iter().map(|it| to_share(it.weight)).collect();
        }
    }
    calls
}

fn pooled(strata: &[Vec<Arm>]) -> Vec<Arm> {
    let sum = |arm: usize| strata.iter().map(|arms| arms[arm]).fold(Arm::default(), Arm::plus);
    (0..3)
        .map(sum)
        .map(|arm| Arm { share: real(arm.units) / real(PARTICIPANTS * strata.len() as u64), ..arm })
        .collect()
}

fn is_called(strata: Vec<Vec<Arm>>) -> bool {
    let findings = Experiment { arms: 3, strata }.findings(Outcome::Conversion, 1);
    findings.iter().any(|finding| matches!(finding, Finding::Better(_) | Finding::Worse(_)))
}
