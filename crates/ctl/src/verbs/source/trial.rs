//! `baton source try`

use std::path::PathBuf;

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use serde_json::Value;

use crate::verbs::documents::DocumentSources;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Show the events that a payload would produce.
#[derive(Debug, clap::Args)]
pub struct SourceTryArgs {
    /// File that contains a request body or a record value; `-` reads standard input
    #[arg(value_name = "PAYLOAD")]
    payload: PathBuf,
    /// ID of the source to use, if there are several
    #[arg(long, value_name = "ID")]
    source: Option<String>,
    /// File or directory of draft documents to use instead of the published ones
    #[arg(short, long = "file", value_name = "PATH")]
    files: Vec<PathBuf>,
    /// Header to send with the payload
    #[arg(short = 'H', long = "header", value_name = "NAME: VALUE", value_parser = header)]
    headers: Vec<(String, String)>,
    /// Key of the Kafka record, or subject of the NATS message
    #[arg(long, value_name = "TEXT")]
    key: Option<String>,
}

impl SourceTryArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { payload, source, files, headers, key } = self;
        let files = if files.is_empty() { Vec::new() } else { DocumentSources { files }.read()? };
        let body = baton_text::open(&payload)
            .and_then(baton_text::read_bytes)
            .map_err(|error| CliError::file(&payload, &error))?;
        let source = source.unwrap_or_default();
        let headers = headers.into_iter().collect();
        let request = pb::TrySourceRequest { workspace: 0, source, files, body, headers, key };
        let call = async |node: baton_client::Node, request| node.sources().r#try(request).await;
        let tried = connection.client().ask(request, call).await?;
        let shown = json::from_pb(&tried);
        let exit = if tried.leftovers.iter().any(|leftover| leftover.set_aside) {
            CliExit::Incomplete
        } else {
            CliExit::Success
        };
        Ok(CommandOutput { exit, ..CommandOutput::new(shown, text(&tried)) })
    }
}

fn header(text: &str) -> Result<(String, String), String> {
    let (name, value) =
        text.split_once([':', '=']).ok_or("expected a header such as `X-Shopify-Topic: orders/create`")?;
    Ok((name.trim().to_owned(), value.trim().to_owned()))
}

fn text(tried: &pb::TrySourceResponse) -> String {
    let mut lines = Vec::new();
    for pb::TriedEvent { event, notes } in &tried.events {
        let event = event.clone().unwrap_or_default();
        let name = if event.name.is_empty() { "identify" } else { &event.name };
        lines.push(format!("{name}, for customer {}", event.customer_id));
        let shown = json::from_pb(&event);
        let object = |name: &str, exact: &String| match &shown[name] {
            Value::Null => String::new(),
            fields if exact.is_empty() => fields.to_string(),
            _ => exact.clone(),
        };
        let fields = [
            ("message id", event.message_id.clone()),
            ("timestamp", event.timestamp.clone()),
            ("traits", object("traits", &event.traits_json)),
            ("properties", object("properties", &event.properties_json)),
            ("context", object("context", &event.context_json)),
        ];
        let fields = fields.into_iter().chain(notes.iter().map(|note| ("note", note.clone())));
        lines
            .extend(fields.filter(|(_, value)| !value.is_empty()).map(|(name, value)| format!("  {name:<11} {value}")));
    }
    for pb::Leftover { set_aside, reason, .. } in &tried.leftovers {
        lines.push(format!("{}: {reason}", if *set_aside { "set aside" } else { "unmatched" }));
    }
    if lines.is_empty() {
        lines.push("no events: the list that `each` selects is empty".to_owned());
    }
    lines.join("\n")
}
