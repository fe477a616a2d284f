//! The two test suites. Every test target of the workspace is in exactly one of them.
//!
//! Both reuse the build of `cargo run`. Cargo chooses the features of dependencies from the selected packages, so they
//! always select [`PACKAGES`], which gives the same features as the binary alone.
//!
//! The [`Tier`] decides how much of the suites runs. The full tier runs every test.

mod sample;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use serde_json::Value;

use self::sample::Sample;
use crate::stage::{self, StageOutcome, cargo, cargo_in, command, is_installed, output, summarize, timed};

/// The benchmarks have no tests.
const PACKAGES: [&str; 3] = ["--locked", "--workspace", "--exclude=benches"];

/// The integration tests of the quick suite.
const QUICK_TARGETS: [&str; 5] = ["journeys", "compatibility", "parts", "api", "model"];

/// Tests with this in their names run only in the full tier, or if a filter selects them.
const LONG_SWEEP: &str = "long_sweep_";

/// API tests spend most of their time waiting. `.config/nextest.toml` counts its slots the same way.
const THREADS_PER_CORE: usize = 3;

const LEFT_OUT: &str = "\
Not run: the company, cluster, memory limit and external tests, the format check, the lints, the Kafka build and the
Python and TypeScript clients. CONTRIBUTING.md lists the tools that they need. To run them:
  .ci/run                 # the checks of every change, with a sample of the cluster and browser tests
  BATON_FULL=1 .ci/run    # everything, including the long sweeps";

#[derive(Default, clap::Args)]
pub struct TestOptions {
    /// Run only the tests whose names contain this string
    filter: Option<String>,
    /// Run the company, cluster, memory limit and external tests instead: all with `BATON_FULL=1`, those that the
    /// filter selects, or else the upgrade tests and a sample
    #[arg(long)]
    slow: bool,
    /// Build the tests without running them
    #[arg(long)]
    no_run: bool,
}

#[derive(Clone, Copy)]
pub enum Suite {
    /// The unit tests, the doc tests and [`QUICK_TARGETS`]. They need only the tools that build Baton.
    Quick,
    /// All other test targets.
    Slow,
}

/// How much is checked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Tier {
    /// For every change: the lints, the quick suite, and a [`Sample`] of the slow suite.
    Default,
    /// With `BATON_FULL`: also the rest of the slow suite, the long sweeps, Kafka and the instruction counts.
    Full,
}

impl Tier {
    /// The tier that the environment chooses.
    pub fn current() -> Self {
        if std::env::var_os("BATON_FULL").is_some_and(|value| !value.is_empty()) { Self::Full } else { Self::Default }
    }

    /// Cargo's options for the lints and the slow suite. The only feature is `kafka`, which compiles librdkafka.
    pub fn features(self) -> &'static [&'static str] {
        match self {
            Self::Default => &[],
            Self::Full => &["--all-features"],
        }
    }
}

/// `cargo xtask test`. Returns whether every test passed.
pub fn test(root: &Path, options: &TestOptions) -> anyhow::Result<bool> {
    let suite = if options.slow { Suite::Slow } else { Suite::Quick };
    let passed = summarize(&suite.run(root, options)?);
    if let (Suite::Quick, None, false) = (suite, &options.filter, options.no_run) {
        println!("\n{LEFT_OUT}");
    }
    Ok(passed)
}

impl Suite {
    /// Builds the binary and the tests, and runs those that `options` select.
    pub fn run(self, root: &Path, options: &TestOptions) -> anyhow::Result<Vec<StageOutcome>> {
        let tier = Tier::current();
        let build = cargo(root, &[&["build", "--locked"], self.features(tier)].concat())?;
        if !build.passed {
            return Ok(vec![build]);
        }

        let is_narrowed = tier == Tier::Default && options.filter.is_none();
        let sample = (is_narrowed && matches!(self, Self::Slow)).then(|| Sample::current(root)).transpose()?;
        let targets = if sample.is_some() { Sample::TARGETS.map(str::to_owned).into() } else { self.targets(root)? };
        let threads = format!("--test-threads={}", std::thread::available_parallelism()?.get() * THREADS_PER_CORE);
        let uses_nextest = !options.no_run && is_installed(root, "nextest");
        let mut arguments = if uses_nextest { vec!["nextest", "run"] } else { vec!["test"] };
        arguments.extend([&PACKAGES, self.features(tier)].concat());
        arguments.extend(targets.iter().map(String::as_str));
        arguments.push(if options.no_run { "--no-run" } else { "--no-fail-fast" });
        arguments.extend(options.filter.as_deref());
        arguments.extend(if uses_nextest { [threads.as_str(), "--"] } else { ["--", threads.as_str()] });

        let mut runner = cargo_for_tests(root);
        // Without `BATON_BINARY`, each test process would ask Cargo whether the binary is up to date.
        runner.args(&arguments).env("BATON_BINARY", self.keep_binary()?);
        if let Self::Slow = self {
            // Otherwise the load of one test would starve the scans and scrubs of another.
            runner.env("BATON__STORAGE__BACKGROUND_NICE", "0");
        }
        let tests = match sample {
            Some(sample) if !options.no_run => {
                timed(sample.command(), || stage::run(runner.args(sample.runner_options(root)?)))?
            }
            _ => {
                let skipped: &[&str] = if is_narrowed { &["--skip", LONG_SWEEP] } else { &[] };
                timed(command(&[&arguments, skipped].concat()), || stage::run(runner.args(skipped)))?
            }
        };
        let mut outcomes = vec![build, tests];
        if let (Self::Quick, None, false) = (self, &options.filter, options.no_run) {
            outcomes.push(cargo(root, &[&["test", "--doc", "--quiet", "--no-fail-fast"], &PACKAGES[..]].concat())?);
        }
        Ok(outcomes)
    }

    /// Links the binary into the suite's own directory, so that another build cannot replace it while the tests run.
    fn keep_binary(self) -> anyhow::Result<PathBuf> {
        let built = std::env::current_exe()?.with_file_name("baton");
        let directory = built.with_file_name(match self {
            Self::Quick => "quick-suite",
            Self::Slow => "slow-suite",
        });
        let kept = directory.join("baton");
        fs::create_dir_all(&directory)?;
        if kept.exists() {
            fs::remove_file(&kept)?;
        }
        fs::hard_link(&built, &kept).or_else(|_| fs::copy(&built, &kept).map(drop))?;
        Ok(kept)
    }

    fn features(self, tier: Tier) -> &'static [&'static str] {
        match self {
            Self::Quick => &[],
            Self::Slow => tier.features(),
        }
    }

    /// Cargo's options that select the suite's targets.
    fn targets(self, root: &Path) -> anyhow::Result<Vec<String>> {
        let mut quick = vec!["--lib".to_owned(), "--bins".to_owned()];
        let mut slow = Vec::new();
        for name in integration_tests(root)? {
            let options = if QUICK_TARGETS.contains(&name.as_str()) { &mut quick } else { &mut slow };
            options.push(format!("--test={name}"));
        }
        Ok(match self {
            Self::Quick => quick,
            Self::Slow => slow,
        })
    }
}

/// A Cargo command that compiles tests without optimisation.
fn cargo_for_tests(root: &Path) -> Command {
    let mut cargo = cargo_in(root);
    if std::env::var_os("RUSTC_WRAPPER").is_none() {
        cargo.env("RUSTC_WRAPPER", root.join(".cargo/rustc-for-tests"));
    }
    cargo
}

/// The names of the workspace's integration test targets. Several crates can use one name.
fn integration_tests(root: &Path) -> anyhow::Result<BTreeSet<String>> {
    let metadata = output(cargo_in(root).args(["metadata", "--locked", "--no-deps", "--format-version=1"]))?;
    let metadata: Value = serde_json::from_str(&metadata)?;
    let packages = metadata["packages"].as_array().context("cargo metadata lists no packages")?;
    let targets = packages.iter().filter_map(|package| package["targets"].as_array()).flatten();
    let tests = targets.filter(|target| target["kind"][0] == "test");
    Ok(tests.filter_map(|target| target["name"].as_str()).map(str::to_owned).collect())
}
