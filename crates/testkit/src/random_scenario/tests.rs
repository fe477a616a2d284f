//! Whatever documents say and people do: nothing panics, every decision holds together, no cap is exceeded.

mod listening;

use std::ops::Range;
use std::path::Path;

use baton_journey::text::SourceText;
use baton_model::ids::DefinitionsVersion;
use jiff::{SignedDuration, Timestamp};

use super::{CAP_HOURS, CAP_LIMIT, documents, random_scenario, script};
use crate::seeded::Seeded;
use baton_scenario::{Scenario, decisions, sends};

/// How many made-up scenarios are played; `BATON_SEEDS` plays others, as `from..to`.
const SEEDS: Range<u64> = 0..40;

/// How many sets of documents are changed. Many do not validate any more.
const CHANGED_SEEDS: Range<u64> = 0..160;

/// What happens in the example documents.
const EXAMPLE_EVENTS: [&str; 4] = ["Order Completed", "Cart Updated", "Cart Emptied", "Signed Up"];

#[test]
fn no_made_up_scenario_breaks_a_rule() {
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
            assert_eq!(crowded(&of_channel), None, "seed {seed}: {channel} is over its cap\n{text}");
        }
    }
    assert!(total > 0, "no scenario sent anything");
}

/// The first instant at which a window ends that holds more than the cap allows: each instant is counted anew, by hand.
fn crowded(accepted: &[Timestamp]) -> Option<Timestamp> {
    accepted.iter().copied().find(|end| {
        let within = |at: &&Timestamp| {
            let age = end.duration_since(**at);
            age >= SignedDuration::ZERO && age < SignedDuration::from_hours(CAP_HOURS)
        };
        accepted.iter().filter(within).count() > CAP_LIMIT
    })
}

#[test]
fn whatever_validates_after_a_change_can_be_played() {
    let examples = examples();
    let mut played = 0;
    for seed in seeds(CHANGED_SEEDS) {
        let mut seeded = Seeded::new(seed);
        let (written, events) = if seeded.once_in(2) {
            (examples.clone(), &EXAMPLE_EVENTS)
        } else {
            (documents::write(&mut seeded), &documents::EVENTS)
        };
        let documents = changed(&mut seeded, written);
        if !is_valid(&documents) {
            continue;
        }
        played += 1;
        let text = format!("{documents}====\n{}", script::write(&mut seeded, events));
        if let Err(failure) = sends(&Scenario::parse(Path::new("changed.txt"), &text)) {
            panic!(
                "seed {seed}: {failure}\n{text}\nplay it again: BATON_SEEDS={seed}..{} cargo xtask test after_a_change",
                seed + 1
            );
        }
    }
    assert!(played > 20 || std::env::var("BATON_SEEDS").is_ok(), "only {played} validate");
}

/// In the middle of a life the journeys are published anew: nobody enters any more, and the steps are the same, or others. Those who
/// are enrolled must not notice, unless they are told to follow.
#[test]
fn a_pinned_enrolment_finishes_as_it_began_whatever_is_published() {
    let folder = tempfile::tempdir().unwrap();
    let mut noticed = 0;
    for seed in seeds(SEEDS) {
        let text = random_scenario(seed);
        let (documents, script) = text.split_once("====\n").unwrap();
        let lines: Vec<&str> = script.lines().collect();
        let (before, after) = lines.split_at(lines.len() / 2);
        let decided = |version: &str| {
            std::fs::write(folder.path().join("next.yaml"), version).unwrap();
            let script = [before, &["+0s publish next.yaml"], after].concat().join("\n");
            let text = format!("{documents}====\n{script}\n");
            let decided = decisions(&Scenario::parse(&folder.path().join("made-up.txt"), &text));
            decided.unwrap_or_else(|failure| panic!("seed {seed}: {failure}\n{text}"))
        };
        let same = decided(&closed(documents));
        let other = decided(&rewritten(documents, "pin"));
        assert_eq!(same, other, "seed {seed}\n{text}");
        noticed += usize::from(decided(&rewritten(documents, "follow")) != same);
    }
    assert!(noticed > 0 || std::env::var("BATON_SEEDS").is_ok(), "nobody was enrolled");
}

/// The journeys among documents, entered by an event that never comes; but for the one that others start, which stays as it is.
fn closed(documents: &str) -> String {
    let journeys = documents.split("---\n").filter(|document| document.starts_with("kind: Journey\n"));
    let closed = journeys.filter(|journey| !journey.contains("entry: {api: true}")).map(|journey| {
        let (head, entry) = journey.split_once("entry: {").unwrap();
        let (entry, rest) = entry.split_once('\n').unwrap();
        let key = if entry.contains("key: ") { ", key: event.properties.key" } else { "" };
        format!("{head}entry: {{event: Never{key}}}\n{rest}")
    });
    closed.collect::<Vec<_>>().join("---\n")
}

/// The same, with nothing left of what the journeys did.
fn rewritten(documents: &str, policy: &str) -> String {
    let closed = closed(documents);
    let rewritten = closed.split("---\n").map(|journey| {
        let head: String = journey.split_inclusive('\n').take_while(|line| !line.starts_with("reentry: ")).collect();
        format!("{head}running: {{policy: {policy}}}\nsteps: [{{id: elsewhere, exit: changed}}]\n")
    });
    rewritten.collect::<Vec<_>>().join("---\n")
}

/// The example documents, without their comments.
fn examples() -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../journeys");
    let mut paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "yaml"));
    paths.sort();
    let texts = paths.iter().map(|path| std::fs::read_to_string(path).unwrap());
    let all = texts.collect::<Vec<_>>().join("---\n");
    all.split_inclusive('\n').filter(|line| !line.starts_with('#')).collect()
}

/// Gives a few fields of a text the values that fields of their name have elsewhere.
fn changed(seeded: &mut Seeded, mut text: String) -> String {
    for _ in 0..=seeded.below(3) {
        let words = words(&text);
        let fields: Vec<_> = words.windows(2).filter(|pair| text[pair[0].end..pair[1].start] == *": ").collect();
        let [name, value] = fields[seeded.below(fields.len())] else { unreachable!("windows of two") };
        let alike: Vec<_> = fields.iter().filter(|field| text[field[0].clone()] == text[name.clone()]).collect();
        let other = text[alike[seeded.below(alike.len())][1].clone()].to_owned();
        text.replace_range(value.clone(), &other);
    }
    text
}

/// Where the words of a text are: what stands between spaces and the signs of YAML.
fn words(text: &str) -> Vec<Range<usize>> {
    let is_sign = |c: char| c.is_whitespace() || "{}[],:\"|".contains(c);
    let mut start = 0;
    let mut words = Vec::new();
    for piece in text.split(is_sign) {
        words.push(start..start + piece.len());
        // All signs are one byte long.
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
