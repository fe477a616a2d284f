//! Checks that the tests and metrics named in Markdown files occur in the sources.

use std::collections::BTreeSet;

use crate::tidy::finding::TidyFinding;
use crate::tidy::tree::SourceTree;

/// A name with this many underscores is assumed to be the project's, and not part of a user's example.
const UNDERSCORES_MIN: usize = 3;
/// The prefix and suffix that `telemetry` and Prometheus add to the name of a metric.
const METRIC: (&str, &str) = ("baton_", "_total");

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let sources = tree.files.iter().filter(|(path, _)| !path.ends_with(".md"));
    let words = sources.flat_map(|(_, text)| text.split(|letter| !is_identifier_char(letter)));
    let words: BTreeSet<&str> = words.filter(|word| word.contains('_')).collect();
    let mut findings = Vec::new();
    for document in &tree.documents {
        for code in document.code.iter().filter(|code| is_name(&code.text)) {
            if !occurs(&words, &code.text) {
                let what = format!("`{}` does not appear in the source code", code.text);
                findings.push(TidyFinding::new(&document.path, code.line, what, "use an existing name"));
            }
        }
    }
    findings
}

fn is_identifier_char(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

fn is_name(code: &str) -> bool {
    let name = code.trim_end_matches('…');
    // Upper-case names may be the user's own constants or environment variables.
    let is_small = |letter: char| is_identifier_char(letter) && !letter.is_ascii_uppercase();
    name.matches('_').count() >= UNDERSCORES_MIN && name.chars().all(is_small)
}

/// Whether `name` is among `words`. A trailing `…` matches any suffix.
fn occurs(words: &BTreeSet<&str>, name: &str) -> bool {
    if let Some(start) = name.strip_suffix('…') {
        return words.range(start..).next().is_some_and(|word| word.starts_with(start));
    }
    let (start, end) = METRIC;
    let metric = name.strip_prefix(start).map(|metric| metric.strip_suffix(end).unwrap_or(metric));
    words.contains(name) || metric.is_some_and(|metric| words.contains(metric))
}
