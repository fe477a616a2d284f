//! Formats the results: medians over the rounds, ratios to Baton, and how the systems differ.

use std::fmt::Write as _;

use serde_json::Value;

use super::WorkloadRun;
use super::subject::{BenchSubject, PeerWorkload, SUBJECTS};

/// A column's heading, and the function that reads its value from the JSON report of `baton bench`.
type Column = (&'static str, fn(&Value) -> Option<f64>);

const INGEST: &[Column] = &[
    ("events/s at saturation", |report| report["phases"][0]["events_per_second"].as_f64()),
    ("p50 ms at half load", |report| report["phases"][1]["p50_ms"].as_f64()),
    ("p99 ms at half load", |report| report["phases"][1]["p99_ms"].as_f64()),
    ("CPU µs/event at saturation", |report| cpu_micros_per_event(&report["phases"][0])),
    ("memory MiB", |report| report["phases"][1]["nodes_memory_mib"].as_f64()),
];

const TIMERS: &[Column] = &[
    ("armed/s", |report| report["phases"][0]["events_per_second"].as_f64()),
    ("late p50 ms", |report| report["phases"][1]["p50_ms"].as_f64()),
    ("late p99 ms", |report| report["phases"][1]["p99_ms"].as_f64()),
    ("memory B/timer", |report| report["figures"][0]["value"].as_f64()),
];

const RECOVERY: &[Column] = &[
    ("s from kill -9 to serving", |report| report["figures"][2]["value"].as_f64()),
    ("messages lost", |report| {
        Some(report["proof"]["messages"][0].as_f64()? - report["proof"]["messages"][1].as_f64()?)
    }),
    ("delivered again", |report| report["proof"]["delivered_again"].as_f64()),
    ("under a second id", |report| report["proof"]["under_second_id"].as_f64()),
];

/// Everything that was measured, as Markdown.
pub fn tables(runs: &[WorkloadRun], rounds: u32, batch: u32) -> String {
    let mut text = String::from("# Baton beside its peers\n\n");
    let processors = std::thread::available_parallelism().map_or(0, usize::from);
    let _ = writeln!(
        text,
        "Written by `cargo xtask bench-peers`: {processors} processors, {rounds} rounds in which all took turns. Medians; in \
         brackets the ratio to Baton with as many nodes; under *rounds* the first number of each round. All servers of a cluster \
         share the machine, and the load generator with them."
    );
    for (title, workload, columns) in [
        (format!("Events, {batch} a call"), PeerWorkload::Ingest, INGEST),
        ("Timers".to_owned(), PeerWorkload::Timers, TIMERS),
        ("`kill -9` while timers fire".to_owned(), PeerWorkload::Recovery, RECOVERY),
    ] {
        if !runs.iter().any(|run| run.workload == workload) {
            continue;
        }
        let _ = write!(text, "\n## {title}\n\n| |");
        for (heading, _) in columns {
            let _ = write!(text, " {heading} |");
        }
        let _ = writeln!(text, " rounds | proof |\n|{}", "---|".repeat(columns.len() + 3));
        for subject in SUBJECTS {
            let of = |subject: &BenchSubject| -> Vec<&Result<Value, String>> {
                let own = runs.iter().filter(|run| run.subject.name == subject.name && run.workload == workload);
                own.map(|run| &run.report).collect()
            };
            let first = SUBJECTS.iter().find(|first| first.nodes == subject.nodes).unwrap_or(subject);
            text.push_str(&row(subject, &of(subject), &of(first), columns));
        }
    }
    text.push_str("\n## What is not equal\n\n");
    for BenchSubject { name, differences: unequal, .. } in
        SUBJECTS.iter().filter(|subject| runs.iter().any(|run| run.subject.name == subject.name))
    {
        let _ = writeln!(text, "* *{name}*: {unequal}.");
    }
    text
}

fn row(
    subject: &BenchSubject,
    reports: &[&Result<Value, String>],
    baton: &[&Result<Value, String>],
    columns: &[Column],
) -> String {
    let good: Vec<&Value> = reports.iter().filter_map(|report| report.as_ref().ok()).collect();
    if good.is_empty() {
        let why = reports.iter().find_map(|report| report.as_ref().err());
        return why.map_or_default(|why| format!("| {} | {} |\n", subject.name, why.replace(['\n', '|'], " ")));
    }
    let baton: Vec<&Value> = baton.iter().filter_map(|report| report.as_ref().ok()).collect();
    let mut text = format!("| {} |", subject.name);
    for (_, value) in columns {
        let own = median(&good, *value);
        let beside = median(&baton, *value);
        let ratio = match (own, beside) {
            (Some(own), Some(beside)) if subject.program.is_some() && beside > 0.0 => {
                format!(" ({} ×)", readable(own / beside))
            }
            _ => String::new(),
        };
        let _ = write!(text, " {}{ratio} |", own.map_or_else(|| "–".to_owned(), readable));
    }
    let first = columns.first().map(|(_, value)| *value);
    let rounds = first.map(|value| good.iter().filter_map(|report| value(report)).map(readable).collect::<Vec<_>>());
    let held = good.iter().filter(|report| report["proof_holds"] == true).count();
    let _ = writeln!(text, " {} | {held} of {} |", rounds.unwrap_or_default().join(", "), reports.len());
    text
}

fn median(reports: &[&Value], value: fn(&Value) -> Option<f64>) -> Option<f64> {
    let mut values: Vec<f64> = reports.iter().filter_map(|report| value(report)).collect();
    values.sort_by(f64::total_cmp);
    let below = values.get(values.len().checked_sub(1)? / 2)?;
    let above = values.get(values.len() / 2)?;
    Some(f64::midpoint(*below, *above))
}

/// Seconds per thousand events equal milliseconds per event.
fn cpu_micros_per_event(phase: &Value) -> Option<f64> {
    Some(phase["nodes_cpu_seconds_per_1000_events"].as_f64()? * 1_000.0)
}

fn readable(number: f64) -> String {
    match number.abs() {
        size if size >= 100.0 || size == 0.0 => format!("{number:.0}"),
        size if size >= 10.0 => format!("{number:.1}"),
        _ => format!("{number:.2}"),
    }
}
