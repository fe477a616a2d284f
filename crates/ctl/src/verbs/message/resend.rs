//! `baton message resend`

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::json;

use super::list::MessageFilter;
use crate::verbs::by::by;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

const CONCURRENCY: usize = 16;

/// Send an accepted message again as a new message.
#[derive(Debug, clap::Args)]
pub struct ResendMessageArgs {
    /// ID of the customer
    #[arg(required_unless_present = "state", requires = "message_id", conflicts_with = "MessageFilter")]
    customer_id: Option<String>,
    /// ID of the message (32 hexadecimal digits), as shown by `baton message list --customer ID`
    message_id: Option<String>,
    #[command(flatten)]
    filter: MessageFilter,
    /// Reason for resending the message
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Your name, for the customer's timeline
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    /// Idempotency key: repeating the command with the same value resends only once [default: a random ID]
    #[arg(long, value_name = "ID")]
    request_id: Option<String>,
}

impl ResendMessageArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Some((customer, message)) = self.customer_id.clone().zip(self.message_id.clone()) else {
            return self.resend_unknown(connection).await;
        };
        let request_id = self.request_id.clone().unwrap_or_else(|| uuid::Uuid::new_v4().to_string());
        let message = self.resend(connection, customer, message, request_id).await?;
        Ok(CommandOutput::new(json!({"message": json::from_pb(&message)}), format_state(&message)))
    }

    /// Each message is resent once, however often the command is run.
    async fn resend_unknown(&self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        if self.filter.state.as_deref() != Some("unknown") || self.filter.has_empty_value() {
            return Err(CliError::usage(
                "several messages can be resent only with --state unknown",
                "give every filter a value, or name one message",
            ));
        }
        let (messages, _) = self.filter.clone().read(connection, |_| false).await?;
        let resent = stream::iter(messages).map(async |pb::Message { customer_id, id, .. }| {
            let (others, _) = MessageFilter::for_customer(customer_id.clone()).read(connection, |_| false).await?;
            if let Some(copy) = others.iter().find(|other| other.resend_of == id) {
                return Ok((
                    json!({"id": id, "message": json::from_pb(copy)}),
                    format!("{id}: already resent as {}", copy.id),
                ));
            }
            match self.resend(connection, customer_id, id.clone(), format!("unknown {id}")).await {
                Ok(message) => Ok((
                    json!({"id": id, "message": json::from_pb(&message)}),
                    format!("{id}: {}", format_state(&message)),
                )),
                Err(CliError { exit: CliExit::Refused | CliExit::NotFound, message, .. }) => {
                    Ok((json!({"id": id, "error": message}), format!("{id}: {message}")))
                }
                Err(failure) => Err(failure),
            }
        });
        let (results, lines): (Vec<_>, Vec<_>) = resent.buffered(CONCURRENCY).try_collect().await?;
        let exit = if results.iter().any(|result| result.get("error").is_some()) {
            CliExit::Incomplete
        } else {
            CliExit::Success
        };
        let text = if lines.is_empty() { "no message matches".to_owned() } else { lines.join("\n") };
        Ok(CommandOutput { exit, ..CommandOutput::new(json!({"results": results}), text) })
    }

    async fn resend(
        &self,
        connection: &ClusterConnection,
        customer: String,
        message_id: String,
        request_id: String,
    ) -> Result<pb::Message, CliError> {
        let request = pb::ResendMessageRequest {
            workspace: 0,
            customer_id: customer.clone(),
            message_id,
            by: self.by.clone(),
            reason: self.reason.clone(),
            request_id,
        };
        let call = async |node: baton_client::Node, request| node.messages().resend(request).await;
        Ok(connection.client().ask_about(&customer, request, call).await?.message.unwrap_or_default())
    }
}

/// Describes the state of the new message.
pub(super) fn format_state(message: &pb::Message) -> String {
    let pb::Message { id, state, reason, detail, .. } = message;
    let why = match detail.as_str() {
        "" => reason.clone(),
        detail => format!("{reason}: {detail}"),
    };
    match state.as_str() {
        "deferred" => format!("deferred ({why}); will be sent as {id}"),
        "released" | "attempting" | "accepted" => format!("sending again as {id}"),
        state => format!("not sent again: {id} is {state} ({why})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_shows_whether_the_message_will_be_sent() {
        for (state, reason, detail, expected) in [
            ("accepted", "", "", "sending again as 7"),
            ("deferred", "quiet_hours", "`night`", "deferred (quiet_hours: `night`); will be sent as 7"),
            ("cancelled", "suppression_list", "", "not sent again: 7 is cancelled (suppression_list)"),
        ] {
            let [id, state, reason, detail] = ["7", state, reason, detail].map(ToOwned::to_owned);
            assert_eq!(format_state(&pb::Message { id, state, reason, detail, ..Default::default() }), expected);
        }
    }
}
