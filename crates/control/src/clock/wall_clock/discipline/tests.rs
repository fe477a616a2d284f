//! Scripted tests of `ClockDiscipline`, which derives customer time (the time of rules and timers) from machine time
//! (monotonic) and the wall clock. A *step* is a jump of the wall clock by more than 500 ms.
//!
//! All times are in milliseconds. A correct wall clock equals the machine time. The cluster's median is given as of
//! machine time zero, so it equals the offset of the cluster's clocks.

use ScriptLine::{Compare, ExpectTime, ExpectVerdict};
use baton_model::time::from_millis;

use super::*;

/// One action or assertion of a test script.
#[derive(Debug)]
enum ScriptLine {
    /// Asserts customer time: (machine time, wall time, expected customer time).
    ExpectTime(u64, i64, i64),
    /// Records a comparison of the cluster's clocks: (machine time at its start, machine time at its end, wall time at
    /// its end, median).
    Compare(u64, u64, i64, i64),
    /// Asserts whether the clock agrees with the cluster: (machine time, wall time, expected verdict).
    ExpectVerdict(u64, i64, ClockVerdict),
}

fn run(mut discipline: ClockDiscipline, lines: &[ScriptLine]) {
    let at = Duration::from_millis;
    for line in lines {
        match *line {
            ExpectTime(machine, wall, expected) => {
                let got = discipline.now(at(machine), || from_millis(wall));
                assert_eq!(got.as_millisecond(), expected, "{line:?}");
            }
            Compare(began, machine, wall, median) => {
                let comparison = ClockComparison { began: at(began), median: from_millis(median) };
                discipline.record_comparison(comparison, at(machine), from_millis(wall));
            }
            ExpectVerdict(machine, wall, verdict) => {
                assert_eq!(discipline.verdict(at(machine), from_millis(wall)), verdict, "{line:?}");
            }
        }
    }
}

/// Runs a node without peers through lines of (machine time, wall time, expected customer time).
fn run_standalone(lines: &[(u64, i64, i64)]) {
    let lines: Vec<ScriptLine> =
        lines.iter().map(|(machine, wall, expected)| ExpectTime(*machine, *wall, *expected)).collect();
    run(ClockDiscipline::new(from_millis(0), ClockReference::Standalone), &lines);
}

/// Runs a script on a node with peers, whose wall clock initially shows `start`.
fn run_with_peers(start: i64, lines: &[ScriptLine]) {
    run(ClockDiscipline::new(from_millis(start), ClockReference::Peers), lines);
}

fn differs(by: i64) -> ClockVerdict {
    ClockVerdict::Differs(SignedDuration::from_millis(by))
}

#[test]
fn a_small_difference_is_slewed_by_a_tenth_at_most() {
    run_standalone(&[(1_000, 1_050, 1_050), (2_000, 2_400, 2_150), (3_000, 3_400, 3_250), (4_000, 3_900, 4_150)]);
}

#[test]
fn lasting_step_is_adopted() {
    run_standalone(&[(1_000, 61_000, 1_000), (3_000, 63_000, 3_000), (5_900, 65_900, 5_900), (6_000, 66_000, 66_000)]);
}

#[test]
fn reverted_step_is_ignored() {
    run_standalone(&[
        (1_000, 61_000, 1_000),
        (5_000, 65_000, 5_000),
        (5_500, 5_500, 5_500),
        (6_000, 66_000, 6_000),
        (9_000, 9_000, 9_000),
    ]);
}

#[test]
fn customer_time_stops_instead_of_going_back() {
    // The wall clock is set back by 10 s. Once the step is adopted, customer time stops until the wall clock catches
    // up.
    run_standalone(&[(10_000, 0, 10_000), (15_000, 5_000, 10_000), (19_000, 9_000, 10_000), (21_000, 11_000, 11_000)]);
}

#[test]
fn wall_clock_is_ignored_between_samples() {
    run_standalone(&[(100, 100, 100), (150, 9_999, 150), (199, 0, 199)]);
}

#[test]
fn step_of_all_clocks_is_adopted() {
    run_with_peers(
        0,
        &[
            ExpectVerdict(0, 0, ClockVerdict::NotCompared),
            Compare(900, 1_000, 1_000, 20),
            ExpectVerdict(1_000, 1_000, ClockVerdict::Agrees),
            ExpectTime(2_000, 62_000, 2_000),
            // The other nodes' clocks have made the same step.
            Compare(2_100, 2_200, 62_200, 60_030),
            ExpectTime(2_200, 62_200, 62_200),
            ExpectVerdict(2_200, 62_200, ClockVerdict::Agrees),
        ],
    );
}

#[test]
fn step_of_only_the_local_clock_is_ignored() {
    run_with_peers(
        0,
        &[
            Compare(0, 100, 100, 0),
            ExpectTime(2_000, 602_000, 2_000),
            Compare(2_100, 2_200, 602_200, 0),
            ExpectTime(10_000, 610_000, 10_000),
            ExpectVerdict(10_000, 610_000, differs(600_000)),
            ExpectTime(60_000, 660_000, 60_000),
            // The clock is right again.
            ExpectTime(70_000, 70_000, 70_000),
            ExpectVerdict(70_000, 70_000, ClockVerdict::Agrees),
        ],
    );
}

#[test]
fn comparison_begun_before_a_step_does_not_confirm_it() {
    run_with_peers(
        0,
        &[
            Compare(0, 100, 100, 0),
            // The step is seen during the first comparison, so some of its readings may predate the step.
            ExpectTime(2_000, 62_000, 2_000),
            Compare(1_900, 2_050, 62_050, 60_000),
            ExpectTime(3_000, 63_000, 3_000),
            Compare(3_100, 3_150, 63_150, 60_000),
            ExpectTime(3_200, 63_200, 63_200),
        ],
    );
}

#[test]
fn clock_that_was_never_validated_may_go_back() {
    // The clock starts ten minutes ahead. No decision uses it, so customer time may go back when it is corrected.
    run_with_peers(
        600_000,
        &[
            Compare(0, 100, 600_100, 0),
            ExpectVerdict(100, 600_100, differs(600_000)),
            ExpectTime(5_000, 605_000, 605_000),
            ExpectTime(6_000, 6_000, 606_000),
            ExpectVerdict(6_000, 6_000, differs(600_000)),
            Compare(6_100, 6_200, 6_200, 0),
            ExpectTime(6_200, 6_200, 6_200),
            ExpectVerdict(6_200, 6_200, ClockVerdict::Agrees),
        ],
    );
}

#[test]
fn validated_clock_stops_instead_of_going_back() {
    run_with_peers(
        0,
        &[
            Compare(0, 100, 100, 0),
            ExpectTime(20_000, 10_000, 20_000),
            // All clocks were set back by 10 s.
            Compare(20_100, 20_200, 10_200, -10_000),
            ExpectTime(25_000, 15_000, 20_000),
            ExpectTime(31_000, 21_000, 21_000),
        ],
    );
}

#[test]
fn node_with_peers_adopts_no_step_without_a_comparison() {
    run_with_peers(
        0,
        &[
            ExpectTime(1_000, 61_000, 1_000),
            ExpectTime(100_000, 160_000, 100_000),
            ExpectVerdict(0, 0, ClockVerdict::NotCompared),
        ],
    );
}

#[test]
fn drift_from_the_median_is_detected() {
    run_with_peers(
        0,
        &[
            Compare(0, 100, 100, 0),
            ExpectTime(10_000, 10_400, 10_400),
            ExpectVerdict(10_000, 10_400, ClockVerdict::Agrees),
            ExpectTime(20_000, 20_800, 20_800),
            ExpectVerdict(20_000, 20_800, differs(800)),
            // The wall clock is within tolerance again, but customer time slews towards it slowly and still differs.
            ExpectTime(21_000, 21_400, 21_700),
            ExpectVerdict(21_000, 21_400, differs(700)),
        ],
    );
}
