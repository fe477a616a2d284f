//! What is seen while the clock runs: how long things took in the current phase, and what a chart shows of each second.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;
use tokio::time::Instant;

use super::figures::{float, microseconds, milliseconds};
use super::machine::Processors;

/// The longest time that is told from a longer one.
const TIME_MAX: Duration = Duration::from_mins(10);

/// Times are kept to a tenth of a per cent.
const DIGITS: u8 = 3;

/// One second, or a little more if the machine was busy.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Moment {
    /// Since the start, at its end.
    pub seconds: f64,
    /// Answered for good, or timers that fired.
    pub events_per_second: f64,
    /// Of the times in it; none if there were none.
    pub p50_ms: Option<f64>,
    pub p99_ms: Option<f64>,
    pub max_ms: Option<f64>,
    /// Of each node that is measured, in MiB.
    pub memory_mib: Vec<u64>,
    /// What its customers take of that, as each node of the bench's own says while it can.
    pub customers_mib: Vec<Option<u64>>,
    /// Of the processors of this virtual machine, what others had while it wanted them.
    pub stolen_percent: f64,
}

/// Something that happened, to be seen in the chart.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Mark {
    pub seconds: f64,
    pub what: String,
}

/// Collects times.
#[derive(Debug)]
pub(super) struct Recorder {
    began: Instant,
    phase: Times,
    second: Times,
    second_began: Instant,
    processors: Processors,
    pub seconds: Vec<Moment>,
    pub marks: Vec<Mark>,
}

/// Times, and the events that they are about.
#[derive(Debug)]
pub(super) struct Times {
    microseconds: Histogram<u64>,
    pub events: u64,
}

impl Times {
    fn new() -> Self {
        let microseconds = Histogram::new_with_max(microseconds(TIME_MAX), DIGITS);
        Self { microseconds: microseconds.expect("the bounds are constants that fit"), events: 0 }
    }

    fn add(&mut self, took: Duration, events: u64) {
        self.microseconds.saturating_record(microseconds(took));
        self.events += events;
    }

    /// The time within which that share of them was over, in milliseconds.
    pub(super) fn quantile_ms(&self, share: f64) -> f64 {
        milliseconds(self.microseconds.value_at_quantile(share))
    }

    pub(super) fn max_ms(&self) -> f64 {
        milliseconds(self.microseconds.max())
    }
}

impl Recorder {
    pub(super) fn new() -> Self {
        let now = Instant::now();
        let phase = Times::new();
        let second = Times::new();
        let processors = Processors::now();
        let seconds = Vec::new();
        let marks = Vec::new();
        Self { began: now, phase, second, second_began: now, processors, seconds, marks }
    }

    /// A call of so many events took so long, or one timer was so late.
    pub(super) fn answered(&mut self, took: Duration, events: u64) {
        self.phase.add(took, events);
        self.second.add(took, events);
    }

    /// What came since this was asked last.
    pub(super) fn take_phase(&mut self) -> Times {
        std::mem::replace(&mut self.phase, Times::new())
    }

    /// Seconds since the start.
    pub(super) fn now(&self) -> f64 {
        self.began.elapsed().as_secs_f64()
    }

    /// Something happens now.
    pub(super) fn mark(&mut self, what: impl Into<String>) {
        self.marks.push(Mark { seconds: self.now(), what: what.into() });
    }

    /// A second is over.
    pub(super) fn end_second(&mut self, memory_mib: Vec<u64>, customers_mib: Vec<Option<u64>>) {
        let Times { microseconds, events } = &self.second;
        let took = self.second_began.elapsed().as_secs_f64();
        let quantile = |share| (!microseconds.is_empty()).then(|| milliseconds(microseconds.value_at_quantile(share)));
        let processors = Processors::now();
        let before = std::mem::replace(&mut self.processors, processors);
        self.seconds.push(Moment {
            seconds: self.now(),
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
