//! `cargo xtask fix`: applies the automatic fixes of Clippy and rustfmt. It runs no other checks.

use std::path::Path;

use crate::stage::{cargo, summarize};

/// Returns whether both tools succeeded. Clippy runs first, so that its changes are formatted.
pub fn run(root: &Path) -> anyhow::Result<bool> {
    let lints = ["clippy", "--fix", "--workspace", "--all-targets", "--locked", "--allow-dirty", "--allow-staged"];
    let outcomes = [cargo(root, &lints)?, cargo(root, &["fmt", "--all"])?];
    Ok(summarize(&outcomes))
}
