//! Runs each check on the small trees in `cases/<check>.txt`, and compares every line that it reports.
//!
//! A case has `>>> case: title`, then `>>> file: path` and the text of each file, then `>>> findings:` and the expected
//! lines. A valid tree expects no lines.

use std::collections::BTreeMap;
use std::path::Path;

use super::checks::{self, TidyCheck};
use super::exceptions;
use super::finding::TidyFinding;
use super::tables::crates::CRATES;
use super::tables::exceptions::TidyException;
use super::tree::SourceTree;

#[derive(Default)]
struct Case {
    title: String,
    files: BTreeMap<String, String>,
    findings: String,
}

#[test]
fn each_check_reports_the_expected_findings() {
    let mut failures = Vec::new();
    for (name, check) in checks::ALL {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("src/tidy/cases/{name}.txt"));
        let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let cases = parse(&text);
        assert!(cases.iter().any(|case| !case.findings.is_empty()), "{name}: no case fails the check");
        assert!(cases.iter().any(|case| case.findings.is_empty()), "{name}: no case passes the check");
        failures.extend(cases.into_iter().filter_map(|case| failure(name, *check, case)));
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Says how the findings of a case differ from what it expects.
fn failure(name: &str, check: TidyCheck, case: Case) -> Option<String> {
    let tree = SourceTree::new(case.files);
    assert!(tree.unreadable.is_empty(), "{name}, {}: {:?}", case.title, tree.unreadable);
    let mut found = check(&tree);
    found.sort();
    let found = found.iter().map(|finding| format!("{finding}\n")).collect::<Vec<_>>().concat();
    (found != case.findings)
        .then(|| format!("{name}: {}\n--- expected\n{}--- found\n{found}", case.title, case.findings))
}

fn parse(text: &str) -> Vec<Case> {
    let mut cases: Vec<Case> = Vec::new();
    let mut current = String::new();
    for line in text.lines() {
        if let Some(title) = line.strip_prefix(">>> case: ") {
            cases.push(Case { title: title.to_owned(), ..Case::default() });
            continue;
        }
        let case = cases.last_mut().expect("a file of cases opens with a case");
        if let Some(section) = line.strip_prefix(">>> ") {
            section.clone_into(&mut current);
        } else if let Some(path) = current.strip_prefix("file: ") {
            let lines = expand_repetition(line);
            case.files.entry(path.to_owned()).or_default().push_str(&lines);
        } else if !line.is_empty() {
            case.findings.push_str(line);
            case.findings.push('\n');
        }
    }
    cases
}

/// Expands `<<< 70 times: text` to 70 lines.
fn expand_repetition(line: &str) -> String {
    let repeat = line.strip_prefix("<<< ").and_then(|rest| rest.split_once(" times: "));
    match repeat {
        Some((times, text)) => format!("{text}\n").repeat(times.parse().expect("a number precedes `times`")),
        None => format!("{line}\n"),
    }
}

#[test]
fn the_table_of_crates_has_no_cycle() {
    for (height, row) in CRATES.iter().enumerate() {
        for known in row.dependencies {
            let below = CRATES[..height].iter().any(|lower| lower.name == *known);
            assert!(below, "`{}` depends on `{known}`, which is not above it in the table", row.name);
        }
    }
}

#[test]
fn a_file_that_does_not_parse_is_a_finding() {
    let tree =
        SourceTree::new([("a.rs".to_owned(), "fn (".to_owned()), ("b/Cargo.toml".to_owned(), "[".to_owned())].into());
    let locations: Vec<(&str, usize)> = tree.unreadable.iter().map(|found| (found.path.as_str(), found.line)).collect();
    assert_eq!(locations, [("a.rs", 1), ("b/Cargo.toml", 1)]);
}

#[test]
fn exceptions_hide_findings_and_unused_ones_are_reported() {
    let found = TidyFinding { check: "unfinished", ..TidyFinding::new("src/stub.rs", 7, "a stub", "finish it") };
    let row = |path| TidyException { check: "unfinished", path, mentions: "stub", reason: "a test" };

    assert_eq!(exceptions::apply(&[row("src/stub.rs")], vec![found.clone()]), []);

    let kept = exceptions::apply(&[row("src/other.rs")], vec![found.clone()]);
    assert_eq!(kept[0], found);
    assert_eq!(kept[1].problem, "the exception from unfinished for `src/other.rs` is unused");
    assert_eq!(kept.len(), 2);
}
