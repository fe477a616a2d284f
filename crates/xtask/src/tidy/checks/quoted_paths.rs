//! Checks that the paths quoted in Markdown files exist. A path with a directory must be the suffix of a tracked path.
//! A bare file name could mean any file.

use crate::tidy::finding::TidyFinding;
use crate::tidy::tree::SourceTree;

const SOURCE_EXTENSIONS: &[&str] = &[".rs", ".proto", ".yaml", ".toml", ".txt", ".md"];
/// The prefixes of paths that are on the reader's machine, or are build output.
const EXTERNAL_PREFIXES: &[&str] = &["/", "~", "$", "target/"];

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for document in &tree.documents {
        for code in document.code.iter().filter(|code| is_path(&code.text)) {
            if !tree.paths().any(|path| ends_with(path, &code.text)) {
                let what = format!("no file matches `{}`", code.text);
                findings.push(TidyFinding::new(
                    &document.path,
                    code.line,
                    what,
                    "write the path of an existing file, or its last components",
                ));
            }
        }
    }
    findings
}

fn is_path(code: &str) -> bool {
    code.contains('/')
        && !code.contains([' ', ':'])
        && SOURCE_EXTENSIONS.iter().any(|ending| code.ends_with(ending))
        && !EXTERNAL_PREFIXES.iter().any(|start| code.starts_with(start))
}

/// Whether the last components of `path` match `end`, in which `<name>` and `*` are wildcards.
fn ends_with(path: &str, end: &str) -> bool {
    let mut parts = path.rsplit('/');
    end.trim_start_matches("./").rsplit('/').all(|pattern| parts.next().is_some_and(|part| matches(part, pattern)))
}

fn matches(part: &str, pattern: &str) -> bool {
    let Some((start, rest)) = pattern.split_once(['<', '*']) else { return part == pattern };
    let end = rest.rsplit(['>', '*']).next().unwrap_or_default();
    part.len() >= start.len() + end.len() && part.starts_with(start) && part.ends_with(end)
}
