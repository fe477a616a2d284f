//! Records latencies during a run, for the current phase and for each second of the chart.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;
use tokio::time::Instant;

use crate::machine::CpuTicks;
use crate::numbers::{float, microseconds, milliseconds};

/// Longer latencies are clamped to this value.
const LATENCY_MAX: Duration = Duration::from_mins(10);

/// Gives the histograms a precision of 0.1 %.
const SIGNIFICANT_DIGITS: u8 = 3;

/// The measurements of one second, or a little more if the machine was busy.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct SecondStats {
    /// The time from the start of the run to the end of this second.
    pub seconds: f64,
    /// The rate of events with a final result, or of timers that fired.
    pub events_per_second: f64,
    /// The median latency; `None` if nothing was recorded.
    pub p50_ms: Option<f64>,
    pub p99_ms: Option<f64>,
    pub max_ms: Option<f64>,
    /// The memory of each measured node.
    pub memory_mib: Vec<u64>,
    /// The part of that memory that customers use. Only reachable nodes that the benchmark started report it.
    pub customers_mib: Vec<Option<u64>>,
    /// The CPU steal time of this virtual machine.
    pub stolen_percent: f64,
}

/// A labelled point in time on the chart, such as a kill.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct ChartMark {
    pub seconds: f64,
    pub what: String,
}

/// Collects the measurements of a run.
#[derive(Debug)]
pub(crate) struct LatencyRecorder {
    began: Instant,
    phase: Latencies,
    second: Latencies,
    second_began: Instant,
    processors: CpuTicks,
    pub seconds: Vec<SecondStats>,
    pub marks: Vec<ChartMark>,
}

/// A latency histogram, and the number of events that it covers.
#[derive(Debug)]
pub(crate) struct Latencies {
    microseconds: Histogram<u64>,
    pub events: u64,
}

impl Latencies {
    fn new() -> Self {
        let microseconds = Histogram::new_with_max(microseconds(LATENCY_MAX), SIGNIFICANT_DIGITS);
        Self { microseconds: microseconds.expect("the bounds are constants that fit"), events: 0 }
    }

    fn add(&mut self, took: Duration, events: u64) {
        self.microseconds.saturating_record(microseconds(took));
        self.events += events;
    }

    /// Returns the latency at the quantile `share`, in milliseconds.
    pub(crate) fn quantile_ms(&self, share: f64) -> f64 {
        milliseconds(self.microseconds.value_at_quantile(share))
    }

    pub(crate) fn max_ms(&self) -> f64 {
        milliseconds(self.microseconds.max())
    }
}

impl LatencyRecorder {
    pub(crate) fn new() -> Self {
        let now = Instant::now();
        let phase = Latencies::new();
        let second = Latencies::new();
        let processors = CpuTicks::now();
        let seconds = Vec::new();
        let marks = Vec::new();
        Self { began: now, phase, second, second_began: now, processors, seconds, marks }
    }

    /// Records the latency of a call with this many events, or the lateness of one timer.
    pub(crate) fn record(&mut self, took: Duration, events: u64) {
        self.phase.add(took, events);
        self.second.add(took, events);
    }

    /// Returns the latencies of the current phase, and starts a new phase.
    pub(crate) fn take_phase(&mut self) -> Latencies {
        std::mem::replace(&mut self.phase, Latencies::new())
    }

    /// Seconds since the start.
    pub(crate) fn elapsed_seconds(&self) -> f64 {
        self.began.elapsed().as_secs_f64()
    }

    /// Adds a mark at the current time.
    pub(crate) fn mark(&mut self, what: impl Into<String>) {
        self.marks.push(ChartMark { seconds: self.elapsed_seconds(), what: what.into() });
    }

    /// Stores the measurements of the current second, and starts the next.
    pub(crate) fn end_second(&mut self, memory_mib: Vec<u64>, customers_mib: Vec<Option<u64>>) {
        let Latencies { microseconds, events } = &self.second;
        let took = self.second_began.elapsed().as_secs_f64();
        let quantile = |share| (!microseconds.is_empty()).then(|| milliseconds(microseconds.value_at_quantile(share)));
        let processors = CpuTicks::now();
        let before = std::mem::replace(&mut self.processors, processors);
        self.seconds.push(SecondStats {
            seconds: self.elapsed_seconds(),
            events_per_second: float(*events) / took,
            p50_ms: quantile(0.5),
            p99_ms: quantile(0.99),
            max_ms: quantile(1.0),
            memory_mib,
            customers_mib,
            stolen_percent: processors.stolen_percent_since(before),
        });
        self.second.microseconds.reset();
        self.second.events = 0;
        self.second_began = Instant::now();
    }
}
