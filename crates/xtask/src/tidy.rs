//! `cargo xtask tidy`: the project rules that the compiler cannot check.
//!
//! A check is a function from the tree (all tracked text files, parsed) to findings. It reads no files itself, so tests
//! give it small trees written as text (`cases/`). The rules' data is in `tables/`. A legitimate deviation is listed
//! with its reason in `tables/exceptions.rs`, and unused exceptions are reported.

mod checks;
mod command_line;
mod exceptions;
mod finding;
mod imports;
mod markdown;
mod member;
mod shell;
mod source;
mod tables;
mod tokens;
mod tree;

#[cfg(test)]
mod tests;

use std::path::Path;

pub use command_line::flag_names;
use finding::TidyFinding;
use tables::exceptions::EXCEPTIONS;
use tree::SourceTree;

/// Prints each violation as `path:line: problem; remedy`. Returns whether there are none.
pub fn run(root: &Path) -> anyhow::Result<bool> {
    let tree = SourceTree::read(root, ".")?;
    let findings = exceptions::apply(EXCEPTIONS, inspect(&tree));
    for finding in &findings {
        println!("{finding}");
    }
    println!("tidy: {} files, {} checks, {} findings", tree.files.len(), checks::ALL.len(), findings.len());
    Ok(findings.is_empty())
}

/// Asserts that the manual quotes only subcommands and flags that `program` has. A test of each program calls this,
/// because `tidy` does not build them.
pub fn assert_quoted_commands_exist(program: clap::Command) {
    let manual = SourceTree::read(crate::root(), "*.md").expect("the test runs in a checkout");
    let findings = checks::quoted_commands::check_program(&manual, program);
    assert!(findings.is_empty(), "{:#?}", findings.iter().map(ToString::to_string).collect::<Vec<_>>());
}

/// The findings of all checks, in the order of files and lines.
fn inspect(tree: &SourceTree) -> Vec<TidyFinding> {
    let mut findings: Vec<TidyFinding> = tree.unreadable.clone();
    for (name, check) in checks::ALL {
        findings.extend(check(tree).into_iter().map(|finding| TidyFinding { check: name, ..finding }));
    }
    findings.sort();
    findings.dedup();
    findings
}
