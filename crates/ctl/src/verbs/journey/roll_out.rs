//! `baton journey roll-out`

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use crate::verbs::apply;
use crate::verbs::by::by;
use crate::verbs::delete::{EnrolmentAction, failure};
use crate::{CliError, ClusterConnection, CommandOutput};

/// Roll out the winner of an A/B test.
#[derive(Debug, clap::Args)]
pub struct RollOutArgs {
    /// ID of the journey
    journey: String,
    /// Name of the experiment, or ID of its split step
    experiment: String,
    /// ID of the variant to roll out
    variant: String,
    /// Fraction of customers who keep getting the control, such as 0.1, so that the experiment continues
    #[arg(long, value_name = "SHARE", default_value_t = 0.0)]
    keep_control: f64,
    /// Show what would change, without publishing anything
    #[arg(long)]
    dry_run: bool,
    /// Your name, for the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl RollOutArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { journey, experiment, variant, keep_control, dry_run, by } = self;
        let request = pb::RollOutRequest { workspace: 0, journey, experiment, variant, keep_control, dry_run, by };
        let call = async |node: baton_client::Node, request| node.definitions().roll_out(request).await;
        let response = connection.client().ask(request, call).await.map_err(failure)?;
        let mut text = apply::text(&response.applied.clone().unwrap_or_default(), dry_run, EnrolmentAction::Finish);
        if !response.patch.is_empty() {
            text = format!("{text}\n\nRun `baton pull` to bring this change into your files:\n\n{}", response.patch);
        }
        Ok(CommandOutput::new(json::from_pb(&response), text))
    }
}
