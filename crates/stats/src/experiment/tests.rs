//! Against published examples, and against experiments whose truth is known.

use xxhash_rust::xxh3::xxh3_64;

use super::*;

fn arm(share: f64, goals: u64, units: u64) -> Arm {
    Arm { share, units, goals }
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
        let [Finding::Unclear(Lift { estimate, margin })] = Experiment(vec![control, other]).findings()[..] else {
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
    let experiment = Experiment(vec![arm(0.5, 9_000, 821_588), arm(0.5, 10_000, 815_482)]);
    assert!((1.0 / 600_000.0..1.0 / 500_000.0).contains(&experiment.chance_of_sizes()));
    assert_eq!(experiment.findings(), [Finding::Mismatch]);
}

#[test]
fn it_is_too_early_until_the_smaller_arm_can_expect_goals() {
    let finding = |control, other| Experiment(vec![control, other]).findings()[0];
    assert_eq!(finding(arm(0.1, 0, 0), arm(0.9, 0, 0)), Finding::TooEarly);
    assert_eq!(finding(arm(0.1, 0, 100), arm(0.9, 200, 900)), Finding::TooEarly);
    assert_eq!(finding(arm(1.0, 500, 1_000), arm(0.0, 0, 0)), Finding::TooEarly);
    assert!(matches!(finding(arm(0.1, 0, 200), arm(0.9, 400, 1_800)), Finding::Better(_)));
    assert!(matches!(finding(arm(0.5, 300, 1_000), arm(0.5, 100, 1_000)), Finding::Worse(_)));
}

#[test]
fn each_further_arm_widens_the_intervals() {
    let margin = |arms: usize| {
        let experiment = Experiment(vec![arm(1.0 / real(arms as u64), 100, 1_000); arms]);
        let Finding::Unclear(lift) = experiment.findings()[0] else { panic!() };
        lift.margin
    };
    assert!(margin(4) > margin(2) * 1.1);
}

/// Of 200 journeys with a hold-out of a tenth and 250 customers a day: those that are ever called better or worse, looked at on 60 days.
fn called(rates: [u64; 2]) -> usize {
    let is_called = |journey: &u64| {
        let mut experiment = Experiment(vec![arm(0.1, 0, 0), arm(0.9, 0, 0)]);
        (0..60).any(|day| {
            for customer in 0..250 {
                let luck = xxh3_64(&(journey << 32 | day << 16 | customer).to_le_bytes());
                let side = usize::from(!luck.is_multiple_of(10));
                experiment.0[side].units += 1;
                experiment.0[side].goals += u64::from((luck >> 32) % 100 < rates[side]);
            }
            matches!(experiment.findings()[0], Finding::Better(_) | Finding::Worse(_))
        })
    };
    (0..200).filter(is_called).count()
}

#[test]
fn daily_looks_seldom_find_what_is_not_there_and_mostly_what_is() {
    let (by_chance, rightly) = (called([10, 10]), called([10, 14]));
    assert!(by_chance <= 10 && rightly >= 180, "{by_chance} and {rightly} of 200");
}
