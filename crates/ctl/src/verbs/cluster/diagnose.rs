//! `baton cluster diagnose`
//!
//! Each node redacts its own diagnostics. This module redacts the cluster-wide responses.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use baton_model::plural::agreeing;
use baton_model::redaction::{HIDDEN, redact_provider_response, redacted};
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use tokio::time::timeout;
use tonic::Status;

use crate::{CliError, ClusterConnection, CommandOutput};

/// JSON fields that identify people or contain free text, which may reveal anything.
const PERSONAL_FIELDS: [&str; 6] = ["by", "reason", "customer_id", "hot_customer_id", "message", "duty"];

/// The default file name of the archive, without its extension.
const DEFAULT_NAME: &str = "baton-diagnose";
const EXTENSION: &str = "tar.gz";

/// The timeout of calls that need a quorum. The archive is then written without their results, because it is needed
/// most when there is no quorum.
const RESPONSE_WAIT_MAX: Duration = Duration::from_secs(5);

/// The README inside the archive.
const README: &str = "This support archive was created by `baton cluster diagnose`.

cluster.json     the status of nodes and shards, as seen by one node
settings.json    the cluster-wide settings
operations.json  running and recently finished replica moves
node-N/          node N's most recent log lines since it started, its metrics, configuration and machine details;
                 or error.txt, with the reason why they could not be collected

The archive omits secrets, email addresses, phone numbers, everything after the host in URLs, and the reasons that
operators entered. Customers appear under pseudonyms, which are consistent within one log. It contains no documents and
no customer activity. It does contain node addresses and the names of journeys, channels and providers.
";

/// Collect diagnostics in a support archive.
#[derive(Debug, clap::Args)]
pub struct ClusterDiagnoseArgs {
    /// Path of the archive, which must not exist yet [default: `baton-diagnose.tar.gz`, or the next free name]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// The name and content of a file in the archive.
type ArchiveEntry = (String, String);

impl ClusterDiagnoseArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        let cluster =
            client.ask(admin::GetClusterRequest {}, async |node, request| node.cluster().get_cluster(request).await);
        let cluster = cluster.await?;
        let mut entries =
            vec![entry("README.txt", README), entry("cluster.json", redacted_json(json::from_pb(&cluster)))];
        let call = async |node: baton_client::Node, request| node.cluster().get_settings(request).await;
        let settings = with_timeout(client.ask(admin::GetSettingsRequest {}, call)).await;
        entries.push(entry("settings.json", redact_response(settings.map(|settings| json::from_pb(&settings)))));
        let call = async |node: baton_client::Node, request| node.cluster().list_operations(request).await;
        let operations = with_timeout(client.ask(admin::ListOperationsRequest {}, call)).await;
        entries
            .push(entry("operations.json", redact_response(operations.map(|operations| json::from_pb(&operations)))));
        let mut silent = Vec::new();
        for node in &cluster.nodes {
            let id = node.id;
            match diagnostics(connection, node).await {
                Ok(files) => {
                    entries.extend(files.into_iter().map(|file| (format!("node-{id}/{}", file.name), file.text)));
                }
                Err(reason) => {
                    silent.push(id.to_string());
                    entries.push((format!("node-{id}/error.txt"), redacted(&reason)));
                }
            }
        }
        let (path, file) = create(self.out)?;
        write_archive(file, &entries).map_err(|error| CliError::file(&path, &error))?;
        let missing = match silent.len() {
            0 => String::new(),
            count => format!("\nno response from {} {}", agreeing(count, "node", "nodes"), silent.join(", ")),
        };
        let text = format!(
            "wrote {}, which contains no secrets and identifies no customers; review it before you share it{missing}",
            path.display()
        );
        Ok(CommandOutput::new(json!({"file": path, "silent_nodes": silent}), text))
    }
}

/// Fetches a node's diagnostic files, or the reason why that failed. Does not wait for a node that is known to be
/// unreachable.
async fn diagnostics(connection: &ClusterConnection, node: &admin::Node) -> Result<Vec<admin::DiagnosticFile>, String> {
    if node.away_since_time.is_some() {
        return Err(node.obstacles.join("; "));
    }
    let call = async |node: baton_client::Node, request| node.cluster().get_diagnostics(request).await;
    let response = connection.client().ask(admin::GetDiagnosticsRequest { node: node.id }, call).await;
    response.map(|response| response.files).map_err(|status| status.message().to_owned())
}

/// Awaits a call for at most `RESPONSE_WAIT_MAX`.
async fn with_timeout<A>(call: impl Future<Output = Result<A, Status>>) -> Result<A, Status> {
    let late = |_| Status::unavailable(format!("no response within {RESPONSE_WAIT_MAX:?}"));
    timeout(RESPONSE_WAIT_MAX, call).await.map_err(late)?
}

fn entry(name: &str, text: impl Into<String>) -> ArchiveEntry {
    (name.to_owned(), text.into())
}

/// Returns the redacted response or error message.
fn redact_response(response: Result<Value, Status>) -> String {
    response.map_or_else(|status| redacted(status.message()), redacted_json)
}

/// Formats a value as JSON without personal data.
fn redacted_json(mut value: Value) -> String {
    redact_value(&mut value);
    format!("{value:#}")
}

fn redact_value(value: &mut Value) {
    match value {
        Value::String(text) => *text = redacted(text),
        Value::Array(values) => values.iter_mut().for_each(redact_value),
        Value::Object(fields) => {
            for (name, value) in fields {
                match value {
                    Value::String(text) if PERSONAL_FIELDS.contains(&name.as_str()) && !text.is_empty() => {
                        HIDDEN.clone_into(text);
                    }
                    Value::String(text) if name == "answer" => *text = redact_provider_response(text),
                    value => redact_value(value),
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Creates a file that only its owner can read. Never overwrites an existing file.
fn create(named: Option<PathBuf>) -> Result<(PathBuf, File), CliError> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let open = |path: &Path| options.open(path);
    if let Some(path) = named {
        let file = open(&path).map_err(|error| CliError::file(&path, &error))?;
        return Ok((path, file));
    }
    let mut path = PathBuf::from(format!("{DEFAULT_NAME}.{EXTENSION}"));
    for number in 2.. {
        match open(&path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                path = format!("{DEFAULT_NAME}-{number}.{EXTENSION}").into();
            }
            Err(error) => return Err(CliError::file(&path, &error)),
            Ok(file) => return Ok((path, file)),
        }
    }
    unreachable!("there is always another number")
}

fn write_archive(file: File, entries: &[ArchiveEntry]) -> io::Result<()> {
    // The file was just created, so its modification time is the current time.
    let now = file.metadata()?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    for (name, text) in entries {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(now.as_secs());
        archive.append_data(&mut header, format!("{DEFAULT_NAME}/{name}"), text.as_bytes())?;
    }
    archive.into_inner()?.finish()?.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn personal_fields_are_redacted() {
        let cluster = json!({
            "nodes": [{"id": "1", "address": "node-1:7400", "duty": "maintenance by ada: see bo"}],
            "kill_switches": [{"scope": "everything", "by": "ada", "reason": "zoe complained"}],
            "event_warnings": [{"customer_id": "zoe", "count": 3}],
            "failing_providers": [{"answer": "550 <zoe@example.com> no such user"}],
        });
        let clean = redacted_json(cluster);
        assert!(
            ["ada", "zoe", "bo"]
                .iter()
                .all(|name| !clean.contains(&format!("{name} ")) && !clean.contains(&format!("\"{name}"))),
            "{clean}"
        );
        assert!(clean.contains("node-1:7400") && clean.contains("\"550\""), "{clean}");
    }
}
