//! `baton bench`

use baton_bench::BenchWorkload;
use baton_client::ClientConfig;
use baton_config::TelemetryConfig;
use baton_ctl::{CliError, CliExit, CommandOutput};

/// The help text that explains which cluster the benchmark uses.
const TARGET_HELP: &str = "\
Without --endpoint, or with --nodes, the benchmark starts a temporary cluster on this machine and deletes it on exit.

With --endpoint, it runs against that cluster, and creates documents and customers whose ids begin with `baton_bench`.
To count their messages, configure the nodes to post them to the address that --sink listens on:

    [delivery.providers.baton_bench]
    type = \"webhook\"
    url = \"http://<this machine>:<port>/\"
    secret = \"whsec_YmF0b24gYmVuY2gsIG5vdCBhIHNlY3JldCBhdCBhbGw=\"
    in_flight_max = 64
    per_second = 1000000
    [delivery.channels.baton_bench]
    providers = [\"baton_bench\"]";

/// Measure ingest throughput, timer latency and crash recovery.
#[derive(Debug, clap::Args)]
#[command(after_help = TARGET_HELP)]
pub(crate) struct BenchArgs {
    #[command(subcommand)]
    workload: BenchWorkload,
}

impl BenchArgs {
    pub(crate) async fn run(self, existing: Option<ClientConfig>) -> Result<CommandOutput, CliError> {
        super::start_logs(&TelemetryConfig { filter: "error".to_owned(), ..TelemetryConfig::default() })?;
        baton_bench::run(self.workload, existing).await.map_err(|error| match error.downcast::<CliError>() {
            Ok(failure) => failure,
            Err(error) => CliError::new(CliExit::Failed, format!("{error:#}"), ""),
        })
    }
}
