//! `cargo xtask bench-peers`: Baton and what people use today, loaded in turn by the same generator in one run.
//!
//! A peer is a program of `benches/peers` that answers as much of Baton's API as `baton bench` calls, so all get the same
//! events by the same clock and end with the same proof. They take turns in every round, because the machine is another one
//! from minute to minute; the table has medians, and ratios to Baton's.

mod peer;
mod subject;
mod table;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};
use serde_json::Value;

use peer::Running;
use subject::{SUBJECTS, Subject, Workload};

use crate::stage::build;

/// Where the tables are written.
const RESULTS: &str = "target/peers/results.md";

/// How much is measured.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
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
    loads: Vec<Workload>,
    /// Path to a release build of Baton (default: build this checkout)
    #[arg(long, value_name = "FILE")]
    baton: Option<PathBuf>,
}

/// What a run of one workload came to: the JSON of `baton bench`, or why there is none.
pub struct Run {
    subject: &'static Subject,
    workload: Workload,
    report: Result<Value, String>,
}

/// Returns whether Baton was measured each time, and everybody who was measured proved that nothing was lost.
pub fn run(root: &Path, options: &Options) -> anyhow::Result<bool> {
    let baton = match &options.baton {
        Some(baton) => baton.canonicalize().with_context(|| format!("there is no {}", baton.display()))?,
        None => build(root, "Cargo.toml", "target", &["--package", "baton"])?.join("baton"),
    };
    let peers = build(root, "benches/peers/Cargo.toml", "target/peers/build", &[])?;
    let is_asked = |subject: &&Subject| {
        let name = subject.name.to_lowercase();
        options.only.is_empty() || options.only.iter().any(|start| name.starts_with(&start.to_lowercase()))
    };
    let is_asked_for = |workload: &&Workload| options.loads.is_empty() || options.loads.contains(workload);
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
                runs.push(Run { subject, workload: *workload, report });
            }
        }
    }
    let text = table::tables(&runs, options.rounds, options.batch);
    println!("\n{text}");
    fs::write(root.join(RESULTS), text).with_context(|| format!("{RESULTS} cannot be written"))?;
    println!("written to {RESULTS}");
    let is_proven = |run: &Run| match &run.report {
        Ok(report) => report["proof_holds"] == true,
        // Peers need not be installed.
        Err(_) => run.subject.program.is_some(),
    };
    Ok(runs.iter().all(is_proven))
}

/// Loads one of them once.
fn measure(
    root: &Path,
    baton: &Path,
    peers: &Path,
    subject: &Subject,
    workload: Workload,
    options: &Options,
) -> anyhow::Result<Value> {
    let mut bench = Command::new(baton);
    bench.args(["--output", "json", "bench", workload.verb()]).env_remove("BATON_ENDPOINT");
    bench.args(["--batch", &options.batch.to_string()]);
    match workload {
        Workload::Ingest => bench.args(["--seconds", &options.seconds.to_string()]),
        Workload::Timers | Workload::Recovery => {
            let timers = options.timers.to_string();
            let due_rate = options.due_rate.to_string();
            bench.args(["--timers", &timers, "--due-rate", &due_rate])
        }
    };
    // Alive as long as the load.
    let _peer = match subject.program {
        None => {
            bench.args(["--nodes", &subject.nodes.to_string()]).arg("--dir").arg(root.join("target/peers/baton"));
            None
        }
        Some(program) => {
            let peer = Running::start(root, peers, program, subject)?;
            bench.args(peer.arguments(subject.sends));
            Some(peer)
        }
    };
    let output = bench.output().context("baton cannot be started")?;
    let report = serde_json::from_slice(&output.stdout);
    report.with_context(|| String::from_utf8_lossy(&output.stderr).lines().last().unwrap_or_default().to_owned())
}
