//! The report that a benchmark prints at the end.

use baton_ctl::{CliExit, CommandOutput, table};
use baton_model::plural::counted;
use serde::Serialize;

use crate::harness::BenchHarness;
use crate::numbers::format_number;
use crate::phase::PhaseStats;
use crate::recorder::{ChartMark, SecondStats};
use crate::verification::RunVerification;

/// The results of a run. The field names are those of the JSON output.
#[derive(Debug, Serialize)]
pub(crate) struct BenchReport {
    pub workload: &'static str,
    /// The version of this program, which also started the nodes unless the cluster is the user's own.
    pub version: &'static str,
    pub nodes: usize,
    /// Processors of this machine.
    pub processors: usize,
    pub events_per_call: u32,
    pub customers: u64,
    pub phases: Vec<PhaseStats>,
    /// Measurements that only some workloads have.
    pub figures: Vec<ExtraMetric>,
    /// What happened in each second; the chart shows the same.
    pub seconds: Vec<SecondStats>,
    pub marks: Vec<ChartMark>,
    pub proof: RunVerification,
    pub proof_holds: bool,
}

/// A measurement that is specific to a workload.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct ExtraMetric {
    pub name: &'static str,
    pub value: f64,
    pub unit: &'static str,
}

impl BenchReport {
    pub(crate) fn new(
        workload: &'static str,
        harness: &BenchHarness,
        events_per_call: u32,
        customers: u64,
        phases: Vec<PhaseStats>,
        proof: RunVerification,
    ) -> Self {
        let recorder = harness.recorder.borrow();
        Self {
            workload,
            version: env!("CARGO_PKG_VERSION"),
            nodes: harness.endpoints.len(),
            processors: std::thread::available_parallelism().map_or(0, Into::into),
            events_per_call,
            customers,
            phases,
            figures: Vec::new(),
            seconds: recorder.seconds.clone(),
            marks: recorder.marks.clone(),
            proof_holds: proof.passed(),
            proof,
        }
    }

    pub(crate) fn with_metric(mut self, name: &'static str, value: f64, unit: &'static str) -> Self {
        self.figures.push(ExtraMetric { name, value, unit });
        self
    }

    /// Describes the run in one line.
    pub(crate) fn title(&self) -> String {
        let Self { workload, version, nodes, processors, events_per_call, customers, .. } = self;
        let nodes = counted(nodes, "node");
        let processors = counted(processors, "processor");
        let customers = counted(customers, "customer");
        let events = counted(events_per_call, "event");
        format!("{workload}: Baton {version}, {nodes}, {processors}, {customers}, {events} per call")
    }

    pub(crate) fn into_output(self) -> anyhow::Result<CommandOutput> {
        let exit = if self.proof_holds { CliExit::Success } else { CliExit::Violations };
        Ok(CommandOutput { exit, ..CommandOutput::new(serde_json::to_value(&self)?, self.text()) })
    }

    fn text(&self) -> String {
        let heading = [
            "",
            "events/s",
            "p50 ms",
            "p99 ms",
            "max ms",
            "CPU µs/event",
            "client µs/event",
            "written B/event",
            "wchar B/event",
            "memory MiB",
            "stolen %",
        ];
        let rows = self.phases.iter().map(|phase| {
            let cell = |number: Option<f64>| number.map_or_else(|| "–".to_owned(), format_number);
            // Seconds for a thousand events are milliseconds for one.
            let cpu = phase.nodes_cpu_seconds_per_1000_events.map(|seconds| seconds * 1_000.0);
            [
                phase.name.to_owned(),
                format_number(phase.events_per_second),
                format_number(phase.p50_ms),
                format_number(phase.p99_ms),
                format_number(phase.max_ms),
                cell(cpu),
                format_number(phase.bench_cpu_seconds_per_1000_events * 1_000.0),
                cell(phase.nodes_written_bytes_per_event),
                cell(phase.nodes_wchar_bytes_per_event),
                phase.nodes_memory_mib.map_or_else(|| "–".to_owned(), |memory| memory.to_string()),
                format_number(phase.stolen_percent),
            ]
        });
        let mut lines = vec![self.title(), table(heading, rows)];
        lines.extend(
            self.figures
                .iter()
                .map(|ExtraMetric { name, value, unit }| format!("{name}: {} {unit}", format_number(*value))),
        );
        lines.push(self.verification_text());
        lines.join("\n")
    }

    fn verification_text(&self) -> String {
        let RunVerification { accepted, duplicates, known_again, messages, customers, .. } = &self.proof;
        let pairs = [
            ("accepted", Some(accepted)),
            ("duplicates", Some(duplicates)),
            ("deduplicated when resent", Some(known_again)),
            ("messages", messages.as_ref()),
            ("customers", customers.as_ref()),
        ];
        let pairs =
            pairs.into_iter().filter_map(|(name, pair)| pair.map(|(sent, found)| format!("{name} {found} of {sent}")));
        let pairs: Vec<String> = pairs.collect();
        let RunVerification { unknown, retries, delivered_again, under_second_id, early, violations, .. } = &self.proof;
        let verdict = if self.proof_holds { "passed" } else { "FAILED" };
        format!(
            "verification {verdict}: {}\n\
             messages: {delivered_again} redelivered with the same id, {under_second_id} with a different id, \
             {early} early\n\
             events: {retries} with a `retry` response, {unknown} with an unknown outcome\n\
             consistency violations: {violations}",
            pairs.join(", ")
        )
    }
}
