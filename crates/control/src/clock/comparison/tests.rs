//! Tests how the clocks of nodes are read and reduced to a median. All times are in milliseconds.

use super::*;

/// Asserts the median of these clocks in a cluster of `nodes` nodes. `None` means that there are too few readings.
fn assert_median(own: i64, peers: &[i64], nodes: usize, median: Option<i64>) {
    let peers: Vec<Timestamp> = peers.iter().map(|peer| from_millis(*peer)).collect();
    let comparison = ClockComparison::from_readings(Duration::ZERO, [&peers[..], &[from_millis(own)]].concat(), nodes);
    let got = comparison.map(|comparison| comparison.median.as_millisecond());
    assert_eq!(got, median, "{own} among {peers:?} of {nodes}");
}

#[test]
fn one_wrong_clock_does_not_skew_the_median() {
    assert_median(0, &[10, 20], 3, Some(10));
    assert_median(600_000, &[10, 20], 3, Some(20));
    assert_median(-600_000, &[10, 20], 3, Some(10));
    assert_median(5, &[1, 2, 3, 4], 5, Some(3));
    // With only two clocks, either could be the wrong one, so the median is their midpoint.
    assert_median(0, &[600_000], 3, Some(300_000));
    assert_median(-3, &[-6], 2, Some(-4));
}

#[test]
fn comparison_needs_readings_from_a_majority() {
    assert_median(0, &[], 2, None);
    assert_median(0, &[], 3, None);
    assert_median(0, &[10], 4, None);
    assert_median(0, &[10], 5, None);
    assert_median(0, &[10, 20], 5, Some(10));
    assert_median(7, &[], 1, Some(7));
}

#[test]
fn reading_assumes_the_middle_of_the_round_trip() {
    // A reading is the peer's wall time (5,000) minus the local monotonic time. Round trips over 400 ms are discarded.
    let read = |sent_at, received_at| {
        let at = |millis| Duration::from_millis(millis);
        reading(at(sent_at), at(received_at), from_millis(5_000)).map(Timestamp::as_millisecond)
    };
    assert_eq!(read(1_000, 1_000), Some(4_000));
    assert_eq!(read(1_000, 1_400), Some(3_800));
    assert_eq!(read(1_000, 1_401), None);
}
