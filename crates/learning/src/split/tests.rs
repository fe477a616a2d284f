//! Tests the weights that an adaptive split learns from given counts for three variants.

use super::*;

const VARIANTS: [(&str, bool); 3] = [("a", false), ("b", false), ("c", false)];

/// Each variant's participants, conversions and cost per participant.
fn period(variants: [(u64, u64, f64); 3]) -> PeriodTallies {
    let tally = |(units, goals, cost)| VariantTally {
        units,
        goals,
        sum: to_f64(goals),
        squares: to_f64(goals),
        cost: to_f64(units) * cost,
    };
    variants.map(tally).into()
}

fn check(periods: &[PeriodTallies], variants: &[(&str, bool)], expected: Option<[u32; 3]>) {
    let learned = learn(&periods.iter().collect::<Vec<_>>(), variants, 0.05, None);
    let weights = learned.map(|all| all.iter().map(|one| one.weight).collect::<Vec<_>>());
    let is_near = |(weights, expected): (&Vec<u32>, [u32; 3])| {
        weights.iter().zip(expected).all(|(one, other)| one.abs_diff(other) <= 60)
    };
    assert!(weights.as_ref().zip(expected).map_or(weights.is_some() == expected.is_some(), is_near), "{weights:?}");
}

#[test]
fn each_variant_gets_the_floor_and_its_chance_of_being_the_best() {
    check(&[period([(1_000, 100, 0.0); 3])], &VARIANTS, Some([3_333; 3]));
    check(&[period([(1_000, 100, 0.0), (1_000, 200, 0.0), (1_000, 100, 0.0)])], &VARIANTS, Some([500, 9_000, 500]));
    // One standard error of the difference, which is a chance of 84 %.
    let close = period([(20_000, 1_970, 0.0), (20_000, 2_030, 0.0), (20_000, 2_000, 0.5)]);
    check(&[close], &VARIANTS, Some([1_850, 7_650, 500]));
}

#[test]
fn sending_nothing_wins_if_the_message_costs_more_than_it_earns() {
    check(&[period([(1_000, 100, 0.0), (1_000, 180, 0.2), (1_000, 150, 0.2)])], &VARIANTS, Some([9_000, 500, 500]));
}

#[test]
fn a_good_season_does_not_favour_the_variant_that_had_most_of_it() {
    let winter = period([(1_000, 100, 0.0); 3]);
    let summer = period([(9_000, 2_700, 0.0), (500, 150, 0.0), (500, 150, 0.0)]);
    let learned = learn(&[&winter, &summer], &VARIANTS, 0.05, None).unwrap();
    assert!(learned.iter().all(|one| (one.outcome - 0.2538).abs() < 1e-3 && one.weight > 2_500), "{learned:?}");
}

#[test]
fn a_stopped_variant_does_not_compete_and_needs_no_data() {
    let variants = [("a", false), ("b", true), ("c", false)];
    check(&[period([(1_000, 100, 0.0), (20, 20, 0.0), (1_000, 100, 0.0)])], &variants, Some([5_000, 500, 5_000]));
}

#[test]
fn too_little_data_gives_no_weights() {
    check(&[], &VARIANTS, None);
    check(&[period([(1_000, 100, 0.0), (99, 50, 0.0), (1_000, 100, 0.0)])], &VARIANTS, None);
    check(&[period([(1_000, 8, 0.0); 3])], &VARIANTS, None);
}

#[test]
fn the_quality_compares_what_happened_with_the_fixed_weights() {
    let learned = period([(100, 10, 0.0), (800, 160, 0.0), (100, 10, 0.0)]);
    let incomplete = period([(0, 0, 0.0); 3]);
    let FitQuality { fit, baseline, cases, .. } = quality(&[&learned, &incomplete], &[0.5, 0.25, 0.25], "").unwrap();
    assert_eq!((to_parts(fit), to_parts(baseline), cases), (1_800, 1_250, 1_000));
}
