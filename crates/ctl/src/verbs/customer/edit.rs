//! `baton customer edit` and `baton customer correct`

use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::update_contact_request::Change;
use serde_json::{Value, json};

use crate::verbs::by::by;
use crate::verbs::event::pair;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Edit a customer's traits and tags.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("changes").required(true).multiple(true))]
pub struct CustomerEditArgs {
    /// ID of the customer
    customer_id: String,
    /// Trait to set, such as `first_name=Ada`; `null` removes it, and a value that is not valid JSON is a string
    #[arg(short, long = "trait", value_name = "NAME=VALUE", value_parser = pair, group = "changes")]
    traits: Vec<(String, Value)>,
    /// Comma-separated tags to add
    #[arg(long = "add-tag", value_name = "TAG", value_delimiter = ',', group = "changes")]
    add_tags: Vec<String>,
    /// Comma-separated tags to remove
    #[arg(long = "remove-tag", value_name = "TAG", value_delimiter = ',', group = "changes")]
    remove_tags: Vec<String>,
    /// Reason for the audit log, which must not identify the customer
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    reason: String,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

/// Correct a customer's address.
#[derive(Debug, clap::Args)]
pub struct CustomerCorrectArgs {
    /// ID of the customer
    customer_id: String,
    /// New email address, or new phone number with its country code
    address: String,
    /// Reason for the audit log, which must not identify the customer
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl CustomerEditArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { customer_id, traits, add_tags, remove_tags, reason, by } = self;
        let traits_json = Value::Object(traits.into_iter().collect()).to_string();
        let change = Change::Edit(pb::ProfileEdit { traits_json, add_tags, remove_tags });
        update(connection, &customer_id, change, reason, by).await
    }
}

impl CustomerCorrectArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { customer_id, address, reason, by } = self;
        let change = if address.contains('@') { Change::Email(address) } else { Change::Phone(address) };
        update(connection, &customer_id, change, reason, by).await
    }
}

async fn update(
    connection: &ClusterConnection,
    customer_id: &str,
    change: Change,
    reason: String,
    by: String,
) -> Result<CommandOutput, CliError> {
    let request = pb::UpdateContactRequest {
        workspace: 0,
        customer_id: customer_id.to_owned(),
        by,
        reason,
        request_id: uuid::Uuid::new_v4().to_string(),
        change: Some(change),
    };
    let call = async |node: baton_client::Node, request| node.customers().update_contact(request).await;
    connection.client().ask_about(customer_id, request, call).await?;
    Ok(CommandOutput::new(json!({"customer_id": customer_id}), format!("updated {customer_id}")))
}
