//! `cargo xtask bench-peers`: benchmarks Baton and established systems with the same load generator in one run.
//!
//! A peer is a program in `benches/peers` that implements the part of Baton's API that `baton bench` calls. All systems
//! therefore get the same events on the same schedule, and the same final check for lost data. They alternate in every
//! round, because the machine's performance varies from minute to minute. The table has medians, and their ratios to
//! Baton's.

mod peer;
mod subject;
mod table;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};
use serde_json::Value;

use peer::PeerProcess;
use subject::{BenchSubject, PeerWorkload, SUBJECTS};

use crate::stage::build;

/// Where the tables are written.
const RESULTS: &str = "target/peers/results.md";

/// How much is measured.
#[derive(Debug, Clone, clap::Args)]
pub struct BenchPeersOptions {
    /// Number of times that each system is measured
    #[arg(long, default_value_t = 3)]
    rounds: u32,
    /// Duration of each phase of the ingest workload
    #[arg(long, value_name = "SECONDS", default_value_t = 10)]
    seconds: u32,
    /// Number of events per call
    #[arg(long, value_name = "N", default_value_t = 50)]
    batch: u32,
    /// Number of timers, each for a different customer
    #[arg(long, value_name = "N", default_value_t = 20_000)]
    timers: u32,
    /// Number of timers that become due per second
    #[arg(long, value_name = "N", default_value_t = 1_000)]
    due_rate: u32,
    /// Systems to measure, by name prefix (default: all)
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    only: Vec<String>,
    /// Workloads to run (default: all)
    #[arg(long, value_name = "LOAD", value_delimiter = ',')]
    loads: Vec<PeerWorkload>,
    /// Path to a release build of Baton (default: build this checkout)
    #[arg(long, value_name = "FILE")]
    baton: Option<PathBuf>,
}

/// The result of one workload on one system: the JSON report of `baton bench`, or an error.
pub struct WorkloadRun {
    subject: &'static BenchSubject,
    workload: PeerWorkload,
    report: Result<Value, String>,
}

/// Returns whether every run of Baton succeeded, and every measured system proved that nothing was lost.
pub fn run(root: &Path, options: &BenchPeersOptions) -> anyhow::Result<bool> {
    let baton = match &options.baton {
        Some(baton) => baton.canonicalize().with_context(|| format!("there is no {}", baton.display()))?,
        None => build(root, "Cargo.toml", "target", &["--package", "baton"])?.join("baton"),
    };
    let peers = build(root, "benches/peers/Cargo.toml", "target/peers/build", &[])?;
    let is_asked = |subject: &&BenchSubject| {
        let name = subject.name.to_lowercase();
        options.only.is_empty() || options.only.iter().any(|start| name.starts_with(&start.to_lowercase()))
    };
    let is_asked_for = |workload: &&PeerWorkload| options.loads.is_empty() || options.loads.contains(workload);
    ensure!(SUBJECTS.iter().any(|subject| is_asked(&subject)), "`--only` names none of {}", subject::names());
    let mut runs = Vec::new();
    for round in 1..=options.rounds {
        for subject in SUBJECTS.iter().filter(is_asked) {
            for workload in subject.workloads.iter().filter(is_asked_for) {
                println!("round {round} of {}: {}, {workload}", options.rounds, subject.name);
                let report = measure(root, &baton, &peers, subject, *workload, options);
                let report = report.map_err(|error| format!("{error:#}"));
                if let Err(error) = &report {
                    println!("    {error}");
                }
                runs.push(WorkloadRun { subject, workload: *workload, report });
            }
        }
    }
    let text = table::tables(&runs, options.rounds, options.batch);
    println!("\n{text}");
    fs::write(root.join(RESULTS), text).with_context(|| format!("{RESULTS} cannot be written"))?;
    println!("written to {RESULTS}");
    let is_proven = |run: &WorkloadRun| match &run.report {
        Ok(report) => report["proof_holds"] == true,
        // Peers need not be installed.
        Err(_) => run.subject.program.is_some(),
    };
    Ok(runs.iter().all(is_proven))
}

/// Runs one workload on one system, and returns the report.
fn measure(
    root: &Path,
    baton: &Path,
    peers: &Path,
    subject: &BenchSubject,
    workload: PeerWorkload,
    options: &BenchPeersOptions,
) -> anyhow::Result<Value> {
    let mut bench = Command::new(baton);
    bench.args(["--output", "json", "bench", workload.subcommand()]).env_remove("BATON_ENDPOINT");
    bench.args(["--batch", &options.batch.to_string()]);
    match workload {
        PeerWorkload::Ingest => bench.args(["--seconds", &options.seconds.to_string()]),
        PeerWorkload::Timers | PeerWorkload::Recovery => {
            let timers = options.timers.to_string();
            let due_rate = options.due_rate.to_string();
            bench.args(["--timers", &timers, "--due-rate", &due_rate])
        }
    };
    // Keeps the peer running until the workload ends.
    let _peer = match subject.program {
        None => {
            bench.args(["--nodes", &subject.nodes.to_string()]).arg("--dir").arg(root.join("target/peers/baton"));
            None
        }
        Some(program) => {
            let peer = PeerProcess::start(root, peers, program, subject)?;
            bench.args(peer.arguments(subject.sends));
            Some(peer)
        }
    };
    let output = bench.output().context("baton cannot be started")?;
    let report = serde_json::from_slice(&output.stdout);
    report.with_context(|| String::from_utf8_lossy(&output.stderr).lines().last().unwrap_or_default().to_owned())
}
