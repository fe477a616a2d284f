//! One measured stretch of a run.

use serde::Serialize;
use tokio::time::Instant;

use super::figures::float;
use super::machine::{self, Processors, Usage};
use super::stage::Stage;

/// What a stretch came to. What nodes use is told if their processes are known.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Phase {
    pub name: &'static str,
    pub seconds: f64,
    /// Answered for good, or timers that fired.
    pub events: u64,
    pub events_per_second: f64,
    /// Of one call, from when it should have left; or how late a timer fired.
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub max_ms: f64,
    /// Of all nodes together.
    pub nodes_cpu_seconds_per_1000_events: Option<f64>,
    /// Bytes that reached the disk, of all nodes together.
    pub nodes_written_bytes_per_event: Option<f64>,
    /// Bytes passed to system calls that write, of all nodes together.
    pub nodes_wchar_bytes_per_event: Option<f64>,
    /// At the end, of all nodes together.
    pub nodes_memory_mib: Option<u64>,
    /// Of the load generator with its sink, which share the machine with the nodes.
    pub bench_cpu_seconds_per_1000_events: f64,
    /// Of the processors of this virtual machine, what others had while it wanted them.
    pub stolen_percent: f64,
}

/// Does the work and measures it.
pub(super) async fn measure(
    stage: &Stage,
    name: &'static str,
    work: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<Phase> {
    let processes = stage.subject.processes().await;
    {
        let mut recorder = stage.recorder.borrow_mut();
        recorder.take_phase();
        recorder.mark(name);
    }
    let before = machine::usage(&processes);
    let own_before = machine::own_cpu();
    let began = Instant::now();
    let machine_before = Processors::now();
    work.await?;
    let seconds = began.elapsed().as_secs_f64();
    let stolen_percent = Processors::now().stolen_percent_since(machine_before);
    let after = machine::usage(&processes);
    let own_cpu = machine::own_cpu().saturating_sub(own_before);
    let times = stage.recorder.borrow_mut().take_phase();
    let events = float(times.events.max(1));
    // A node that was killed meanwhile is another process now, and its times are lost.
    let is_whole = !processes.is_empty() && stage.subject.processes().await == processes;
    let of_nodes = |used: fn(Usage, Usage) -> f64| is_whole.then(|| used(before, after) / events);
    Ok(Phase {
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
        nodes_memory_mib: is_whole.then(|| processes.iter().copied().map(machine::memory_mib).sum()),
        bench_cpu_seconds_per_1000_events: own_cpu.as_secs_f64() * 1_000.0 / events,
        stolen_percent,
    })
}
