//! Nobody who waits overlooks anything: not because a rule was not evaluated, and not because a decision came late.

use std::ops::Range;
use std::path::Path;

use super::seeds;
use crate::random_scenario::{listeners, random_scenario};
use baton_scenario::{Scenario, decisions, decisions_asking_everybody};

/// How many scenarios of each kind are played; `BATON_SEEDS` plays others, as `from..to`.
const SEEDS: Range<u64> = 0..12;

/// Usually a rule is evaluated when a fact has changed that it reads. Whoever evaluates all of them with every input comes to the same.
#[test]
fn whoever_asks_every_rule_each_time_decides_alike() {
    let folder = tempfile::tempdir().unwrap();
    for seed in seeds(SEEDS) {
        for text in [listeners::scenario(seed), edited(seed, folder.path()), random_scenario(seed)] {
            let scenario = Scenario::parse(&folder.path().join("made-up.txt"), &text);
            let usual = decisions(&scenario);
            let asked = decisions_asking_everybody(&scenario);
            let [usual, asked] = [usual, asked]
                .map(|decided| decided.unwrap_or_else(|failure| panic!("seed {seed}: {failure}\n{text}")));
            assert_same(seed, "asks_every_rule", &text, &usual, &asked);
        }
    }
}

/// Before each line the shard had no leader since the line above, so whatever was due is late. Everybody goes the ways that they would
/// have gone in time.
#[test]
fn whoever_decides_late_decides_alike() {
    for seed in seeds(SEEDS) {
        let text = listeners::scenario(seed);
        let (documents, script) = text.split_once("====\n").unwrap();
        let late = |line: &str| match line.split_once(' ') {
            Some((pause, rest)) if pause.starts_with('+') => format!("{pause} down\n+0s {rest}\n"),
            _ => format!("{line}\n"),
        };
        let late: String = script.lines().map(late).collect();
        let ways = |text: &str| {
            let decided = decisions(&parse(text)).unwrap_or_else(|failure| panic!("seed {seed}: {failure}\n{text}"));
            decided.iter().map(|line| way(line)).collect::<Vec<_>>()
        };
        assert_same(seed, "decides_late", &text, &ways(&text), &ways(&format!("{documents}====\n{late}")));
    }
}

/// A scenario in which the documents of another one are published half-way, and running enrolments go on under them, or do not.
fn edited(seed: u64, folder: &Path) -> String {
    let text = listeners::scenario(seed);
    let other = listeners::scenario(seed + 1_000);
    let (documents, _) = other.split_once("====\n").unwrap();
    let policy = if seed.is_multiple_of(3) { "pin" } else { "follow" };
    std::fs::write(
        folder.join("next.yaml"),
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

/// What a line says apart from when it was and what is next.
fn way(line: &str) -> String {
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
