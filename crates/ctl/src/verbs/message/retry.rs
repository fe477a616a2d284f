//! `baton message retry`

use std::collections::BTreeSet;

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use futures::{StreamExt, stream};
use serde_json::{Value, json};
use tonic::{Code, Status};

use super::list::MessageFilter;
use super::resend::format_state;
use crate::verbs::by::by;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, table};

/// The states in which a message can be retried.
const STATES: [&str; 3] = ["dead", "failed", "render_error"];

/// The most calls in flight. Each replays one customer's history on a node.
const CALLS_MAX: usize = 8;

/// Retry one message, or all that match a filter.
#[derive(Debug, clap::Args)]
pub struct RetryMessagesArgs {
    /// ID of the customer, to retry a single message
    #[arg(requires = "message_id", required_unless_present = "MessageFilter", conflicts_with = "MessageFilter")]
    customer_id: Option<String>,
    /// ID of the message (32 hexadecimal digits), as shown by `baton message list --state failed`
    message_id: Option<String>,
    #[command(flatten)]
    filter: MessageFilter,
    /// Your name, for the customer's timeline
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl RetryMessagesArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        if let Some((customer, id)) = self.customer_id.as_ref().zip(self.message_id.as_ref()) {
            let (value, text) = describe(id, &self.retry(connection, customer, id).await?);
            return Ok(CommandOutput::new(value, text));
        }
        let messages = self.matching(connection).await?;
        let calls = messages.iter().map(|message| self.retry(connection, &message.customer_id, &message.id));
        let mut results = stream::iter(calls).buffered(CALLS_MAX).zip(stream::iter(&messages));
        let mut values = Vec::new();
        let mut rows = Vec::new();
        let mut retried = 0;
        let mut already = 0;
        let mut refused = 0;
        while let Some((result, pb::Message { id, customer_id, .. })) = results.next().await {
            let (mut value, text) = match result {
                Ok(response) => {
                    *(if response.already_retried {
                        &mut already
                    } else if is_stopped(&response) {
                        &mut refused
                    } else {
                        &mut retried
                    }) += 1;
                    describe(id, &response)
                }
                // No other call would succeed either.
                Err(status) if rows.is_empty() && is_auth_error(&status) => return Err(status.into()),
                Err(status) => {
                    refused += 1;
                    let error = status.message();
                    (
                        json!({"message_id": id, "retried": false, "error": error}),
                        error.strip_prefix("message_id: ").unwrap_or(error).to_owned(),
                    )
                }
            };
            value["customer_id"] = json!(customer_id);
            values.push(value);
            rows.push([id.clone(), customer_id.clone(), text]);
        }
        let mut text = format!("{retried} retried, {already} already retried, {refused} not retried");
        if !rows.is_empty() {
            text = format!("{}\n\n{text}", table(["ID", "CUSTOMER", "RESULT"], rows));
        } else if let Some(unknown) = self.filter.unknown_journey(connection).await {
            text = format!("{unknown}\n{text}");
        }
        let value = json!({"messages": values, "retried": retried, "already_retried": already, "not_retried": refused});
        Ok(CommandOutput {
            exit: if refused == 0 { CliExit::Success } else { CliExit::Incomplete },
            ..CommandOutput::new(value, text)
        })
    }

    /// Lists everything before the first retry, so that a retry that fails at once is not retried by the same run.
    async fn matching(&self, connection: &ClusterConnection) -> Result<Vec<pb::Message>, CliError> {
        if self.filter.has_empty_value() {
            return Err(CliError::usage(
                "a filter has an empty value and would match every message",
                "give the filter a value, or omit it",
            ));
        }
        let wanted = self.filter.state.as_deref();
        if let Some(state) = wanted.filter(|state| !STATES.contains(state)) {
            let advice = format!("set --state to one of {}, or omit it", STATES.join(", "));
            return Err(CliError::usage(format!("`{state}` messages cannot be retried"), advice));
        }
        let mut messages = Vec::new();
        for state in STATES.into_iter().filter(|state| wanted.is_none_or(|wanted| wanted == *state)) {
            messages.extend(self.filter.in_state(state).read(connection, |_| false).await?.0);
        }
        // A message created while its recipient had opted out must not be sent after they reply START or the
        // suppression is lifted.
        messages.retain(|one| {
            one.reason != "unsubscribed"
                && !(one.reason == "suppression_list" && one.attempts.iter().all(|it| it.provider.is_empty()))
        });
        // A message and its failed retries are one message to the customer.
        let mut seen = BTreeSet::new();
        messages.retain(|one| seen.insert(if one.retried_as.is_empty() { &one.id } else { &one.retried_as }.clone()));
        Ok(messages)
    }

    async fn retry(
        &self,
        connection: &ClusterConnection,
        customer: &str,
        id: &str,
    ) -> Result<pb::RetryMessageResponse, Status> {
        let customer_id = customer.to_owned();
        let message_id = id.to_owned();
        let by = self.by.clone();
        let request = pb::RetryMessageRequest { customer_id, message_id, by, ..Default::default() };
        let call = async |node: baton_client::Node, request| node.messages().retry(request).await;
        connection.client().ask_about(customer, request, call).await
    }
}

/// Whether a check has refused the retry.
fn is_stopped(response: &pb::RetryMessageResponse) -> bool {
    response.message.as_ref().is_some_and(|retry| ["cancelled", "dropped"].contains(&retry.state.as_str()))
}

fn is_auth_error(status: &Status) -> bool {
    matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated)
}

/// Describes the result of a retry, as JSON and as text.
fn describe(id: &str, response: &pb::RetryMessageResponse) -> (Value, String) {
    let mut value = json!({"message_id": id, "retried": !response.already_retried && !is_stopped(response)});
    let Some(retry) = &response.message else {
        return (value, "will be retried as soon as sending is allowed".to_owned());
    };
    value["message"] = json::from_pb(retry);
    let already = || format!("already retried as {}, which is {}", retry.id, retry.state);
    (value, if response.already_retried { already() } else { format_state(retry) })
}
