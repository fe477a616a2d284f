//! What is printed at the end.

use baton_ctl::{Answer, Exit, table};
use baton_model::plural::counted;
use serde::Serialize;

use super::figures::readable;
use super::phase::Phase;
use super::proof::Proof;
use super::recorder::{Mark, Moment};
use super::stage::Stage;

/// A whole run.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    pub workload: &'static str,
    /// The version of this program, which also started the nodes unless the cluster is the user's own.
    pub version: &'static str,
    pub nodes: usize,
    /// Processors of this machine.
    pub processors: usize,
    pub events_per_call: u32,
    pub customers: u64,
    pub phases: Vec<Phase>,
    /// What only some workloads have: a name, a number and its unit.
    pub figures: Vec<Figure>,
    /// What happened in each second; the chart shows the same.
    pub seconds: Vec<Moment>,
    pub marks: Vec<Mark>,
    pub proof: Proof,
    pub proof_holds: bool,
}

/// One more number.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Figure {
    pub name: &'static str,
    pub value: f64,
    pub unit: &'static str,
}

impl Report {
    pub(super) fn new(
        workload: &'static str,
        stage: &Stage,
        (events_per_call, customers): (u32, u64),
        phases: Vec<Phase>,
        proof: Proof,
    ) -> Self {
        let recorder = stage.recorder.borrow();
        Self {
            workload,
            version: env!("CARGO_PKG_VERSION"),
            nodes: stage.endpoints.len(),
            processors: std::thread::available_parallelism().map_or(0, Into::into),
            events_per_call,
            customers,
            phases,
            figures: Vec::new(),
            seconds: recorder.seconds.clone(),
            marks: recorder.marks.clone(),
            proof_holds: proof.holds(),
            proof,
        }
    }

    pub(super) fn with_figure(mut self, name: &'static str, value: f64, unit: &'static str) -> Self {
        self.figures.push(Figure { name, value, unit });
        self
    }

    /// In one line.
    pub(super) fn title(&self) -> String {
        let Self { workload, version, nodes, processors, events_per_call, customers, .. } = self;
        let nodes = counted(nodes, "node");
        let processors = counted(processors, "processor");
        let customers = counted(customers, "customer");
        let events = counted(events_per_call, "event");
        format!("{workload}: Baton {version}, {nodes}, {processors}, {customers}, {events} per call")
    }

    pub(super) fn answer(self) -> anyhow::Result<Answer> {
        let exit = if self.proof_holds { Exit::Done } else { Exit::Violations };
        Ok(Answer { exit, ..Answer::new(serde_json::to_value(&self)?, self.text()) })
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
            let told = |number: Option<f64>| number.map_or_else(|| "–".to_owned(), readable);
            // Seconds for a thousand events are milliseconds for one.
            let cpu = phase.nodes_cpu_seconds_per_1000_events.map(|seconds| seconds * 1_000.0);
            [
                phase.name.to_owned(),
                readable(phase.events_per_second),
                readable(phase.p50_ms),
                readable(phase.p99_ms),
                readable(phase.max_ms),
                told(cpu),
                readable(phase.bench_cpu_seconds_per_1000_events * 1_000.0),
                told(phase.nodes_written_bytes_per_event),
                told(phase.nodes_wchar_bytes_per_event),
                phase.nodes_memory_mib.map_or_else(|| "–".to_owned(), |memory| memory.to_string()),
                readable(phase.stolen_percent),
            ]
        });
        let mut lines = vec![self.title(), table(heading, rows)];
        lines.extend(
            self.figures.iter().map(|Figure { name, value, unit }| format!("{name}: {} {unit}", readable(*value))),
        );
        lines.push(self.proof_text());
        lines.join("\n")
    }

    fn proof_text(&self) -> String {
        let Proof { accepted, duplicates, known_again, messages, customers, .. } = &self.proof;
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
        let Proof { unknown, retries, delivered_again, under_second_id, early, violations, .. } = &self.proof;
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
