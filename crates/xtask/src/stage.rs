//! One stage of a task: a command that is announced, run in the checkout, and timed.

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};

/// The result of a stage, for the summary.
pub struct StageOutcome {
    /// The command that repeats the stage, as one would type it.
    pub command: String,
    pub passed: bool,
    pub elapsed: Duration,
}

/// Runs `cargo <arguments>` in `root`. A command that fails is an outcome, one that cannot be started is an error.
pub fn cargo(root: &Path, arguments: &[&str]) -> anyhow::Result<StageOutcome> {
    timed(command(arguments), || run(cargo_in(root).args(arguments)))
}

/// `cargo <arguments>` as one would type it.
pub fn command(arguments: &[&str]) -> String {
    format!("cargo {}", arguments.join(" "))
}

/// Runs a Cargo command, and returns whether it succeeded.
pub fn run(cargo: &mut Command) -> anyhow::Result<bool> {
    Ok(cargo.status().context("cargo cannot be started")?.success())
}

/// Runs a command that must succeed, and returns what it printed.
pub fn output(command: &mut Command) -> anyhow::Result<String> {
    let program = command.get_program().display().to_string();
    let ended = command.stderr(Stdio::inherit()).output().with_context(|| format!("cannot run {program}"))?;
    ensure!(ended.status.success(), "{program} failed with {}", ended.status);
    Ok(String::from_utf8(ended.stdout)?.trim_end().to_owned())
}

/// Whether `cargo <subcommand>` is installed.
pub fn is_installed(root: &Path, subcommand: &str) -> bool {
    cargo_in(root).args([subcommand, "--version"]).output().is_ok_and(|probe| probe.status.success())
}

/// Returns a Cargo command for `root`, without the environment variables that describe xtask's own package. Build
/// scripts of dependencies watch those variables, so the next plain `cargo` call would rerun them and rebuild their
/// dependents.
pub fn cargo_in(root: &Path) -> Command {
    // Cargo passes its own path in `CARGO`, so that child programs use the same toolchain.
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
            cargo.env_remove(name);
        }
    }
    cargo.current_dir(root);
    cargo
}

/// Builds a workspace for release, and returns the directory with its programs.
pub fn build(root: &Path, manifest: &str, target: &str, more: &[&str]) -> anyhow::Result<PathBuf> {
    println!("building {manifest}");
    let target = root.join(target);
    let mut command = cargo_in(root);
    command.args(["build", "--quiet", "--locked", "--release", "--manifest-path", manifest]).args(more);
    let built = command.arg("--target-dir").arg(&target).status().context("cargo cannot be started")?;
    ensure!(built.success(), "{manifest} does not compile");
    Ok(target.join("release"))
}

/// Runs and times `work` as a stage. `command` is what a user would type to repeat it.
pub fn timed(command: String, work: impl FnOnce() -> anyhow::Result<bool>) -> anyhow::Result<StageOutcome> {
    println!("\n==> {command}");
    let started = Instant::now();
    let passed = work()?;
    let took = started.elapsed();
    println!("==> {} in {:.1} s", verdict(passed), took.as_secs_f64());
    Ok(StageOutcome { command, passed, elapsed: took })
}

/// Prints one line per stage; on failure each line is the command that repeats it. Returns whether all passed.
pub fn summarize(outcomes: &[StageOutcome]) -> bool {
    println!("\n==> summary");
    for outcome in outcomes {
        println!("{:>6} {:>7.1} s  {}", verdict(outcome.passed), outcome.elapsed.as_secs_f64(), outcome.command);
    }
    let failed = outcomes.iter().filter(|outcome| !outcome.passed).count();
    if failed > 0 {
        println!(
            "\n{failed} of {} stages failed; each line marked FAILED is the command that repeats it",
            outcomes.len()
        );
    }
    failed == 0
}

fn verdict(passed: bool) -> &'static str {
    if passed { "ok" } else { "FAILED" }
}
