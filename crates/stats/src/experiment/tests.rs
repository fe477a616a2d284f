//! Against published examples, and against experiments whose truth is known.

use xxhash_rust::xxh3::xxh3_64;

use super::*;

fn arm(share: f64, goals: u64, units: u64) -> Arm {
    Arm { share, units, goals, ..Arm::default() }
}

/// The findings about conversions, where the weights never changed.
fn findings(arms: &[Arm]) -> Vec<Finding> {
    Experiment { arms: arms.len(), strata: vec![arms.to_vec()] }.findings(Outcome::Conversion, 1)
}

/// The first is published with the tests of `gbstats`, the statistics engine of <https://www.growthbook.io>. The others are what its
/// release 0.8.0 computes (`SequentialTwoSidedTTest`, absolute difference).
#[test]
fn intervals_are_those_of_growthbook() {
    let margin = 0.3093 * boundary(6_461.0, ALPHA);
    assert!((0.502_36 - margin - -0.437_45).abs() < 5e-5 && (0.502_36 + margin - 1.442_17).abs() < 5e-5, "{margin}");
    for (control, other, low, high) in [
        (arm(0.05, 50, 500), arm(0.95, 1_245, 9_500), -0.011_367_020_556, 0.073_472_283_714),
        (arm(0.5, 1_000, 20_000), arm(0.5, 1_120, 20_000), -0.001_195_663_726, 0.013_195_663_726),
        (arm(0.5, 140, 280), arm(0.5, 160, 300), -0.121_184_894_328, 0.187_851_560_995),
    ] {
        let [Finding::Unclear(Lift { estimate, margin })] = findings(&[control, other])[..] else {
            panic!("{other:?}")
        };
        assert!(
            (estimate - margin - low).abs() < 1e-11 && (estimate + margin - high).abs() < 1e-11,
            "{estimate} ± {margin}"
        );
    }
}

/// Fabijan and others, "Diagnosing sample ratio mismatch in online controlled experiments", KDD 2019: less than 1 in 500,000.
#[test]
fn arms_that_chance_has_not_filled_are_not_compared() {
    let arms = [arm(0.5, 9_000, 821_588), arm(0.5, 10_000, 815_482)];
    assert!((1.0 / 600_000.0..1.0 / 500_000.0).contains(&chance_of_sizes(&arms).unwrap()));
    assert_eq!(findings(&arms), [Finding::Mismatch]);
    // Their totals fit the shares.
    let strata = vec![arms.to_vec(), vec![arms[1], arms[0]]];
    assert_eq!(Experiment { arms: 2, strata }.findings(Outcome::Conversion, 1), [Finding::Mismatch]);
}

#[test]
fn it_is_too_early_until_the_smaller_arm_can_expect_goals() {
    let finding = |control, other| findings(&[control, other])[0];
    assert_eq!(finding(arm(0.1, 0, 0), arm(0.9, 0, 0)), Finding::TooEarly);
    assert_eq!(finding(arm(0.1, 0, 100), arm(0.9, 200, 900)), Finding::TooEarly);
    assert_eq!(finding(arm(1.0, 500, 1_000), arm(0.0, 0, 0)), Finding::TooEarly);
    assert!(matches!(finding(arm(0.1, 0, 200), arm(0.9, 400, 1_800)), Finding::Better(_)));
    assert!(matches!(finding(arm(0.5, 300, 1_000), arm(0.5, 100, 1_000)), Finding::Worse(_)));
}

#[test]
fn each_further_arm_widens_the_intervals() {
    let margin =
        |arms: usize| findings(&vec![arm(1.0 / real(arms as u64), 100, 1_000); arms])[0].lift().unwrap().margin;
    assert!(margin(4) > margin(2) * 1.1);
}

/// Of 200 journeys with a hold-out of a tenth and 250 customers a day: those that are ever called better or worse, looked at on 60 days.
fn called(rates: [u64; 2]) -> usize {
    let is_called = |journey: &u64| {
        let mut arms = [arm(0.1, 0, 0), arm(0.9, 0, 0)];
        (0..60).any(|day| {
            for customer in 0..250 {
                let luck = xxh3_64(&(journey << 32 | day << 16 | customer).to_le_bytes());
                let side = usize::from(!luck.is_multiple_of(10));
                arms[side].units += 1;
                arms[side].goals += u64::from((luck >> 32) % 100 < rates[side]);
            }
            matches!(findings(&arms)[0], Finding::Better(_) | Finding::Worse(_))
        })
    };
    (0..200).filter(is_called).count()
}

#[test]
fn daily_looks_seldom_find_what_is_not_there_and_mostly_what_is() {
    let by_chance = called([10, 10]);
    let rightly = called([10, 14]);
    assert!(by_chance <= 10 && rightly >= 180, "{by_chance} and {rightly} of 200");
}

#[test]
fn a_drift_between_periods_of_different_weights_is_no_effect() {
    let strata = vec![
        vec![arm(0.5, 1_000, 10_000), arm(0.5, 1_000, 10_000)],
        vec![arm(0.1, 400, 2_000), arm(0.9, 3_600, 18_000)],
    ];
    let [Finding::Unclear(lift)] = Experiment { arms: 2, strata }.findings(Outcome::Conversion, 1)[..] else {
        panic!()
    };
    assert!(lift.estimate.abs() < 1e-12, "{lift:?}");
    assert!(matches!(findings(&[arm(0.3, 1_400, 12_000), arm(0.7, 4_600, 28_000)])[0], Finding::Better(_)));
}

/// Of 200 journeys whose hold-out of a twentieth is compared daily by revenue, with a new stratum each day: those that are ever called.
fn called_by_value(factor: f64) -> usize {
    let is_called = |journey: &u64| {
        let mut experiment = Experiment { arms: 2, strata: Vec::new() };
        (0..60).any(|day| {
            let mut arms = vec![arm(0.05, 0, 0), arm(0.95, 0, 0)];
            for customer in 0..400 {
                let luck = xxh3_64(&(journey << 32 | day << 16 | customer).to_le_bytes());
                let side = usize::from(!luck.is_multiple_of(20));
                // A Pareto distribution, in which one order in a thousand is more than twenty times the smallest.
                let size = 20.0 * (real((luck >> 44) + 1) / real(1 << 20)).powf(-0.45) * [1.0, factor][side];
                let goals = u64::from((luck >> 20).is_multiple_of(10));
                let value = size * real(goals);
                arms[side] = arms[side].plus(Arm { units: 1, goals, value, squares: value * value, ..Arm::default() });
            }
            experiment.strata.push(arms);
            matches!(experiment.findings(Outcome::Value, 1)[0], Finding::Better(_) | Finding::Worse(_))
        })
    };
    (0..200).filter(is_called).count()
}

#[test]
fn rare_large_orders_and_small_strata_do_not_make_a_difference_in_revenue() {
    let by_chance = called_by_value(1.0);
    let rightly = called_by_value(3.0);
    assert!(by_chance <= 10 && rightly >= 160, "{by_chance} and {rightly} of 200");
}

#[test]
fn conversions_without_a_value_say_nothing_about_the_value() {
    let arms = [100, 600].map(|goals| Arm { value: 0.0, squares: 0.0, ..arm(0.5, goals, 1_000) });
    assert_eq!(Experiment { arms: 2, strata: vec![arms.into()] }.findings(Outcome::Value, 1), [Finding::TooEarly]);
}
