//! `baton demo`

use std::path::PathBuf;

use baton_ctl::{CliError, CliExit, CommandOutput};

use crate::demo;
use baton_temporary_cluster::NODES_MAX;

/// Replay real purchases through the example journeys and print a report.
#[derive(Debug, clap::Args)]
pub(crate) struct DemoArgs {
    /// Purchases to replay instead of the built-in sample
    ///
    /// The file has the CDNOW format, with `customer yyyymmdd quantity dollars` on each line.
    #[arg(long, value_name = "FILE")]
    orders: Option<PathBuf>,
    /// Number of customers to replay, from the start of the purchases [default: all]
    #[arg(long, value_name = "COUNT")]
    customers: Option<usize>,
    /// Number of nodes; one runs in this process, several run as separate processes
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = nodes())]
    nodes: u64,
    /// Percentage of the replay after which the node that leads the most shards is killed and restarted
    ///
    /// Requires more than one node.
    #[arg(long, value_name = "PERCENT")]
    kill_leader_at: Option<demo::Percent>,
    /// Split every shard at this point of the replay, such as `50%`
    #[arg(long, value_name = "PERCENT")]
    split_at: Option<demo::Percent>,
    /// Keep the cluster running afterwards, and print its console link and endpoint
    ///
    /// Press Ctrl-C to stop the cluster and delete its data.
    #[arg(long)]
    keep: bool,
    /// Show all counts, the checks, the timings and one customer's timeline
    #[arg(short, long)]
    verbose: bool,
    /// Log filter
    #[arg(long, value_name = "FILTER", default_value = "error")]
    log: String,
}

impl DemoArgs {
    pub(crate) async fn run(self) -> Result<CommandOutput, CliError> {
        let telemetry = baton_config::TelemetryConfig { filter: self.log, ..Default::default() };
        super::start_logs(&telemetry)?;
        if self.kill_leader_at.is_some() && self.nodes == 1 {
            return Err(CliError::usage("--kill-leader-at requires more than one node", "add `--nodes 3`"));
        }
        let plan = demo::DemoOptions {
            orders: self.orders,
            customers_max: self.customers,
            nodes: usize::try_from(self.nodes).unwrap_or(1),
            kill_leader_at: self.kill_leader_at,
            split_at: self.split_at,
            keep: self.keep,
            verbose: self.verbose,
        };
        demo::run(&plan).await.map_err(|error| {
            CliError::new(CliExit::Failed, format!("{error:#}"), "run the demo again with `--log info`")
        })
    }
}

/// Returns a parser for a number of nodes that fits on one machine.
pub(crate) fn nodes() -> clap::builder::RangedU64ValueParser {
    clap::value_parser!(u64).range(1..=NODES_MAX as u64)
}
