//! Runs generated scenarios on a simulated shard, and checks that nothing panics, every decision is consistent, and no
//! frequency cap is exceeded.

mod listening;

use std::ops::Range;
use std::path::Path;

use baton_journey::text::SourceText;
use baton_model::ids::DefinitionsVersion;
use jiff::{SignedDuration, Timestamp};

use super::{CAP_HOURS, CAP_LIMIT, documents, random_scenario, script};
use crate::seeded::SimRng;
use baton_scenario::{Scenario, decisions, sends};

/// The default seeds. Set `BATON_SEEDS=from..to` to run others.
const SEEDS: Range<u64> = 0..40;

/// The seeds for mutated documents. There are more of them, because many mutations are invalid.
const MUTATION_SEEDS: Range<u64> = 0..160;

/// The events that the example documents use.
const EXAMPLE_EVENTS: [&str; 4] = ["Order Completed", "Cart Updated", "Cart Emptied", "Signed Up"];

#[test]
fn made_up_scenarios_keep_invariants_and_caps() {
    let mut total = 0;
    for seed in seeds(SEEDS) {
        let text = random_scenario(seed);
        let scenario = Scenario::parse(Path::new("made-up.txt"), &text);
        let accepted = sends(&scenario).unwrap_or_else(|failure| {
            panic!(
                "seed {seed}: {failure}\n{text}\nplay it again: BATON_SEEDS={seed}..{} cargo xtask test made_up",
                seed + 1
            )
        });
        total += accepted.len();
        for channel in ["email", "sms", "push"] {
            let of_channel: Vec<Timestamp> =
                accepted.iter().filter(|(_, to)| to == channel).map(|(at, _)| *at).collect();
            assert_eq!(first_cap_violation(&of_channel), None, "seed {seed}: {channel} is over its cap\n{text}");
        }
    }
    assert!(total > 0, "no scenario sent anything");
}

/// Returns the end of the first window with more messages than the cap allows. Counts each window naively,
/// independently of the product's code.
fn first_cap_violation(accepted: &[Timestamp]) -> Option<Timestamp> {
    accepted.iter().copied().find(|end| {
        let within = |at: &&Timestamp| {
            let age = end.duration_since(**at);
            age >= SignedDuration::ZERO && age < SignedDuration::from_hours(CAP_HOURS)
        };
        accepted.iter().filter(within).count() > CAP_LIMIT
    })
}

#[test]
fn documents_that_validate_after_a_change_run() {
    let examples = examples();
    let mut played = 0;
    for seed in seeds(MUTATION_SEEDS) {
        let mut rng = SimRng::new(seed);
        let (written, events) = if rng.once_in(2) {
            (examples.clone(), &EXAMPLE_EVENTS)
        } else {
            (documents::generate(&mut rng), &documents::EVENTS)
        };
        let documents = mutate(&mut rng, written);
        if !is_valid(&documents) {
            continue;
        }
        played += 1;
        let text = format!("{documents}====\n{}", script::generate(&mut rng, events));
        if let Err(failure) = sends(&Scenario::parse(Path::new("changed.txt"), &text)) {
            panic!(
                "seed {seed}: {failure}\n{text}\nplay it again: BATON_SEEDS={seed}..{} cargo xtask test after_a_change",
                seed + 1
            );
        }
    }
    assert!(played > 20 || std::env::var("BATON_SEEDS").is_ok(), "only {played} validate");
}

/// Halfway through the script, the journeys are published again without entries, and with the same or different steps.
/// Running enrolments must be unaffected, unless the policy is `follow`.
#[test]
fn pinned_enrolments_are_unaffected_by_a_publish() {
    let directory = tempfile::tempdir().unwrap();
    let mut noticed = 0;
    for seed in seeds(SEEDS) {
        let text = random_scenario(seed);
        let (documents, script) = text.split_once("====\n").unwrap();
        let lines: Vec<&str> = script.lines().collect();
        let (before, after) = lines.split_at(lines.len() / 2);
        let decided = |version: &str| {
            std::fs::write(directory.path().join("next.yaml"), version).unwrap();
            let script = [before, &["+0s publish next.yaml"], after].concat().join("\n");
            let text = format!("{documents}====\n{script}\n");
            let decided = decisions(&Scenario::parse(&directory.path().join("made-up.txt"), &text));
            decided.unwrap_or_else(|failure| panic!("seed {seed}: {failure}\n{text}"))
        };
        let same = decided(&without_entries(documents));
        let other = decided(&with_replaced_steps(documents, "pin"));
        assert_eq!(same, other, "seed {seed}\n{text}");
        noticed += usize::from(decided(&with_replaced_steps(documents, "follow")) != same);
    }
    assert!(noticed > 0 || std::env::var("BATON_SEEDS").is_ok(), "no customer was enrolled");
}

/// Returns the journeys with their entry replaced by an event that never occurs. Leaves out the journey that other
/// journeys start, so that it stays unchanged.
fn without_entries(documents: &str) -> String {
    let journeys = documents.split("---\n").filter(|document| document.starts_with("kind: Journey\n"));
    let closed = journeys.filter(|journey| !journey.contains("entry: {api: true}")).map(|journey| {
        let (head, entry) = journey.split_once("entry: {").unwrap();
        let (entry, rest) = entry.split_once('\n').unwrap();
        let key = if entry.contains("key: ") { ", key: event.properties.key" } else { "" };
        format!("{head}entry: {{event: Never{key}}}\n{rest}")
    });
    closed.collect::<Vec<_>>().join("---\n")
}

/// Like [`without_entries`], but also replaces all steps by an exit, and sets the `policy` for running enrolments.
fn with_replaced_steps(documents: &str, policy: &str) -> String {
    let closed = without_entries(documents);
    let rewritten = closed.split("---\n").map(|journey| {
        let head: String = journey.split_inclusive('\n').take_while(|line| !line.starts_with("reentry: ")).collect();
        format!("{head}running: {{policy: {policy}}}\nsteps: [{{id: elsewhere, exit: changed}}]\n")
    });
    rewritten.collect::<Vec<_>>().join("---\n")
}

/// The example documents, without their comments.
fn examples() -> String {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../journeys");
    let mut paths: Vec<_> = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "yaml"));
    paths.sort();
    let texts = paths.iter().map(|path| std::fs::read_to_string(path).unwrap());
    let all = texts.collect::<Vec<_>>().join("---\n");
    all.split_inclusive('\n').filter(|line| !line.starts_with('#')).collect()
}

/// Replaces the values of a few YAML fields by values that fields of the same name have elsewhere in `text`.
fn mutate(rng: &mut SimRng, mut text: String) -> String {
    for _ in 0..=rng.below(3) {
        let words = word_ranges(&text);
        let fields: Vec<_> = words.windows(2).filter(|pair| text[pair[0].end..pair[1].start] == *": ").collect();
        let [name, value] = fields[rng.below(fields.len())] else { unreachable!("windows of two") };
        let alike: Vec<_> = fields.iter().filter(|field| text[field[0].clone()] == text[name.clone()]).collect();
        let other = text[alike[rng.below(alike.len())][1].clone()].to_owned();
        text.replace_range(value.clone(), &other);
    }
    text
}

/// Returns the byte ranges of the words between whitespace and YAML punctuation.
fn word_ranges(text: &str) -> Vec<Range<usize>> {
    let is_sign = |c: char| c.is_whitespace() || "{}[],:\"|".contains(c);
    let mut start = 0;
    let mut words = Vec::new();
    for piece in text.split(is_sign) {
        words.push(start..start + piece.len());
        // All separators are one byte long.
        start += piece.len() + 1;
    }
    words.retain(|word| !word.is_empty());
    words
}

fn is_valid(documents: &str) -> bool {
    let parsed = baton_journey::parse(&SourceText::new("changed.yaml", documents));
    parsed.is_ok_and(|parsed| baton_journey::publish(&parsed, DefinitionsVersion(1), "400d".parse().unwrap()).is_ok())
}

fn seeds(usual: Range<u64>) -> Range<u64> {
    let chosen = std::env::var("BATON_SEEDS").ok();
    let range = chosen.as_deref().and_then(|text| text.split_once(".."));
    range.map_or(usual, |(from, to)| from.parse().unwrap()..to.parse().unwrap())
}
