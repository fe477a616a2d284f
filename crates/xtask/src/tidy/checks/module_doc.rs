//! Checks that every Rust file begins with a `//!` comment.

use crate::tidy::finding::TidyFinding;
use crate::tidy::tree::SourceTree;

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let silent = tree.sources.iter().filter(|source| !source.text.starts_with("//! "));
    let finding = |path: &str| {
        TidyFinding::new(path, 1, "the first line is not `//!`", "say what the module is and which invariants it keeps")
    };
    silent.map(|source| finding(&source.path)).collect()
}
