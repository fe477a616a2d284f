//! Measures one phase of a benchmark run.

use serde::Serialize;
use tokio::time::Instant;

use crate::harness::BenchHarness;
use crate::machine::{self, CpuTicks, ProcessUsage};
use crate::numbers::float;

/// The measurements of one phase. The nodes' usage is `None` if their processes are unknown or have changed.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct PhaseStats {
    pub name: &'static str,
    pub seconds: f64,
    /// Events with a final result, or timers that fired.
    pub events: u64,
    pub events_per_second: f64,
    /// The median latency of a call from its scheduled start, or the median lateness of a timer.
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub max_ms: f64,
    /// The CPU time of all nodes together.
    pub nodes_cpu_seconds_per_1000_events: Option<f64>,
    /// Bytes that reached the disk, of all nodes together.
    pub nodes_written_bytes_per_event: Option<f64>,
    /// Bytes passed to system calls that write, of all nodes together.
    pub nodes_wchar_bytes_per_event: Option<f64>,
    /// The memory of all nodes together, at the end of the phase.
    pub nodes_memory_mib: Option<u64>,
    /// The CPU time of the load generator and its sink, which share the machine with the nodes.
    pub bench_cpu_seconds_per_1000_events: f64,
    /// The CPU steal time of this virtual machine.
    pub stolen_percent: f64,
}

/// Does the work and measures it.
pub(crate) async fn measure(
    harness: &BenchHarness,
    name: &'static str,
    work: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<PhaseStats> {
    let processes = harness.cluster.processes().await;
    {
        let mut recorder = harness.recorder.borrow_mut();
        recorder.take_phase();
        recorder.mark(name);
    }
    let before = machine::usage(&processes);
    let own_before = machine::own_cpu();
    let began = Instant::now();
    let machine_before = CpuTicks::now();
    work.await?;
    let seconds = began.elapsed().as_secs_f64();
    let stolen_percent = CpuTicks::now().stolen_percent_since(machine_before);
    let after = machine::usage(&processes);
    let own_cpu = machine::own_cpu().saturating_sub(own_before);
    let times = harness.recorder.borrow_mut().take_phase();
    let events = float(times.events.max(1));
    // A node that was restarted meanwhile is a new process, and its earlier usage is lost.
    let has_usage = !processes.is_empty() && harness.cluster.processes().await == processes;
    let of_nodes = |used: fn(ProcessUsage, ProcessUsage) -> f64| has_usage.then(|| used(before, after) / events);
    Ok(PhaseStats {
        name,
        seconds,
        events: times.events,
        events_per_second: float(times.events) / seconds,
        p50_ms: times.quantile_ms(0.5),
        p99_ms: times.quantile_ms(0.99),
        max_ms: times.max_ms(),
        nodes_cpu_seconds_per_1000_events: of_nodes(|before, after| {
            after.cpu.saturating_sub(before.cpu).as_secs_f64() * 1_000.0
        }),
        nodes_written_bytes_per_event: of_nodes(|before, after| float(after.written.saturating_sub(before.written))),
        nodes_wchar_bytes_per_event: of_nodes(|before, after| float(after.wchar.saturating_sub(before.wchar))),
        nodes_memory_mib: has_usage.then(|| processes.iter().copied().map(machine::memory_mib).sum()),
        bench_cpu_seconds_per_1000_events: own_cpu.as_secs_f64() * 1_000.0 / events,
        stolen_percent,
    })
}
