//! Tests the fitting of scores on counts whose correct points are known.

use super::*;

/// Builds a training and a test group of `customers` for each `(signal bits, percentage with the outcome)`.
fn patterns(customers: u64, shares: &[(u64, u64)]) -> Vec<SignalPattern> {
    let both = |&(signals, share): &(u64, u64)| {
        [false, true].map(|is_test| SignalPattern { signals, is_test, customers, outcomes: customers * share / 100 })
    };
    shares.iter().flat_map(both).collect()
}

fn points(fit: &ScoreFit) -> Vec<i32> {
    [fit.base].into_iter().chain(fit.signals.iter().map(|signal| signal.points)).collect()
}

#[test]
fn points_are_the_doublings_of_the_odds() {
    // The odds are 1, 4, 1/4 and 1.
    let counts = patterns(1_000_000, &[(0b00, 50), (0b01, 80), (0b10, 20), (0b11, 50)]);
    let LearnedScore { fit, quality, .. } = learn(&counts, &["up", "down", "never"], "", None).unwrap();
    assert_eq!(points(&fit), [0, 200, -200, 0]);
    let results: Vec<_> = quality.iter().map(|it| format!("{} {}", it.fit, it.baseline)).collect();
    assert_eq!(results, ["0.725 0.65", "0.5 0.5"]);

    let later = patterns(1_000_000, &[(0b00, 60), (0b01, 90), (0b10, 30), (0b11, 60)]);
    let LearnedScore { quality, change, .. } = learn(&later, &["up", "down", "never"], "", Some(&fit)).unwrap();
    assert_eq!(format!("{} {} {change:.1}", quality[1].fit, quality[1].baseline), "0.5 0.6 0.1");
}

#[test]
fn signals_that_are_never_wrong_or_always_equal_get_finite_points() {
    let fit = learn(&patterns(5_000_000, &[(0b00, 0), (0b11, 100)]), &["one", "same"], "", None).unwrap().fit;
    assert_eq!(fit.signals[0].points, fit.signals[1].points);
    assert!(fit.chance(0b11) > 0.999 && fit.chance(0b00) < 0.001 && fit.signals[0].points < 5_000, "{fit:?}");
}

#[test]
fn too_few_outcomes_give_no_fit() {
    for share in [1, 99] {
        assert_eq!(learn(&patterns(1_000, &[(0, share), (1, share)]), &["a"], "", None), None);
    }
}
