//! `baton message drop`

use baton_wire::pb::v1 as pb;
use serde_json::json;

use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput};

/// A message whose retries are exhausted.
#[derive(Debug, clap::Args)]
pub struct DropMessageArgs {
    /// ID of the customer
    customer_id: String,
    /// ID of the message (32 hexadecimal digits), as shown by `baton message list --state dead`
    message_id: String,
    /// Your name, for the customer's timeline
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl DropMessageArgs {
    pub(super) async fn drop(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { customer_id, message_id, by } = self;
        let value = json!({"message_id": message_id, "dropped": true});
        let about = customer_id.clone();
        let request = pb::DropMessageRequest { workspace: 0, customer_id, message_id, by };
        let call = async |node: baton_client::Node, request| node.messages().drop(request).await;
        connection.client().ask_about(&about, request, call).await?;
        Ok(CommandOutput::new(value, "message dropped; its journey continues"))
    }
}
