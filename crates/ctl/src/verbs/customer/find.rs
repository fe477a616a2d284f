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

/// What is stored under one address.
pub(super) struct Holders {
    address: String,
    current: Vec<String>,
    former: Vec<String>,
    /// The ids of its pending sign-ups.
    pub(super) sign_ups: Vec<String>,
}

impl CustomerFindArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let holders = Holders::find(connection, &self.address).await?;
        let lines = holders.lines();
        if lines.is_empty() {
            return Err(holders.not_found());
        }
        let Holders { current, former, sign_ups, .. } = holders;
        let value = json!({"customer_ids": current, "former_customer_ids": former, "sign_up_ids": sign_ups});
        Ok(CommandOutput::new(value, lines.join("\n")))
    }
}

impl Holders {
    pub(super) async fn find(connection: &ClusterConnection, address: &str) -> Result<Self, CliError> {
        let ask = async |include_former: bool| {
            let address = if address.contains('@') { Address::Email } else { Address::Phone }(address.to_owned());
            let request = pb::FindCustomersRequest {
                addresses: vec![pb::Address { address: Some(address) }],
                include_former,
                include_sign_ups: include_former,
                ..Default::default()
            };
            let call = async |node: baton_client::Node, request| node.customers().find(request).await;
            let mut found = connection.client().ask(request, call).await?;
            Ok::<_, CliError>((found.holders.pop().unwrap_or_default().customer_ids, found.sign_up_ids))
        };
        let (current, _) = ask(false).await?;
        let (mut former, sign_ups) = ask(true).await?;
        former.retain(|id| !current.contains(id));
        Ok(Self { address: address.to_owned(), current, former, sign_ups })
    }

    /// Returns the customer who has the address, if any. If another one has had it, the operator must choose, because
    /// people share addresses, and a former one may have been a typing error.
    pub(super) fn only_customer(&self) -> Result<Option<&String>, CliError> {
        if self.current.len() <= 1 && self.former.is_empty() {
            return Ok(self.current.first());
        }
        let message = format!("the address `{}` is shared, or is a former one; nothing was done", self.address);
        let advice = "check which of these customers is the person, and name them by their ID";
        Err(CliError { details: self.lines(), ..CliError::new(CliExit::Refused, message, advice) })
    }

    pub(super) fn not_found(&self) -> CliError {
        let advice = "use the complete address; it must match a customer's whole `email` or `phone` trait";
        CliError::new(CliExit::NotFound, format!("no customer has the address `{}`", self.address), advice)
    }

    fn lines(&self) -> Vec<String> {
        let former = self.former.iter().map(|id| format!("{id} (former address)"));
        // A script that finds one customer reads the output as their id.
        let sign_ups =
            self.sign_ups.iter().filter(|_| self.current.is_empty()).map(|id| format!("{id} (pending sign-up)"));
        self.current.iter().cloned().chain(former).chain(sign_ups).collect()
    }
}
