//! Runs the shard simulation: no seed violates an invariant, and each injected bug is detected.

use super::*;

/// The default seeds. Set `BATON_SEEDS=from..to` to run others.
const SEEDS: std::ops::Range<u64> = 0..200;

/// Each edge case must occur at least this often over all seeds.
const CASES_MIN: usize = 10;

#[test]
fn invariants_hold_after_every_step_and_all_work_finishes() {
    let mut total = SimulationSummary::default();
    let seeds = seeds_or(SEEDS);
    for seed in seeds.clone() {
        let run = simulate(seed, None).unwrap_or_else(|found| {
            panic!("{found}\nrepeat it: BATON_SEEDS={seed}..{} cargo xtask test simulation", seed + 1)
        });
        total.steps += run.steps;
        total.epochs += run.epochs;
        total.refused_batches += run.refused_batches;
        total.acknowledged_in_storm += run.acknowledged_in_storm;
        total.attempts += run.attempts;
        total.sends += run.sends;
        total.cases += run.cases;
    }
    if seeds != SEEDS {
        return;
    }
    assert!(total.refused_batches > 0 && total.attempts > total.sends, "nothing went wrong: {total:?}");
    let EdgeCaseCounts {
        lease_regained,
        led_again_in_term,
        led_twice,
        appended_after_refusal: taken_after_refused,
        restarted_in_lease,
    } = total.cases;
    let cases = [lease_regained, led_again_in_term, led_twice, taken_after_refused, restarted_in_lease];
    assert!(cases.iter().all(|times| *times >= CASES_MIN), "a case was hardly tried: {:?}", total.cases);
}

#[test]
fn each_broken_rule_is_found() {
    let unnoticed = ProtocolBug::FOUND_BY_RANDOM_RUNS.into_iter().filter(|fault| {
        let found = SEEDS.clone().find_map(|seed| simulate(seed, Some(*fault)).err());
        found.is_none()
    });
    assert_eq!(unnoticed.collect::<Vec<_>>(), []);
}

/// The seeds in `BATON_SEEDS`, if it is set.
pub(super) fn seeds_or(usual: std::ops::Range<u64>) -> std::ops::Range<u64> {
    let chosen = std::env::var("BATON_SEEDS").ok();
    let range = chosen.as_deref().and_then(|text| text.split_once(".."));
    range.map_or(usual, |(from, to)| from.parse().unwrap()..to.parse().unwrap())
}

/// A leader serves stale reads if restarted replicas vote at once, or if it ignores its lease.
#[test]
fn a_voter_that_forgets_its_lease_makes_reads_stale() {
    for fault in [None, Some(ProtocolBug::VotesAfterRestart), Some(ProtocolBug::ReadsWithoutLease)] {
        let found = (0..8).find_map(|seed| vote_after_restart(seed, fault).err());
        assert_eq!(
            found.as_ref().is_some_and(|found| found.contains("stale")),
            fault.is_some(),
            "{fault:?}: {found:?}"
        );
    }
}
