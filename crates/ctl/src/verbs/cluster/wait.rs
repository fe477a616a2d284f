//! `--wait`, which blocks a command until its change has taken effect.

use std::time::Duration;

use baton_wire::pb::admin::v1 as admin;
use jiff::SignedDuration;

use super::fetch_cluster;
use crate::verbs::duration::parse_duration;
use crate::verbs::polling::poll_until;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// How often the cluster's status is fetched while waiting.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Whether to wait, and for how long.
#[derive(Debug, Clone, Copy, clap::Args)]
pub(super) struct WaitArgs {
    /// Wait until the change is complete, for at most ten minutes or a duration such as `--wait=30s`
    ///
    /// Exits with code 6 on a timeout.
    #[arg(
        long,
        value_name = "DURATION",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "10m",
        value_parser = parse_duration
    )]
    wait: Option<SignedDuration>,
}

impl WaitArgs {
    /// Returns the longest time to wait, or `None` without `--wait`.
    pub(super) fn max(self) -> Option<Duration> {
        self.wait.map(SignedDuration::unsigned_abs)
    }

    /// With `--wait`, polls until no shard matches `is_pending`. On a timeout, adds the remaining shards to the output
    /// and marks it incomplete.
    pub(super) async fn until(
        self,
        connection: &ClusterConnection,
        output: CommandOutput,
        is_pending: impl Fn(&admin::Shard) -> bool,
    ) -> Result<CommandOutput, CliError> {
        let Some(max) = self.max() else { return Ok(output) };
        let is_done = |cluster: &admin::Cluster| !cluster.shards.iter().any(&is_pending);
        let cluster = poll_until(max, POLL_INTERVAL, || fetch_cluster(connection), is_done).await?;
        if is_done(&cluster) {
            return Ok(CommandOutput { text: format!("{}\ndone", output.text), ..output });
        }
        let describe = |shard: &admin::Shard| match shard.leader {
            0 => format!("shard {} has no leader", shard.id),
            leader => format!("node {leader} leads shard {}", shard.id),
        };
        let left: Vec<String> = cluster.shards.iter().filter(|shard| is_pending(shard)).map(describe).collect();
        let text = format!("{}\nnot done after {max:?}: {}", output.text, left.join(", "));
        Ok(CommandOutput { exit: CliExit::Incomplete, text, ..output })
    }
}
