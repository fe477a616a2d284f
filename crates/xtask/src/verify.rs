//! `cargo xtask verify`: all checks that must pass before a change is merged. It modifies no source file.
//!
//! The stages run cheapest first, and continue after a failure, so that one run shows all problems.

mod dependencies;

use std::path::Path;
use std::process::Command;

use crate::stage::{StageOutcome, cargo, summarize, timed};
use crate::suite::{Suite, TestOptions, Tier};
use crate::{bench_quick, tidy};

/// Fails if the lock file of `benches/peers` is stale. That workspace is not built here, but it depends on crates of
/// this one.
const PEERS_LOCK_FILE: [&str; 5] = ["tree", "--locked", "--depth=0", "--manifest-path", "benches/peers/Cargo.toml"];

const LINTS: [&str; 5] = ["clippy", "--locked", "--workspace", "--all-targets", "--keep-going"];

/// Checks and builds the Python and TypeScript clients.
const CLIENTS: &str = "clients/check";

/// Returns whether every stage passed.
pub fn run(root: &Path) -> anyhow::Result<bool> {
    let mut outcomes = lint(root)?;
    for suite in [Suite::Quick, Suite::Slow] {
        outcomes.extend(suite.run(root, &TestOptions::default())?);
    }
    if Tier::current() == Tier::Full {
        outcomes.push(timed("cargo xtask bench-quick".to_owned(), || bench_quick::run(root, false))?);
    }
    Ok(summarize(&outcomes))
}

/// `cargo xtask lint`: the stages that run no test.
pub fn lint(root: &Path) -> anyhow::Result<Vec<StageOutcome>> {
    Ok(vec![
        cargo(root, &["fmt", "--all", "--check"])?,
        timed("cargo xtask tidy".to_owned(), || tidy::run(root))?,
        dependencies::run(root)?,
        cargo(root, &PEERS_LOCK_FILE)?,
        timed(CLIENTS.to_owned(), || Ok(Command::new(root.join(CLIENTS)).status()?.success()))?,
        cargo(root, &[&LINTS, Tier::current().features(), &["--", "--deny=warnings"]].concat())?,
    ])
}
