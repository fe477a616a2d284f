//! `baton event send`

use baton_client::Answer as Outcome;
use baton_wire::json::{self, to_exact};
use baton_wire::pb::google::Struct;
use baton_wire::pb::v1 as pb;
use serde_json::{Map, Value, json};

use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Send one event.
#[derive(Debug, clap::Args)]
pub struct SendEventArgs {
    /// ID of the customer
    customer_id: String,
    /// Event name, such as `Order Completed`; omit it to send an identify event
    #[arg(default_value = "", hide_default_value = true)]
    name: String,
    /// Event property, such as `total=11.77`; a value that is not valid JSON is sent as a string
    #[arg(short, long = "property", value_name = "NAME=VALUE", value_parser = pair)]
    properties: Vec<(String, Value)>,
    /// All properties as a JSON object
    #[arg(long, value_name = "JSON", value_parser = json_object)]
    properties_json: Option<Map<String, Value>>,
    /// Customer trait, such as `email=ada@example.com`; without an event name, this sends an identify event
    #[arg(short, long = "trait", value_name = "NAME=VALUE", value_parser = pair)]
    traits: Vec<(String, Value)>,
    /// Context field, such as `timezone=Europe/Berlin`
    #[arg(short, long = "context", value_name = "NAME=VALUE", value_parser = pair)]
    context: Vec<(String, Value)>,
    /// Anonymous ID of the visitor that an identify event merges into the customer
    #[arg(long, value_name = "ID", default_value = "", hide_default_value = true, conflicts_with = "name")]
    anonymous_id: String,
    /// Time of the event (RFC 3339) [default: now]
    #[arg(long, value_name = "TIME", default_value = "", hide_default_value = true)]
    timestamp: String,
    /// Unique ID of the event, used to detect duplicates [default: a random ID]
    #[arg(long, value_name = "ID")]
    message_id: Option<String>,
    /// Update customer data without triggering journeys or messages
    #[arg(long)]
    historical: bool,
}

impl SendEventArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let event = self.event();
        let message_id = event.message_id.clone();
        let result = connection.client().ingest_with_warnings(vec![event]).await.pop();
        let (outcome, warnings) = result.unwrap_or_else(|| (Outcome::Unanswered("no response".to_owned()), Vec::new()));
        build_output(&message_id, outcome, &warnings)
    }

    fn event(self) -> pb::Event {
        let kind = if self.name.is_empty() { pb::EventType::Identify } else { pb::EventType::Track };
        let properties = self.properties_json.into_iter().flatten().chain(self.properties);
        let (properties, properties_json) = object(properties);
        let (context, context_json) = object(self.context);
        let (traits, traits_json) = object(self.traits);
        pb::Event {
            customer_id: self.customer_id,
            message_id: self.message_id.unwrap_or_else(|| uuid::Uuid::new_v4().to_string()),
            r#type: kind.into(),
            name: self.name,
            timestamp: self.timestamp,
            sent_at: String::new(),
            properties,
            context,
            traits,
            historical: self.historical,
            properties_json,
            context_json,
            traits_json,
            former_message_id: String::new(),
            anonymous_id: self.anonymous_id,
        }
    }
}

/// Encodes fields as a protobuf struct, with the JSON string that preserves exact numbers. Both are empty without
/// fields.
pub(in crate::verbs) fn object(fields: impl IntoIterator<Item = (String, Value)>) -> (Option<Struct>, String) {
    let fields: Map<String, Value> = fields.into_iter().collect();
    if fields.is_empty() {
        return Default::default();
    }
    let (fields, text) = to_exact(&fields);
    (Some(fields), text)
}

/// Parses `NAME=VALUE`. A value that is not valid JSON becomes a string.
pub(in crate::verbs) fn pair(text: &str) -> Result<(String, Value), String> {
    let (name, value) = text.split_once('=').ok_or_else(|| format!("missing `=` in `{text}`: expected NAME=VALUE"))?;
    let value = serde_json::from_str(value).unwrap_or_else(|_| Value::from(value));
    Ok((name.to_owned(), value))
}

fn json_object(text: &str) -> Result<Map<String, Value>, String> {
    serde_json::from_str(text).map_err(|error| format!("expected a JSON object: {error}"))
}

/// Appends a line for each warning.
pub(in crate::verbs) fn with_warnings(summary: String, warnings: &[pb::EventWarning]) -> String {
    let lines = warnings.iter().map(|warning| format!("warning: {}: {}", warning.field, warning.message));
    [summary].into_iter().chain(lines).collect::<Vec<_>>().join("\n")
}

fn build_output(message_id: &str, outcome: Outcome, warnings: &[pb::EventWarning]) -> Result<CommandOutput, CliError> {
    let listed: Vec<Value> = warnings.iter().map(json::from_pb).collect();
    let output = match outcome {
        Outcome::Accepted(accepted) => {
            let position = accepted.position.unwrap_or_default();
            let pb::ShardPosition { shard, epoch, seq } = position;
            let value = json!({
                "message_id": message_id,
                "result": "accepted",
                "position": json::from_pb(&position),
                "warnings": listed,
            });
            let summary = format!("accepted as {message_id} (shard {shard}, epoch {epoch}, batch {seq})");
            CommandOutput::new(value, with_warnings(summary, warnings))
        }
        Outcome::Duplicate => {
            let value = json!({"message_id": message_id, "result": "duplicate", "warnings": listed});
            let summary = format!("duplicate: {message_id} was already accepted and was not processed again");
            CommandOutput::new(value, with_warnings(summary, warnings))
        }
        Outcome::Rejected(rejected) => {
            let pb::Rejected { reason, field, message } = rejected;
            let text = format!("rejected ({reason}): {field}: {message}");
            let value = json!({
                "message_id": message_id,
                "result": "rejected",
                "reason": reason,
                "field": field,
                "message": message,
            });
            CommandOutput { exit: CliExit::Refused, ..CommandOutput::new(value, text) }
        }
        Outcome::Unanswered(reason) => {
            let value = json!({"message_id": message_id, "result": "unanswered", "reason": reason});
            let text = format!(
                "unanswered ({reason}): send the event again with --message-id {message_id}; it will not be \
                 processed twice"
            );
            CommandOutput { exit: CliExit::Unavailable, ..CommandOutput::new(value, text) }
        }
        Outcome::Refused(status) => return Err(CliError::from(*status)),
    };
    Ok(output)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_json_where_they_can_be() {
        let check = |text: &str, expected: Value| assert_eq!(pair(text).unwrap().1, expected, "{text}");
        check("total=11.77", json!(11.77));
        check("gift=true", json!(true));
        check("name=Ada Lovelace", json!("Ada Lovelace"));
        check("zip=\"01234\"", json!("01234"));
        check("equation=a=b", json!("a=b"));
        assert!(pair("total").is_err());
    }

    #[test]
    fn every_outcome_has_its_exit() {
        let check = |outcome, exit| assert_eq!(build_output("m", outcome, &[]).unwrap().exit, exit);
        check(Outcome::Accepted(pb::Accepted::default()), CliExit::Success);
        check(Outcome::Duplicate, CliExit::Success);
        check(Outcome::Rejected(pb::Rejected::default()), CliExit::Refused);
        check(Outcome::Unanswered("no_leader".to_owned()), CliExit::Unavailable);
        let refused = Outcome::Refused(Box::new(tonic::Status::unauthenticated("no key")));
        assert_eq!(build_output("m", refused, &[]).unwrap_err().exit, CliExit::Refused);
    }
}
