//! Tests with generated scenarios that a waiting enrolment misses nothing, either through a skipped rule evaluation or
//! through a late decision.

use std::ops::Range;
use std::path::Path;

use super::seeds;
use crate::random_scenario::{listeners, random_scenario};
use baton_scenario::{Scenario, decisions, decisions_evaluating_all_rules};

/// The default seeds for each kind of scenario. Set `BATON_SEEDS=from..to` to run others.
const SEEDS: Range<u64> = 0..12;

/// A rule is normally evaluated only when a fact that it reads has changed. Evaluating all rules on every input must
/// give the same decisions.
#[test]
fn evaluating_all_rules_gives_the_same_decisions() {
    let directory = tempfile::tempdir().unwrap();
    for seed in seeds(SEEDS) {
        for text in [listeners::scenario(seed), with_publish_halfway(seed, directory.path()), random_scenario(seed)] {
            let scenario = Scenario::parse(&directory.path().join("made-up.txt"), &text);
            let usual = decisions(&scenario);
            let exhaustive = decisions_evaluating_all_rules(&scenario);
            let [usual, exhaustive] = [usual, exhaustive]
                .map(|decided| decided.unwrap_or_else(|failure| panic!("seed {seed}: {failure}\n{text}")));
            assert_same(seed, "evaluating_all_rules", &text, &usual, &exhaustive);
        }
    }
}

/// The shard is down between all lines of the script, so every timer fires late. Enrolments must take the same branches
/// as with punctual timers.
#[test]
fn late_timers_give_the_same_decisions() {
    for seed in seeds(SEEDS) {
        let text = listeners::scenario(seed);
        let (documents, script) = text.split_once("====\n").unwrap();
        let late = |line: &str| match line.split_once(' ') {
            Some((pause, rest)) if pause.starts_with('+') => format!("{pause} down\n+0s {rest}\n"),
            _ => format!("{line}\n"),
        };
        let late: String = script.lines().map(late).collect();
        let untimed_decisions = |text: &str| {
            let decided = decisions(&parse(text)).unwrap_or_else(|failure| panic!("seed {seed}: {failure}\n{text}"));
            decided.iter().map(|line| without_times(line)).collect::<Vec<_>>()
        };
        assert_same(
            seed,
            "late_timers",
            &text,
            &untimed_decisions(&text),
            &untimed_decisions(&format!("{documents}====\n{late}")),
        );
    }
}

/// Returns a scenario that publishes another scenario's documents halfway. Depending on the seed, running enrolments
/// follow the new version or stay pinned.
fn with_publish_halfway(seed: u64, directory: &Path) -> String {
    let text = listeners::scenario(seed);
    let other = listeners::scenario(seed + 1_000);
    let (documents, _) = other.split_once("====\n").unwrap();
    let policy = if seed.is_multiple_of(3) { "pin" } else { "follow" };
    std::fs::write(
        directory.join("next.yaml"),
        documents.replace("\nsteps:", &format!("\nrunning: {{policy: {policy}}}\nsteps:")),
    )
    .unwrap();
    let lines: Vec<&str> = text.lines().collect();
    let script = lines.iter().position(|line| *line == "====").unwrap();
    let (before, after) = lines.split_at(script + (lines.len() - script) / 2);
    [before, &["+1h publish next.yaml"], after].concat().join("\n") + "\n"
}

fn parse(text: &str) -> Scenario {
    Scenario::parse(Path::new("made-up.txt"), text)
}

/// Removes the time and the `until` attribute from a printed decision.
fn without_times(line: &str) -> String {
    let (_, what) = line.split_once("  ").unwrap();
    what.split_once(" until=").map_or(what, |(what, _)| what).to_owned()
}

#[track_caller]
fn assert_same(seed: u64, test: &str, text: &str, one: &[String], other: &[String]) {
    let differs = (0..one.len().max(other.len())).find(|at| one.get(*at) != other.get(*at));
    let Some(at) = differs else { return };
    let before = one[at.saturating_sub(12)..at].join("\n");
    panic!(
        "seed {seed}:\n{text}\n{before}\neither {:?}\nor     {:?}\nplay it again: BATON_SEEDS={seed}..{} cargo xtask test {test}",
        one.get(at),
        other.get(at),
        seed + 1
    );
}
