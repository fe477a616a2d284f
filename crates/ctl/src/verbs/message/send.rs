//! `baton message send`

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use serde_json::Value;

use crate::verbs::event::{object, pair, with_warnings};
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// The states in which a message has been sent, or still will be.
const SUCCESSFUL: [&str; 5] = ["pending", "deferred", "released", "attempting", "accepted"];

/// Send a transactional message.
#[derive(Debug, clap::Args)]
pub struct SendMessageArgs {
    /// ID of the customer
    customer_id: String,
    /// ID of the template
    template: String,
    /// Unique key of the message, such as an order number; repeating it sends nothing
    #[arg(long, value_name = "KEY")]
    idempotency_key: String,
    /// Value that the template reads as `context.NAME`; a value that is not valid JSON is sent as a string
    #[arg(short, long = "property", value_name = "NAME=VALUE", value_parser = pair)]
    properties: Vec<(String, Value)>,
    /// Trait to store in the customer's profile first, such as `email=ada@example.com`
    #[arg(short, long = "trait", value_name = "NAME=VALUE", value_parser = pair)]
    traits: Vec<(String, Value)>,
}

impl SendMessageArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { customer_id, template, idempotency_key, properties, traits } = self;
        let (properties, properties_json) = object(properties);
        let (traits, traits_json) = object(traits);
        let request = pb::SendMessageRequest {
            workspace: 0,
            customer_id: customer_id.clone(),
            template,
            idempotency_key,
            properties,
            properties_json,
            traits,
            traits_json,
        };

        let sent = connection.client().send_message(request).await?;
        let pb::SendMessageResponse { message_id, state, reason, duplicate, warnings } = &sent;
        let message = if message_id.is_empty() { "the message".to_owned() } else { format!("message {message_id}") };
        let why = if reason.is_empty() { String::new() } else { format!(" ({reason})") };
        let text = format!("{}{message} is in state {state}{why}", if *duplicate { "duplicate: " } else { "" });
        let exit = if SUCCESSFUL.contains(&state.as_str()) { CliExit::Success } else { CliExit::Refused };
        Ok(CommandOutput { exit, ..CommandOutput::new(json::from_pb(&sent), with_warnings(text, warnings)) })
    }
}
