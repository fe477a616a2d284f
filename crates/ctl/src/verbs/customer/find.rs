//! `baton customer find`, and the lookup behind `--address` of other commands.

use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::address::Address;
use serde_json::json;

use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Find the customers who have an address, or who used to have it.
#[derive(Debug, clap::Args)]
pub struct CustomerFindArgs {
    /// Email address, or phone number with its country code
    address: String,
}

/// The customers of one address. There is at least one.
pub(super) struct Holders {
    current: Vec<String>,
    former: Vec<String>,
}

impl CustomerFindArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let holders = Holders::find(connection, &self.address).await?;
        let value = json!({"customer_ids": holders.current, "former_customer_ids": holders.former});
        Ok(CommandOutput::new(value, holders.lines().join("\n")))
    }
}

impl Holders {
    /// Returns the customer who has the address, if nobody else has had it. Otherwise the operator must choose, because
    /// people share addresses, and a former one may have been a typing error.
    pub(super) async fn find_only(connection: &ClusterConnection, address: &str) -> Result<String, CliError> {
        let holders = Self::find(connection, address).await?;
        if let ([only], []) = (&holders.current[..], &holders.former[..]) {
            return Ok(only.clone());
        }
        let message = format!("the address `{address}` is shared, or is a former one; nothing was done");
        let advice = "check which of these customers is the person, and name them by their ID";
        Err(CliError { details: holders.lines(), ..CliError::new(CliExit::Refused, message, advice) })
    }

    async fn find(connection: &ClusterConnection, address: &str) -> Result<Self, CliError> {
        let current = customer_ids(connection, address, false).await?;
        let mut former = customer_ids(connection, address, true).await?;
        former.retain(|id| !current.contains(id));
        if current.is_empty() && former.is_empty() {
            let advice = "use the complete address; it must match a customer's whole `email` or `phone` trait";
            return Err(CliError::new(CliExit::NotFound, format!("no customer has the address `{address}`"), advice));
        }
        Ok(Self { current, former })
    }

    fn lines(&self) -> Vec<String> {
        self.current.iter().cloned().chain(self.former.iter().map(|id| format!("{id} (former address)"))).collect()
    }
}

async fn customer_ids(
    connection: &ClusterConnection,
    address: &str,
    include_former: bool,
) -> Result<Vec<String>, CliError> {
    let address = if address.contains('@') { Address::Email } else { Address::Phone }(address.to_owned());
    let addresses = vec![pb::Address { address: Some(address) }];
    let request = pb::FindCustomersRequest { include_former, addresses, ..Default::default() };
    let call = async |node: baton_client::Node, request| node.customers().find(request).await;
    Ok(connection.client().ask(request, call).await?.holders.pop().unwrap_or_default().customer_ids)
}
