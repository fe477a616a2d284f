//! The standard Prometheus `process_*` metrics, read from the operating system at scrape time.

use std::fmt;

use procfs::ProcResult;
use procfs::process::{LimitValue, Process, Stat};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;

/// Collects the metrics of this process.
#[derive(Debug)]
pub(super) struct ProcessCollector;

/// The resource usage and limits of this process.
struct ProcessStats {
    cpu_seconds: f64,
    start_time_seconds: f64,
    resident_bytes: u64,
    virtual_bytes: u64,
    memory_limit_bytes: u64,
    threads: i64,
    open_files: usize,
    /// `None` if there is no limit.
    open_files_max: Option<u64>,
}

impl Collector for ProcessCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let taken = match ProcessStats::read() {
            Ok(taken) => taken,
            Err(error) => {
                tracing::debug!(%error, "cannot read the resource usage of this process");
                return Ok(());
            }
        };
        let mut show = |name, help, unit, metric: &dyn Encode| metric.encode(&mut encoder, name, help, unit);
        let seconds = Some(&Unit::Seconds);
        let bytes = Some(&Unit::Bytes);
        show("cpu", "Total user and system CPU time.", seconds, &ConstCounter::new(taken.cpu_seconds))?;
        show("start_time", "Process start time as a Unix timestamp.", seconds, &gauge(taken.start_time_seconds))?;
        show("resident_memory", "Resident memory.", bytes, &gauge(taken.resident_bytes))?;
        show("virtual_memory", "Virtual memory.", bytes, &gauge(taken.virtual_bytes))?;
        let limit = "Memory available to the process: the container's limit or the machine's total.";
        show("memory_limit", limit, bytes, &gauge(taken.memory_limit_bytes))?;
        show("threads", "Threads.", None, &gauge(taken.threads))?;
        show("open_fds", "Open file descriptors.", None, &gauge(taken.open_files))?;
        if let Some(max) = taken.open_files_max {
            show("max_fds", "Maximum number of open file descriptors.", None, &gauge(max))?;
        }
        Ok(())
    }
}

impl ProcessStats {
    #[expect(clippy::cast_precision_loss, reason = "tick counts since boot are far below 2^53")]
    fn read() -> ProcResult<Self> {
        let process = Process::myself()?;
        let Stat { utime, stime, starttime, rss, vsize, num_threads, .. } = process.stat()?;
        let ticks = procfs::ticks_per_second() as f64;
        let open_files_max = match process.limits()?.max_open_files.soft_limit {
            LimitValue::Value(max) => Some(max),
            LimitValue::Unlimited => None,
        };

        Ok(Self {
            cpu_seconds: (utime + stime) as f64 / ticks,
            start_time_seconds: procfs::boot_time_secs()? as f64 + starttime as f64 / ticks,
            resident_bytes: rss * procfs::page_size(),
            virtual_bytes: vsize,
            memory_limit_bytes: crate::memory_limit(),
            threads: num_threads,
            open_files: process.fd_count()?,
            open_files_max,
        })
    }
}

fn gauge<N>(value: N) -> ConstGauge<N> {
    ConstGauge::new(value)
}

/// Encodes a metric that has no labels.
trait Encode {
    fn encode(&self, to: &mut DescriptorEncoder<'_>, name: &str, help: &str, unit: Option<&Unit>) -> fmt::Result;
}

impl<M: EncodeMetric> Encode for M {
    fn encode(&self, to: &mut DescriptorEncoder<'_>, name: &str, help: &str, unit: Option<&Unit>) -> fmt::Result {
        EncodeMetric::encode(self, to.encode_descriptor(name, help, unit, self.metric_type())?)
    }
}
