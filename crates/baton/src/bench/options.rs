//! What can be asked for.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use baton_config::listen_address;

use super::stream::CUSTOMERS_MAX;
use crate::nodes::NODES_MAX;

/// A kind of load.
#[derive(Debug, Clone, clap::Subcommand)]
pub(crate) enum Workload {
    /// Events: as fast as they are taken, then by the clock at half of that rate
    Ingest(IngestLoad),
    /// Durable waits of distinct customers: how fast they are armed, how late they fire
    Timers(TimerLoad),
    /// As `timers`, but the node that leads the most is killed while they fire, and starts again
    Recovery(TimerLoad),
    /// Half load for a long time, and every minute a node is killed and starts again
    Soak(SoakLoad),
}

impl Workload {
    /// What is loaded.
    pub(super) fn target(&self) -> &Target {
        match self {
            Self::Ingest(load) => &load.target,
            Self::Timers(load) | Self::Recovery(load) => &load.target,
            Self::Soak(load) => &load.target,
        }
    }
}

/// What is loaded, and where it is drawn.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Target {
    /// Start a throwaway cluster of so many nodes, whatever `--endpoint` says
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=NODES_MAX as u64))]
    pub nodes: Option<u64>,
    /// Found it closed: TLS and a key for each call, mutual TLS between its nodes
    #[arg(long, requires = "nodes")]
    pub tls: bool,
    /// The folder in which its nodes keep their data, on the disk that is to be measured; a temporary one if left out
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Listen here for the messages of the cluster that `--endpoint` names
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["nodes", "dir"], value_parser = listen_address)]
    pub sink: Option<SocketAddr>,
    /// Processes on this machine that make up that cluster: what they and their children use is told
    #[arg(long = "process", value_name = "ID", value_delimiter = ',', conflicts_with_all = ["nodes", "dir"])]
    pub processes: Vec<u32>,
    /// A command that kills a node of that cluster and starts it again
    #[arg(long, value_name = "COMMAND", conflicts_with_all = ["nodes", "dir"])]
    pub crash_with: Option<String>,
    /// Draw what happened in each second into this SVG file
    #[arg(long, value_name = "FILE", value_parser = in_a_folder)]
    pub plot: Option<PathBuf>,
}

/// Refuses a file whose folder is missing, before anything is measured for it.
fn in_a_folder(file: &str) -> Result<PathBuf, String> {
    let folder = Path::new(file).parent().unwrap_or(Path::new(""));
    let is_there = folder.as_os_str().is_empty() || folder.is_dir();
    is_there.then(|| file.into()).ok_or_else(|| format!("there is no folder `{}`", folder.display()))
}

/// How events are sent.
#[derive(Debug, Clone, Copy, clap::Args)]
pub(crate) struct Calls {
    /// Events in one call
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub batch: u32,
    /// Calls in flight at once at saturation; by default as many as keep about 3,200 events in flight, at most 256
    #[arg(long = "calls", value_name = "N", value_parser = clap::value_parser!(u32).range(1..=20_000))]
    at_once: Option<u32>,
    /// Connections to each node
    #[arg(long, value_name = "N", default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=64))]
    pub connections: u32,
}

/// Events in flight that saturate a node on two cores; more only wait.
const EVENTS_IN_FLIGHT: u32 = 3_200;

/// More calls than this on few connections queue in the client.
const CALLS_MAX: u32 = 256;

impl Calls {
    /// Calls in flight at once at saturation.
    pub(super) fn at_once(self) -> u32 {
        self.at_once.unwrap_or((EVENTS_IN_FLIGHT / self.batch).clamp(1, CALLS_MAX))
    }
}

/// `baton bench ingest`
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct IngestLoad {
    #[command(flatten)]
    pub target: Target,
    #[command(flatten)]
    pub calls: Calls,
    /// Customers the events are about
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = customers())]
    pub customers: u64,
    /// Length of each measured phase
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    pub seconds: u64,
    /// Saturation before the first measurement
    #[arg(long, value_name = "SECONDS", default_value_t = 3)]
    pub warm_up: u64,
    /// Send so many events a second by the clock, and leave saturation out
    #[arg(long, value_name = "EVENTS", value_parser = clap::value_parser!(u32).range(1..))]
    pub rate: Option<u32>,
}

/// `baton bench timers` and `baton bench recovery`
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct TimerLoad {
    #[command(flatten)]
    pub target: Target,
    #[command(flatten)]
    pub calls: Calls,
    /// Timers, each of a customer of its own
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = customers())]
    pub timers: u64,
    /// Timers that fall due in a second, once all are armed
    #[arg(long, value_name = "N", default_value_t = 4_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub due_rate: u32,
}

/// `baton bench soak`
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct SoakLoad {
    #[command(flatten)]
    pub target: Target,
    #[command(flatten)]
    pub calls: Calls,
    /// Customers the events are about at a time
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = customers())]
    pub customers: u64,
    /// Events of each of them, about; then somebody new comes in their place
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    pub events_each: u64,
    /// How long
    #[arg(long, value_name = "MINUTES", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    pub minutes: u64,
    /// Between two kills
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u64).range(5..))]
    pub kill_each: u64,
    /// Events a second; half of what the cluster takes after three minutes of saturation if left out
    #[arg(long, value_name = "EVENTS", value_parser = clap::value_parser!(u32).range(1..))]
    pub rate: Option<u32>,
}

fn customers() -> clap::builder::RangedU64ValueParser {
    clap::value_parser!(u64).range(1..CUSTOMERS_MAX)
}
