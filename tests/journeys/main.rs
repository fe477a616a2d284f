//! Plays every scenario file beside this one. A file name, or part of one, plays only those:
//! `cargo test -p tests --test journeys -- dedup`.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use baton_journey::document::step::TYPE_KEYS;
use baton_journey::text::Source;
use baton_testkit::scenario::{Scenario, play};

/// Says for each word of the language where it is played.
const README: &str = include_str!("README.md");

/// Says how each of them is written.
const LANGUAGE: &str = include_str!("../../docs/journeys.md");

/// The name under which nextest runs all scenarios as one test.
const ALL: &str = "all_scenarios";

fn main() -> anyhow::Result<ExitCode> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let has = |flag: &str| arguments.iter().any(|argument| argument == flag);
    let mut out = std::io::stdout();
    if has("--list") {
        if !has("--ignored") {
            writeln!(out, "{ALL}: test")?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    check_readme()?;
    check_language()?;
    let wanted: Vec<String> =
        arguments.into_iter().filter(|argument| !argument.starts_with('-') && argument != ALL).collect();
    let (mut passed, mut failed) = (0, 0);
    for path in scenarios(&wanted)? {
        match play(&Scenario::load(&path)?) {
            Ok(()) => passed += 1,
            Err(failure) => {
                failed += 1;
                let name = path.file_stem().unwrap_or_default().display();
                writeln!(out, "{failure}\n    play it again: cargo test -p tests --test journeys -- {name}\n")?;
            }
        }
    }
    writeln!(out, "{passed} scenarios passed, {failed} failed")?;
    anyhow::ensure!(passed + failed > 0, "no scenario has a name with {wanted:?} in it");
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Every word of the language has a row, every row names a scenario, and every scenario is named.
fn check_readme() -> anyhow::Result<()> {
    for step in TYPE_KEYS {
        let row = README.lines().find(|line| line.starts_with(&format!("| `{step}` |")));
        anyhow::ensure!(row.is_some_and(|row| row.contains(".txt)")), "README.md has no scenario of the step `{step}`");
    }
    for word in words()? {
        let is_there = |row: &str| row.starts_with("| ") && row.contains(&format!("`{word}`")) && row.contains(".txt)");
        anyhow::ensure!(README.lines().any(is_there), "README.md has no scenario of `{word}`");
    }
    let is_row =
        |line: &&str| line.starts_with("| ") && !line.ends_with("| scenario |") && !line.ends_with("| scenarios |");
    for row in README.lines().filter(is_row) {
        anyhow::ensure!(row.contains(".txt)"), "this row of README.md has no scenario: {row}");
    }
    for path in scenarios(&[])? {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        anyhow::ensure!(README.contains(&format!("({name})")), "README.md does not name {name}");
    }
    Ok(())
}

/// Every rule, check of a policy and way of `running`, as the parser lists them for somebody who writes none of them.
fn words() -> anyhow::Result<Vec<String>> {
    let unknown = [
        "kind: Segment\nid: a\nrule: {nothing: 1}",
        "kind: Policy\nid: a\nchecks: [{nothing: 1}]",
        "kind: Journey\nid: a\ncategory: service\nentry: {api: true}\nsteps: [{id: x, exit: x}]\nrunning: {policy: nothing}",
    ];
    let mut words = Vec::new();
    for text in unknown {
        let errors = baton_journey::parse(&Source::new("unknown.yaml", text)).err().unwrap_or_default();
        let listed = errors.iter().find_map(|error| Some(error.to_string().split_once("write ")?.1.to_owned()));
        let listed = listed.ok_or_else(|| anyhow::anyhow!("{errors:?} lists no words"))?;
        let listed = listed.trim_start_matches("one of ").replace(" or ", ", ");
        words.extend(listed.split(", ").map(|word| word.trim_matches('`').to_owned()));
    }
    Ok(words)
}

/// Every step is written somewhere, and every example is read as the part of a document that its table is about.
fn check_language() -> anyhow::Result<()> {
    let journey = "kind: Journey\nid: a\ncategory: service\n";
    let (steps, entry) = ("steps: [{id: x, exit: done}]", "entry: {api: true}");
    let mut table = "";
    for line in LANGUAGE.lines() {
        let mut cells = line.split(" | ").map(|cell| cell.trim_start_matches("| ").trim());
        let (Some(first), Some(_)) = (cells.next(), cells.next()) else {
            table = if line.starts_with('|') { table } else { "" };
            continue;
        };
        let Some(example) = first.strip_prefix('`').and_then(|first| first.strip_suffix('`')) else {
            table = first;
            continue;
        };
        let text = match table {
            "" => {
                table = example;
                continue;
            }
            "entry" => format!("{journey}entry: {example}\n{steps}"),
            "running" => format!("{journey}{entry}\nrunning: {example}\n{steps}"),
            "step" => format!("{journey}{entry}\nsteps:\n  - id: x\n    {example}"),
            "rule" => format!("kind: Segment\nid: a\nrule: {example}"),
            "check" => format!("kind: Policy\nid: a\nchecks:\n  - {example}"),
            _ => continue,
        };
        let parsed = baton_journey::parse(&Source::new("docs/journeys.md", &text));
        parsed.map_err(|errors| anyhow::anyhow!("{text}\n{}", errors[0]))?;
    }
    for step in TYPE_KEYS {
        anyhow::ensure!(LANGUAGE.contains(&format!("| `{step}: ")), "docs/journeys.md does not say what `{step}` does");
    }
    Ok(())
}

/// The scenario files, by name.
fn scenarios(wanted: &[String]) -> anyhow::Result<Vec<PathBuf>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("journeys");
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let is_wanted = wanted.is_empty() || wanted.iter().any(|wanted| name.contains(wanted.as_str()));
        if is_wanted && path.extension().is_some_and(|extension| extension == "txt") {
            paths.push(path);
        }
    }
    paths.sort();
    Ok(paths)
}
