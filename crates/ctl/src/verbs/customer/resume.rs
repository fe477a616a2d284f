//! `baton customer resume`

use baton_wire::pb::v1 as pb;
use serde_json::json;

use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Resume a paused customer.
#[derive(Debug, clap::Args)]
pub struct CustomerResumeArgs {
    /// ID of the customer
    customer_id: String,
    /// Your name, for the customer's timeline
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl CustomerResumeArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { customer_id, by } = self;
        let output = CommandOutput::new(
            json!({"customer_id": customer_id, "held": false}),
            format!("{customer_id} was resumed"),
        );
        let request = pb::ResumeCustomerRequest { workspace: 0, customer_id, by };
        connection
            .client()
            .ask_about(&request.customer_id.clone(), request, async |node, request| {
                node.customers().resume(request).await
            })
            .await?;
        Ok(output)
    }
}
