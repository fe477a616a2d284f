//! `cargo xtask verify`: everything that must hold before a change is merged. Reads only.
//!
//! Every stage runs even if an earlier one failed, cheapest first, so that one run shows all there is to repair.

mod dependencies;
mod lints;

use std::path::{Path, PathBuf};

use crate::stage::{self, cargo, command, summarize, timed};
use crate::tidy;

/// Returns whether every stage passed.
pub fn run(root: &Path) -> anyhow::Result<bool> {
    let test = ["test", "--workspace", "--all-features", "--locked", "--no-fail-fast"];
    let outcomes = [
        cargo(root, &["fmt", "--all", "--check"])?,
        timed("cargo xtask tidy".to_owned(), || tidy::run(root))?,
        dependencies::run(root)?,
        timed(lints::REPEATED_BY.to_owned(), || lints::run(root))?,
        // The stage before has built it: cargo alone would do so again, for a program that is built without tests has other features.
        timed(command(&test), || stage::run(lints::linted(root).args(test).env("BATON_BINARY", built_beside()?)))?,
    ];
    Ok(summarize(&outcomes))
}

/// The `baton` that is built into the folder of this program.
fn built_beside() -> anyhow::Result<PathBuf> {
    Ok(std::env::current_exe()?.with_file_name("baton"))
}
