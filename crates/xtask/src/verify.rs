//! `cargo xtask verify`: everything that must hold before a change is merged. Reads only.
//!
//! Every stage runs even if an earlier one failed, cheapest first, so that one run shows all there is to repair.

mod dependencies;
mod lints;

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::stage::{self, Outcome, cargo, command, is_installed, summarize, timed};
use crate::tidy;

/// Fails if the lock file of `benches/peers` is stale. That workspace is not built here, but it depends on crates of this one.
const PEERS_LOCK_FILE: [&str; 5] = ["tree", "--locked", "--depth=0", "--manifest-path", "benches/peers/Cargo.toml"];

/// Checks and builds the Python and TypeScript clients.
const CLIENTS: &str = "clients/check";

/// Returns whether every stage passed.
pub fn run(root: &Path) -> anyhow::Result<bool> {
    let mut outcomes = vec![
        cargo(root, &["fmt", "--all", "--check"])?,
        timed("cargo xtask tidy".to_owned(), || tidy::run(root))?,
        dependencies::run(root)?,
        cargo(root, &PEERS_LOCK_FILE)?,
        timed(CLIENTS.to_owned(), || Ok(Command::new(root.join(CLIENTS)).status()?.success()))?,
        timed(lints::REPEATED_BY.to_owned(), || lints::run(root))?,
    ];
    if is_installed(root, "nextest") {
        // `.config/nextest.toml` counts two slots for each core.
        let threads = std::thread::available_parallelism()?.get() * 2;
        outcomes.push(test(root, &["test", "--doc"])?);
        outcomes.push(test(root, &["nextest", "run", &format!("--test-threads={threads}")])?);
    } else {
        println!("\nthe tests run faster with nextest: cargo install --locked cargo-nextest");
        outcomes.push(test(root, &["test"])?);
    }
    Ok(summarize(&outcomes))
}

/// Runs the tests that the lint stage has built.
fn test(root: &Path, runner: &[&str]) -> anyhow::Result<Outcome> {
    let arguments = [runner, &["--workspace", "--all-features", "--locked", "--no-fail-fast"]].concat();
    // Without `BATON_BINARY` the tests would build `baton` again, because its features differ when it is built without tests.
    timed(command(&arguments), || stage::run(lints::linted(root).args(&arguments).env("BATON_BINARY", built_beside()?)))
}

/// The `baton` that is built into the folder of this program.
fn built_beside() -> anyhow::Result<PathBuf> {
    Ok(std::env::current_exe()?.with_file_name("baton"))
}
