//! The two test suites. Every test target of the workspace is in exactly one of them.
//!
//! Both reuse the build of `cargo run`. Cargo chooses the features of dependencies from the selected packages, so they
//! always select [`PACKAGES`], which gives the same features as the binary alone.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde_json::Value;

use crate::stage::{self, StageOutcome, cargo, cargo_in, command, is_installed, output, summarize, timed};

/// The benchmarks have no tests.
const PACKAGES: [&str; 3] = ["--locked", "--workspace", "--exclude=benches"];

/// The integration tests of the quick suite.
const QUICK_TARGETS: [&str; 4] = ["journeys", "compatibility", "api", "model"];

/// Tests with this in their names run only if `BATON_FULL` is set, or a filter selects them.
const LONG_SWEEP: &str = "long_sweep_";

/// API tests spend most of their time waiting. `.config/nextest.toml` counts its slots the same way.
const THREADS_PER_CORE: usize = 3;

const LEFT_OUT: &str = "\
Not run: the company, cluster, memory limit and external tests, the format check, the lints, the Kafka build and the
Python and TypeScript clients. CONTRIBUTING.md lists the tools that they need. To run them:
  cargo xtask lint
  cargo xtask test --slow
The tests include the long sweeps only if you set BATON_FULL=1.";

#[derive(Default, clap::Args)]
pub struct TestOptions {
    /// Run only the tests whose names contain this string
    filter: Option<String>,
    /// Run the company, cluster, memory limit and external tests instead
    #[arg(long)]
    slow: bool,
    /// Leave out the tests whose names contain this string
    #[arg(long, value_name = "FILTER")]
    skip: Vec<String>,
    /// Build the tests without running them
    #[arg(long)]
    no_run: bool,
}

#[derive(Clone, Copy)]
pub enum Suite {
    /// The unit tests, the doc tests and [`QUICK_TARGETS`]. They need only the tools that build Baton.
    Quick,
    /// All other test targets, against a binary with Kafka support.
    Slow,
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
        let build = cargo(root, &[&["build", "--locked"], self.features()].concat())?;
        if !build.passed {
            return Ok(vec![build]);
        }

        let targets = self.targets(root)?;
        let threads = format!("--test-threads={}", std::thread::available_parallelism()?.get() * THREADS_PER_CORE);
        let uses_nextest = !options.no_run && is_installed(root, "nextest");
        let mut arguments = if uses_nextest { vec!["nextest", "run"] } else { vec!["test"] };
        arguments.extend([&PACKAGES, self.features()].concat());
        arguments.extend(targets.iter().map(String::as_str));
        arguments.push(if options.no_run { "--no-run" } else { "--no-fail-fast" });
        arguments.extend(options.filter.as_deref());
        arguments.extend(if uses_nextest { [threads.as_str(), "--"] } else { ["--", threads.as_str()] });
        arguments.extend(options.skip.iter().flat_map(|filter| ["--skip", filter]));
        if options.filter.is_none() && !is_full() {
            arguments.extend(["--skip", LONG_SWEEP]);
        }

        let mut runner = cargo_in(root);
        // Without `BATON_BINARY`, each test process would ask Cargo whether the binary is up to date.
        runner.args(&arguments).env("BATON_BINARY", self.keep_binary()?);
        if let Self::Slow = self {
            // Otherwise the load of one test would starve the scans and scrubs of another.
            runner.env("BATON__STORAGE__BACKGROUND_NICE", "0");
        }
        if std::env::var_os("RUSTC_WRAPPER").is_none() {
            runner.env("RUSTC_WRAPPER", root.join(".cargo/rustc-for-tests"));
        }
        let mut outcomes = vec![build, timed(command(&arguments), || stage::run(&mut runner))?];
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

    fn features(self) -> &'static [&'static str] {
        match self {
            Self::Quick => &[],
            Self::Slow => &["--all-features"],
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

/// Whether to run the long sweeps and count instructions too.
pub fn is_full() -> bool {
    std::env::var_os("BATON_FULL").is_some_and(|value| !value.is_empty())
}

/// The names of the workspace's integration test targets.
fn integration_tests(root: &Path) -> anyhow::Result<Vec<String>> {
    let metadata = output(cargo_in(root).args(["metadata", "--locked", "--no-deps", "--format-version=1"]))?;
    let metadata: Value = serde_json::from_str(&metadata)?;
    let packages = metadata["packages"].as_array().context("cargo metadata lists no packages")?;
    let targets = packages.iter().filter_map(|package| package["targets"].as_array()).flatten();
    let tests = targets.filter(|target| target["kind"][0] == "test");
    Ok(tests.filter_map(|target| target["name"].as_str()).map(str::to_owned).collect())
}
