//! `baton customer add`

use baton_files::contacts::NewContact;
use baton_wire::json;
use baton_wire::pb::v1::ContactChange;
use serde_json::Value;

use crate::verbs::by::by;
use crate::verbs::event::pair;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Add one customer.
#[derive(Debug, clap::Args)]
pub struct CustomerAddArgs {
    /// Email address of the customer
    email: String,
    /// Trait, such as `first_name=Ada`; a value that is not valid JSON is a string
    #[arg(short, long = "trait", value_name = "NAME=VALUE", value_parser = pair)]
    traits: Vec<(String, Value)>,
    /// Comma-separated tags
    #[arg(long = "tag", value_name = "TAG", value_delimiter = ',')]
    tags: Vec<String>,
    /// Record that the customer has agreed to marketing email
    #[arg(long)]
    subscribed: bool,
    /// Purpose that they agreed to [default: the only published purpose]
    #[arg(long = "purpose", value_name = "ID", requires = "subscribed")]
    purposes: Vec<String>,
    /// Topic that they agreed to [default: the only topic that needs an opt-in]
    #[arg(long = "topic", value_name = "ID", requires = "subscribed")]
    topics: Vec<String>,
    /// Where they agreed, such as `the list at the till`
    #[arg(long, value_name = "TEXT", requires = "subscribed")]
    source: Option<String>,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl CustomerAddArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { email, traits, tags, subscribed, purposes, topics, source, by } = self;
        let contact = NewContact {
            email,
            traits: traits.into_iter().collect(),
            tags,
            is_subscribed: subscribed,
            purposes,
            topics,
            source: source.unwrap_or_default(),
        };
        let request = contact.into_request(&by, &uuid::Uuid::new_v4().to_string());
        let call = async |node: baton_client::Node, request| node.contacts().import(request).await;
        let result = connection.client().ask(request, call).await?.results.pop().unwrap_or_default();
        let id = &result.customer_id;
        let text = match result.change() {
            ContactChange::Created if result.opted_out => {
                format!("added {id}, but an earlier opt-out or bounce of this address still applies")
            }
            ContactChange::Created => format!("added {id}"),
            ContactChange::Unchanged => format!("{id} has or had this address, so nothing has changed"),
            _ => return Err(CliError::new(CliExit::Refused, result.problem, "check the address")),
        };
        Ok(CommandOutput::new(json::from_pb(&result), text))
    }
}
