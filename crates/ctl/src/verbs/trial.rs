//! `baton trial`

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::journey::stats::experiments;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Show the results of policy trials.
#[derive(Debug, clap::Args)]
pub struct TrialArgs {
    /// ID of one policy to show [default: all policies that have a trial]
    #[arg(value_name = "POLICY", default_value = "", hide_default_value = true)]
    policy: String,
    /// Print the results as CSV
    #[arg(long)]
    csv: bool,
}

impl TrialArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = pb::GetTrialsRequest { workspace: 0, policy: self.policy };
        let found =
            connection.client().ask(request, async |node, request| node.insights().get_trials(request).await).await?;
        let none = || "no policy has a trial: add `trial` to one".to_owned();
        let text = if self.csv {
            experiments::as_csv(&found.trials)
        } else {
            experiments::text(&found.trials).unwrap_or_else(none)
        };
        Ok(CommandOutput::new(json::from_pb(&found), text))
    }
}
