//! `baton customer pause`

use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use serde_json::json;

use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Pause a customer's messages and journey steps.
#[derive(Debug, clap::Args)]
pub struct CustomerPauseArgs {
    /// ID of the customer
    customer_id: String,
    /// Your name, for the customer's timeline
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    /// Reason for the pause
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Time at which the pause ends (RFC 3339) [default: when you resume the customer]
    #[arg(long, value_name = "TIME")]
    until: Option<Timestamp>,
}

impl CustomerPauseArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { customer_id, by, reason, until } = self;
        let text = match until {
            Some(until) => format!("{customer_id} is paused until {until}"),
            None => format!("{customer_id} is paused until you run `baton customer resume {customer_id}`"),
        };
        let value = json!({"customer_id": customer_id, "held": true, "until": until.map(|until| until.to_string())});
        let until = until.map(instant::to_pb);
        let request = pb::PauseCustomerRequest { workspace: 0, customer_id, by, reason, until };
        connection
            .client()
            .ask_about(&request.customer_id.clone(), request, async |node, request| {
                node.customers().pause(request).await
            })
            .await?;
        Ok(CommandOutput::new(value, text))
    }
}
