//! Bans vague file names such as `utils`. A file is named after the concept that it contains.

use crate::tidy::finding::TidyFinding;
use crate::tidy::tree::SourceTree;

const VAGUE_NAMES: &[&str] = &["common", "helper", "helpers", "manager", "misc", "shared", "types", "util", "utils"];

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for source in &tree.sources {
        let mut parts = source.path.split('/').map(|part| part.trim_end_matches(".rs"));
        if let Some(name) = parts.find(|part| VAGUE_NAMES.contains(part)) {
            let what = format!("`{name}` is too generic a name");
            findings.push(TidyFinding::new(
                &source.path,
                1,
                what,
                "keep one concept in each file, and name the file after it",
            ));
        }
    }
    findings
}
