//! Checks the licences, sources and duplicates of dependencies against `deny.toml`. cargo-deny is not part of the
//! toolchain. Without it, the stage is skipped locally and fails in CI.

use std::path::Path;

use crate::stage::{StageOutcome, cargo, command, is_installed, timed};

const CHECK: [&str; 6] = ["deny", "--locked", "check", "licenses", "sources", "bans"];

/// Runs the stage.
pub fn run(root: &Path) -> anyhow::Result<StageOutcome> {
    if is_installed(root, "deny") {
        return cargo(root, &CHECK);
    }
    missing(std::env::var_os("CI").is_some_and(|value| !value.is_empty()))
}

/// Returns the stage's outcome when cargo-deny is not installed.
fn missing(is_ci: bool) -> anyhow::Result<StageOutcome> {
    let verdict = if is_ci { "required in CI" } else { "skipped" };
    let line = format!("{}  # {verdict}: cargo-deny is missing", command(&CHECK));
    timed(line, || {
        println!("install it with: cargo install --locked cargo-deny");
        Ok(!is_ci)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_cargo_deny_the_stage_is_skipped_but_not_in_ci() {
        for is_ci in [false, true] {
            let outcome = missing(is_ci).unwrap();
            assert_eq!((outcome.passed, outcome.command.contains("skipped")), (!is_ci, !is_ci), "{}", outcome.command);
        }
    }
}
