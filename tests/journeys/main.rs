//! Runs every scenario file in this directory. Part of a file name selects scenarios: `cargo xtask test dedup`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use baton_journey::document::step::TYPE_KEYS;
use baton_journey::text::SourceText;
use baton_scenario::{Scenario, play};
use libtest_mimic::{Arguments, Trial};
use tests::page;

/// Lists the scenarios that cover each keyword of the journey language.
const README: &str = include_str!("README.md");

/// Has an example of every step.
const JOURNEYS: &str = "docs/reference/journeys.md";

/// Has the examples of `running`.
const VERSIONS: &str = "docs/guides/versions.md";

fn main() -> anyhow::Result<ExitCode> {
    let check_documentation =
        || Ok(check_readme().and_then(|()| check_language()).map_err(|error| format!("{error:#}"))?);
    let mut trials = vec![Trial::test("scenarios_and_steps_are_documented", check_documentation)];
    trials.extend(scenarios()?.into_iter().map(trial));
    Ok(libtest_mimic::run(&Arguments::from_args(), trials).exit_code())
}

fn trial(path: PathBuf) -> Trial {
    let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    Trial::test(name.clone(), move || {
        let scenario = Scenario::load(&path).map_err(|error| format!("{error:#}"))?;
        play(&scenario).map_err(|failure| format!("{failure}\n    play it again: cargo xtask test {name}").into())
    })
}

/// Checks that every keyword has a row, every row names a scenario, and every scenario is named.
fn check_readme() -> anyhow::Result<()> {
    for step in TYPE_KEYS {
        let row = README.lines().find(|line| line.starts_with(&format!("| `{step}` |")));
        anyhow::ensure!(row.is_some_and(|row| row.contains(".txt)")), "README.md has no scenario of the step `{step}`");
    }
    for word in language_keywords()? {
        let is_there = |row: &str| row.starts_with("| ") && row.contains(&format!("`{word}`")) && row.contains(".txt)");
        anyhow::ensure!(README.lines().any(is_there), "README.md has no scenario of `{word}`");
    }
    let is_row = |line: &&str| line.starts_with("| ") && !line.ends_with("| Scenarios |");
    for row in README.lines().filter(is_row) {
        anyhow::ensure!(row.contains(".txt)"), "this row of README.md has no scenario: {row}");
    }
    for path in scenarios()? {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        anyhow::ensure!(README.contains(&format!("({name})")), "README.md does not name {name}");
    }
    Ok(())
}

/// Returns all rules, policy checks and `running` policies, taken from the parser's errors for an invalid one.
fn language_keywords() -> anyhow::Result<Vec<String>> {
    let unknown = [
        "kind: Segment\nid: a\nrule: {nothing: 1}",
        "kind: Policy\nid: a\nchecks: [{nothing: 1}]",
        "kind: Journey\nid: a\ncategory: service\nentry: {api: true}\nsteps: [{id: x, exit: x}]\nrunning: {policy: nothing}",
    ];
    let mut words = Vec::new();
    for text in unknown {
        let errors = baton_journey::parse(&SourceText::new("unknown.yaml", text)).err().unwrap_or_default();
        let listed = errors.iter().find_map(|error| Some(error.to_string().split_once("expected ")?.1.to_owned()));
        let listed = listed.ok_or_else(|| anyhow::anyhow!("{errors:?} lists no words"))?;
        let listed = listed.trim_start_matches("one of ").replace(" or ", ", ");
        words.extend(listed.split(", ").map(|word| word.trim_matches('`').to_owned()));
    }
    Ok(words)
}

/// Every step has an example in the manual, and every example parses.
fn check_language() -> anyhow::Result<()> {
    check_examples(JOURNEYS, journey)?;
    check_examples("docs/reference/rules.md", |fields| format!("kind: Segment\nid: a\n{fields}"))?;
    check_examples("docs/reference/policies.md", |checks| format!("kind: Policy\nid: a\nchecks:\n{checks}"))?;
    check_examples("docs/reference/templates.md", str::to_owned)?;
    check_examples("docs/guides/catalogs.md", str::to_owned)?;
    check_examples("docs/guides/codes.md", str::to_owned)?;
    check_running()?;
    let steps: Vec<String> = examples(JOURNEYS).into_iter().filter(|example| example.starts_with("- ")).collect();
    for step in TYPE_KEYS {
        let is_shown = steps.iter().any(|example| has_line(example, &format!("  {step}:")));
        anyhow::ensure!(is_shown, "{JOURNEYS} has no example of the step `{step}`");
    }
    Ok(())
}

/// Parses the YAML examples of a page. `complete` turns an example without a `kind` into a whole document.
fn check_examples(path: &str, complete: impl Fn(&str) -> String) -> anyhow::Result<()> {
    let examples = examples(path);
    anyhow::ensure!(!examples.is_empty(), "{path} has no YAML examples");
    for example in examples {
        let document = if has_line(&example, "kind:") { example } else { complete(&example) };
        parse(path, &document)?;
    }
    Ok(())
}

/// Parses the examples of `running`, which are code blocks or inline code such as `{policy: pin}`.
fn check_running() -> anyhow::Result<()> {
    let text = page::read(VERSIONS);
    let inline = text.split('`').map(|code| code.trim_start_matches("running: "));
    let inline = inline.filter(|code| code.starts_with("{policy: ")).map(|code| format!("running: {code}"));
    let blocks = examples(VERSIONS).into_iter().filter(|example| has_line(example, "running:"));
    let all: Vec<String> = inline.chain(blocks).collect();
    anyhow::ensure!(!all.is_empty(), "{VERSIONS} has no example of `running`");
    for example in all {
        let document = if has_line(&example, "kind:") { example } else { journey(&example) };
        parse(VERSIONS, &document)?;
    }
    Ok(())
}

/// The YAML code blocks of a page, split at `---`.
fn examples(path: &str) -> Vec<String> {
    let text = page::read(path);
    let yaml = page::blocks(&text).into_iter().filter(|(language, _)| *language == "yaml");
    yaml.flat_map(|(_, block)| block.split("\n---\n")).map(str::to_owned).collect()
}

/// A whole journey with the given fields, or with the given list of steps.
fn journey(fragment: &str) -> String {
    let given = if fragment.starts_with("- ") { format!("steps:\n{fragment}") } else { fragment.to_owned() };
    let entry = if has_line(&given, "entry:") { "" } else { "entry: {api: true}\n" };
    let steps = if has_line(&given, "steps:") { "" } else { "steps: [{id: x, exit: done}]\n" };
    format!("kind: Journey\nid: a\ncategory: service\n{entry}{steps}{given}")
}

fn has_line(text: &str, start: &str) -> bool {
    text.lines().any(|line| line.starts_with(start))
}

fn parse(path: &str, document: &str) -> anyhow::Result<()> {
    let parsed = baton_journey::parse(&SourceText::new(path, document));
    parsed.map(drop).map_err(|errors| anyhow::anyhow!("{document}\n{}", errors[0]))
}

/// The scenario files, by name.
fn scenarios() -> anyhow::Result<Vec<PathBuf>> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("journeys");
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "txt") {
            paths.push(path);
        }
    }
    anyhow::ensure!(!paths.is_empty(), "there are no scenarios");
    paths.sort();
    Ok(paths)
}
