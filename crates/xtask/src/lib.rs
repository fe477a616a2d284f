//! `cargo xtask`: development tasks for this repository. It needs only the Rust toolchain and depends on no Baton
//! crate.
//!
//! `verify` and `tidy` check the sources without changing them, and `fix` rewrites them. See `tidy.rs` for the rules
//! that `tidy` enforces, `bench_quick.rs` for what `bench-quick` counts, and `bench_peers.rs` for the systems that
//! `bench-peers` compares.

#![expect(clippy::print_stdout, reason = "the output of this program is its report")]

mod bench_peers;
mod bench_quick;
mod dist;
mod fix;
mod stage;
mod suite;
mod tidy;
mod verify;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Parser, Subcommand};

pub use tidy::{assert_quoted_commands_exist, flag_names};

#[derive(Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask", about = "Run development tasks for the Baton repository")]
struct Cli {
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Run the unit, journey, compatibility, API and model-based tests
    Test(suite::TestOptions),
    /// Check the format, lints, project rules, dependencies and client packages
    Lint,
    /// Run the checks and tests that must pass before a merge, without changing any file
    ///
    /// Set `BATON_FULL=1` for the full tier: every test, the Kafka build and the instruction counts.
    Verify,
    /// Format the sources and apply the fixes that lints suggest
    Fix,
    /// Check the project rules that the compiler cannot enforce
    Tidy,
    /// Compare the core's instruction counts with the committed baseline
    BenchQuick {
        /// Save the counts as the new baseline
        #[arg(long)]
        update: bool,
    },
    /// Benchmark Baton against other systems
    ///
    /// Runs the same workloads on each system in turn, and writes a table of ratios to the `target` directory.
    BenchPeers(bench_peers::BenchPeersOptions),
    /// Build a release archive and a Debian package
    Dist(dist::DistOptions),
}

/// Runs the task that the command line names.
pub fn run() -> anyhow::Result<ExitCode> {
    let passed = match Cli::parse().task {
        Task::Test(options) => suite::test(root(), &options)?,
        Task::Lint => stage::summarize(&verify::lint(root())?),
        Task::Verify => verify::run(root())?,
        Task::Fix => fix::run(root())?,
        Task::Tidy => tidy::run(root())?,
        Task::BenchQuick { update } => bench_quick::run(root(), update)?,
        Task::BenchPeers(options) => bench_peers::run(root(), &options)?,
        Task::Dist(options) => dist::run(root(), &options).map(|()| true)?,
    };
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns the root of the checkout, two directories above this crate. Cargo supplies the path at run time, because
/// checkouts that share a target directory also share this binary.
fn root() -> &'static Path {
    static ROOT: std::sync::LazyLock<PathBuf> = std::sync::LazyLock::new(|| {
        let package = std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
        Path::new(&package).ancestors().nth(2).expect("this crate lies in crates/xtask of the checkout").to_path_buf()
    });
    &ROOT
}
