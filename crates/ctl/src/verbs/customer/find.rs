//! `baton customer find`

use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::address::Address;
use serde_json::json;

use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Find customers by address.
#[derive(Debug, clap::Args)]
pub struct CustomerFindArgs {
    /// Email address, or phone number with its country code
    address: String,
}

impl CustomerFindArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let address = if self.address.contains('@') { Address::Email } else { Address::Phone }(self.address.clone());
        let request = pb::FindCustomersRequest {
            skip_unverified: false,
            workspace: 0,
            include_former: false,
            addresses: vec![pb::Address { address: Some(address) }],
        };
        let call = async |node: baton_client::Node, request| node.customers().find(request).await;
        let found = connection.client().ask(request, call).await?.holders.pop().unwrap_or_default().customer_ids;
        if found.is_empty() {
            let advice = "use the complete address; it must match a customer's whole `email` or `phone` trait";
            let message = format!("no customer has the address `{}`", self.address);
            return Err(CliError::new(CliExit::NotFound, message, advice));
        }
        Ok(CommandOutput::new(json!({"customer_ids": found}), found.join("\n")))
    }
}
