//! `baton source try`

use std::io::{self, Read};
use std::path::{Path, PathBuf};

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use serde_json::Value;

use crate::verbs::documents::{Sources, decode};
use crate::{Answer, Connection, Exit, Failure};

/// What a payload would become.
#[derive(Debug, clap::Args)]
pub struct Trial {
    /// A file with the body of a request or the value of a record, or `-` for standard input
    #[arg(value_name = "PAYLOAD")]
    payload: PathBuf,
    /// With which source, if there are several
    #[arg(long, value_name = "ID")]
    source: Option<String>,
    /// Documents that are not published yet: a file or a folder
    #[arg(short, long = "file", value_name = "PATH")]
    files: Vec<PathBuf>,
    /// A header of the payload
    #[arg(short = 'H', long = "header", value_name = "NAME: VALUE", value_parser = header)]
    headers: Vec<(String, String)>,
    /// The key of a Kafka record, or the subject of a NATS message
    #[arg(long, value_name = "TEXT")]
    key: Option<String>,
}

impl Trial {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let Self { payload, source, files, headers, key } = self;
        let files = if files.is_empty() { Vec::new() } else { Sources { files }.read()? };
        let body = read(&payload).map_err(|error| Failure::file(&payload, &error))?;
        let (source, headers) = (source.unwrap_or_default(), headers.into_iter().collect());
        let request = pb::TrySourceRequest { workspace: 0, source, files, body, headers, key };
        let call = async |node: baton_client::Node, request| node.sources().r#try(request).await;
        let tried = connection.client().ask(request, call).await?;
        let shown = json::from_pb(&tried);
        let exit =
            if tried.leftovers.iter().any(|leftover| leftover.set_aside) { Exit::Incomplete } else { Exit::Done };
        Ok(Answer { exit, ..Answer::new(shown, text(&tried)) })
    }
}

/// The bytes of a file; in UTF-8, if an editor has saved them as UTF-16.
fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if path.as_os_str() == "-" {
        io::stdin().read_to_end(&mut bytes)?;
    } else {
        bytes = std::fs::read(path)?;
    }
    Ok(decode(bytes.clone()).map_or(bytes, String::into_bytes))
}

fn header(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once([':', '=']).ok_or("write it as `X-Shopify-Topic: orders/create`")?;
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
        lines.push("nothing: the list that `each` names is empty".to_owned());
    }
    lines.join("\n")
}
