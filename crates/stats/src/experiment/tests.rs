//! Tests the analysis of experiments against published examples, and against simulations with a known effect.

use xxhash_rust::xxh3::xxh3_64;

use super::*;

fn arm(share: f64, goals: u64, units: u64) -> ArmTotals {
    ArmTotals { share, units, goals, ..ArmTotals::default() }
}

/// The findings about conversions, where the weights never changed.
fn findings(arms: &[ArmTotals]) -> Vec<ArmFinding> {
    StratifiedExperiment { arms: arms.len(), strata: vec![arms.to_vec()] }.findings(ExperimentMetric::Conversion, 1)
}

/// The first case is from the tests of `gbstats`, the statistics engine of <https://www.growthbook.io>. The others were
/// computed with its release 0.8.0 (`SequentialTwoSidedTTest`, absolute difference).
#[test]
fn intervals_are_those_of_growthbook() {
    let margin = 0.3093 * boundary(6_461.0, ALPHA);
    assert!((0.502_36 - margin - -0.437_45).abs() < 5e-5 && (0.502_36 + margin - 1.442_17).abs() < 5e-5, "{margin}");
    for (control, other, low, high) in [
        (arm(0.05, 50, 500), arm(0.95, 1_245, 9_500), -0.011_367_020_556, 0.073_472_283_714),
        (arm(0.5, 1_000, 20_000), arm(0.5, 1_120, 20_000), -0.001_195_663_726, 0.013_195_663_726),
        (arm(0.5, 140, 280), arm(0.5, 160, 300), -0.121_184_894_328, 0.187_851_560_995),
    ] {
        let [ArmFinding::Unclear(Lift { estimate, margin })] = findings(&[control, other])[..] else {
            panic!("{other:?}")
        };
        assert!(
            (estimate - margin - low).abs() < 1e-11 && (estimate + margin - high).abs() < 1e-11,
            "{estimate} ± {margin}"
        );
    }
}

/// Fabijan and others, "Diagnosing sample ratio mismatch in online controlled experiments", KDD 2019: less than 1 in
/// 500,000.
#[test]
fn a_sample_ratio_mismatch_prevents_comparison() {
    let arms = [arm(0.5, 9_000, 821_588), arm(0.5, 10_000, 815_482)];
    assert!((1.0 / 600_000.0..1.0 / 500_000.0).contains(&sample_ratio_p_value(&arms).unwrap()));
    assert_eq!(findings(&arms), [ArmFinding::Mismatch]);
    // Each stratum has a mismatch, although the sums over both fit the shares.
    let strata = vec![arms.to_vec(), vec![arms[1], arms[0]]];
    assert_eq!(
        StratifiedExperiment { arms: 2, strata }.findings(ExperimentMetric::Conversion, 1),
        [ArmFinding::Mismatch]
    );
}

#[test]
fn it_is_too_early_until_the_smaller_arm_can_expect_goals() {
    let finding = |control, other| findings(&[control, other])[0];
    assert_eq!(finding(arm(0.1, 0, 0), arm(0.9, 0, 0)), ArmFinding::TooEarly);
    assert_eq!(finding(arm(0.1, 0, 100), arm(0.9, 200, 900)), ArmFinding::TooEarly);
    assert_eq!(finding(arm(1.0, 500, 1_000), arm(0.0, 0, 0)), ArmFinding::TooEarly);
    assert!(matches!(finding(arm(0.1, 0, 200), arm(0.9, 400, 1_800)), ArmFinding::Better(_)));
    assert!(matches!(finding(arm(0.5, 300, 1_000), arm(0.5, 100, 1_000)), ArmFinding::Worse(_)));
}

#[test]
fn each_further_arm_widens_the_intervals() {
    let margin =
        |arms: usize| findings(&vec![arm(1.0 / to_f64(arms as u64), 100, 1_000); arms])[0].lift().unwrap().margin;
    assert!(margin(4) > margin(2) * 1.1);
}

/// Simulates 200 journeys with a 10 % hold-out and 250 customers a day, checked daily for 60 days. Returns how many are
/// ever reported as better or worse.
fn significant_runs(rates: [u64; 2]) -> usize {
    let is_called = |journey: &u64| {
        let mut arms = [arm(0.1, 0, 0), arm(0.9, 0, 0)];
        (0..60).any(|day| {
            for customer in 0..250 {
                let random = xxh3_64(&(journey << 32 | day << 16 | customer).to_le_bytes());
                let side = usize::from(!random.is_multiple_of(10));
                arms[side].units += 1;
                arms[side].goals += u64::from((random >> 32) % 100 < rates[side]);
            }
            matches!(findings(&arms)[0], ArmFinding::Better(_) | ArmFinding::Worse(_))
        })
    };
    (0..200).filter(is_called).count()
}

#[test]
fn daily_checks_give_few_false_positives_and_find_most_effects() {
    let by_chance = significant_runs([10, 10]);
    let rightly = significant_runs([10, 14]);
    assert!(by_chance <= 10 && rightly >= 180, "{by_chance} and {rightly} of 200");
}

#[test]
fn drift_between_strata_is_not_reported_as_an_effect() {
    let strata = vec![
        vec![arm(0.5, 1_000, 10_000), arm(0.5, 1_000, 10_000)],
        vec![arm(0.1, 400, 2_000), arm(0.9, 3_600, 18_000)],
    ];
    let [ArmFinding::Unclear(lift)] =
        StratifiedExperiment { arms: 2, strata }.findings(ExperimentMetric::Conversion, 1)[..]
    else {
        panic!()
    };
    assert!(lift.estimate.abs() < 1e-12, "{lift:?}");
    assert!(matches!(findings(&[arm(0.3, 1_400, 12_000), arm(0.7, 4_600, 28_000)])[0], ArmFinding::Better(_)));
}

/// Simulates 200 journeys whose 5 % hold-out is compared daily by revenue, with a new stratum each day. Returns how
/// many are ever reported as better or worse.
fn significant_runs_by_value(factor: f64) -> usize {
    let is_called = |journey: &u64| {
        let mut experiment = StratifiedExperiment { arms: 2, strata: Vec::new() };
        (0..60).any(|day| {
            let mut arms = vec![arm(0.05, 0, 0), arm(0.95, 0, 0)];
            for customer in 0..400 {
                let random = xxh3_64(&(journey << 32 | day << 16 | customer).to_le_bytes());
                let side = usize::from(!random.is_multiple_of(20));
                // A Pareto distribution, in which one order in a thousand is more than twenty times the smallest.
                let size = 20.0 * (to_f64((random >> 44) + 1) / to_f64(1 << 20)).powf(-0.45) * [1.0, factor][side];
                let goals = u64::from((random >> 20).is_multiple_of(10));
                let value = size * to_f64(goals);
                arms[side] = arms[side].plus(ArmTotals {
                    units: 1,
                    goals,
                    value,
                    squares: value * value,
                    ..ArmTotals::default()
                });
            }
            experiment.strata.push(arms);
            matches!(experiment.findings(ExperimentMetric::Value, 1)[0], ArmFinding::Better(_) | ArmFinding::Worse(_))
        })
    };
    (0..200).filter(is_called).count()
}

#[test]
fn rare_large_orders_and_small_strata_do_not_make_a_difference_in_revenue() {
    let by_chance = significant_runs_by_value(1.0);
    let rightly = significant_runs_by_value(3.0);
    assert!(by_chance <= 10 && rightly >= 160, "{by_chance} and {rightly} of 200");
}

#[test]
fn conversions_without_a_value_say_nothing_about_the_value() {
    let arms = [100, 600].map(|goals| ArmTotals { value: 0.0, squares: 0.0, ..arm(0.5, goals, 1_000) });
    assert_eq!(
        StratifiedExperiment { arms: 2, strata: vec![arms.into()] }.findings(ExperimentMetric::Value, 1),
        [ArmFinding::TooEarly]
    );
}
