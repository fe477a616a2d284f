//! The command-line options of the benchmarks.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use baton_config::listen_address;

use crate::stream::CUSTOMERS_MAX;
use baton_temporary_cluster::NODES_MAX;

/// A kind of load.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum BenchWorkload {
    /// Measure event throughput at saturation, then latency at half that rate
    Ingest(IngestLoad),
    /// Measure events of customers who have a history and are not in memory
    ///
    /// A cluster at `--endpoint` needs `actors.idle_seconds = 2`.
    Aged(AgedLoad),
    /// Measure how fast durable timers are armed and how late they fire
    Timers(TimerLoad),
    /// Measure recovery from a node crash while timers fire
    ///
    /// Runs the `timers` workload, and kills and restarts the node that leads the most shards.
    Recovery(TimerLoad),
    /// Run at half load for a long time, killing and restarting a node every minute
    Soak(SoakLoad),
}

impl BenchWorkload {
    /// Returns the options that select the cluster under test.
    pub(crate) fn target(&self) -> &BenchTarget {
        match self {
            Self::Ingest(load) => &load.target,
            Self::Aged(load) => &load.target,
            Self::Timers(load) | Self::Recovery(load) => &load.target,
            Self::Soak(load) => &load.target,
        }
    }
}

/// The cluster to benchmark, and where to write the chart.
#[derive(Debug, Clone, clap::Args)]
pub struct BenchTarget {
    /// Number of nodes in a temporary cluster, which is used even if `--endpoint` is set
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..=NODES_MAX as u64))]
    pub nodes: Option<u64>,
    /// Secure the temporary cluster: TLS and an API key for each call, and mutual TLS between nodes
    #[arg(long, requires = "nodes")]
    pub tls: bool,
    /// Data directory for the nodes, on the disk to measure [default: a temporary directory]
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Address on which to receive the messages of the cluster at `--endpoint`
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["nodes", "dir"], value_parser = listen_address)]
    pub sink: Option<SocketAddr>,
    /// Ids of that cluster's local processes, whose resource usage (with that of their children) is reported
    #[arg(long = "process", value_name = "PID", value_delimiter = ',', conflicts_with_all = ["nodes", "dir"])]
    pub processes: Vec<u32>,
    /// Shell command that kills and restarts a node of that cluster
    #[arg(long, value_name = "COMMAND", conflicts_with_all = ["nodes", "dir"])]
    pub crash_with: Option<String>,
    /// SVG file to write a chart of the per-second measurements to
    #[arg(long, value_name = "FILE", value_parser = parse_output_path)]
    pub plot: Option<PathBuf>,
}

/// Refuses a file whose directory is missing, before the benchmark runs.
fn parse_output_path(file: &str) -> Result<PathBuf, String> {
    let directory = Path::new(file).parent().unwrap_or(Path::new(""));
    let is_there = directory.as_os_str().is_empty() || directory.is_dir();
    is_there.then(|| file.into()).ok_or_else(|| format!("directory `{}` does not exist", directory.display()))
}

/// How events are sent.
#[derive(Debug, Clone, Copy, clap::Args)]
pub struct CallArgs {
    /// Number of events per call
    #[arg(long, value_name = "COUNT", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub batch: u32,
    /// Number of concurrent calls at saturation [default: enough for about 3,200 events in flight, at most 256]
    #[arg(long = "calls", value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=20_000))]
    at_once: Option<u32>,
    /// Number of connections to each node
    #[arg(long, value_name = "COUNT", default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=64))]
    pub connections: u32,
}

/// Events in flight that saturate a node on two cores; more only wait.
const EVENTS_IN_FLIGHT: u32 = 3_200;

/// More calls than this on few connections queue in the client.
const CALLS_MAX: u32 = 256;

impl CallArgs {
    /// Calls in flight at once at saturation.
    pub(crate) fn at_once(self) -> u32 {
        self.at_once.unwrap_or((EVENTS_IN_FLIGHT / self.batch).clamp(1, CALLS_MAX))
    }
}

/// `baton bench ingest`
#[derive(Debug, Clone, clap::Args)]
pub struct IngestLoad {
    #[command(flatten)]
    pub target: BenchTarget,
    #[command(flatten)]
    pub calls: CallArgs,
    /// Number of distinct customers
    #[arg(long, value_name = "COUNT", default_value_t = 100_000, value_parser = customers())]
    pub customers: u64,
    /// Duration of each measured phase
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    pub seconds: u64,
    /// Duration of the warm-up at saturation, before the first measurement
    #[arg(long, value_name = "SECONDS", default_value_t = 3)]
    pub warm_up: u64,
    /// Fixed rate in events per second; skips the saturation phase
    #[arg(long, value_name = "EVENTS", value_parser = clap::value_parser!(u32).range(1..))]
    pub rate: Option<u32>,
}

/// `baton bench aged`
#[derive(Debug, Clone, clap::Args)]
pub struct AgedLoad {
    #[command(flatten)]
    pub target: BenchTarget,
    #[command(flatten)]
    pub calls: CallArgs,
    /// Number of customers
    #[arg(long, value_name = "COUNT", default_value_t = 50_000, value_parser = customers())]
    pub customers: u64,
    /// Number of earlier events of each customer
    #[arg(long, value_name = "COUNT", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    pub history: u64,
}

/// `baton bench timers` and `baton bench recovery`
#[derive(Debug, Clone, clap::Args)]
pub struct TimerLoad {
    #[command(flatten)]
    pub target: BenchTarget,
    #[command(flatten)]
    pub calls: CallArgs,
    /// Number of timers, one per customer
    #[arg(long, value_name = "COUNT", default_value_t = 100_000, value_parser = customers())]
    pub timers: u64,
    /// Number of timers that become due per second, once all are armed
    #[arg(
        long,
        value_name = "COUNT",
        default_value_t = 4_000,
        value_parser = clap::value_parser!(u32).range(1..=1_000_000)
    )]
    pub due_rate: u32,
}

/// `baton bench soak`
#[derive(Debug, Clone, clap::Args)]
pub struct SoakLoad {
    #[command(flatten)]
    pub target: BenchTarget,
    #[command(flatten)]
    pub calls: CallArgs,
    /// Number of customers that are active at a time
    #[arg(long, value_name = "COUNT", default_value_t = 100_000, value_parser = customers())]
    pub customers: u64,
    /// Approximate number of events for a customer before a new customer replaces them
    #[arg(
        long = "events-per-customer",
        value_name = "COUNT",
        default_value_t = 100,
        value_parser = clap::value_parser!(u64).range(1..)
    )]
    pub events_each: u64,
    /// Duration of the run
    #[arg(long, value_name = "MINUTES", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    pub minutes: u64,
    /// Interval between node kills
    #[arg(
        long = "kill-every",
        value_name = "SECONDS",
        default_value_t = 60,
        value_parser = clap::value_parser!(u64).range(5..)
    )]
    pub kill_each: u64,
    /// Rate in events per second [default: half of the throughput after three minutes of saturation]
    #[arg(long, value_name = "EVENTS", value_parser = clap::value_parser!(u32).range(1..))]
    pub rate: Option<u32>,
}

fn customers() -> clap::builder::RangedU64ValueParser {
    clap::value_parser!(u64).range(1..CUSTOMERS_MAX)
}
