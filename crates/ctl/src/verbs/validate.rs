//! `baton validate`

use baton_model::diagnostic::DiagnosticCode;
use baton_model::plural::{agreeing, counted};
use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::documents::{self, DocumentPaths};
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, display};

/// Check documents for errors.
#[derive(Debug, clap::Args)]
pub struct ValidateArgs {
    #[command(flatten)]
    sources: DocumentPaths,
    /// Check the files as a complete set, without a node
    #[arg(long)]
    pub offline: bool,
}

impl ValidateArgs {
    /// Checks the documents with a function instead of a node.
    pub fn run_offline(
        self,
        check: fn(&[pb::DocumentFile]) -> pb::ValidateResponse,
    ) -> Result<CommandOutput, CliError> {
        let files = self.sources.read()?;
        let response = check(&files);
        let valid = || format!("valid: {}", counted(response.changed.len(), "document"));
        Ok(build_output(&response, documents::no_documents_note(&files).unwrap_or_else(valid)))
    }

    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let files = self.sources.read()?;
        let note = documents::no_documents_note(&files);
        let mut response = validate(connection, files).await?;
        // Details were requested for the warnings. The changed documents would only repeat the files.
        response.changes.clear();
        let count = response.changed.len();
        let valid = || format!("valid: {} {} new or changed", counted(count, "document"), agreeing(count, "is", "are"));
        Ok(build_output(&response, note.unwrap_or_else(valid)))
    }
}

pub(super) async fn validate(
    connection: &ClusterConnection,
    files: Vec<pb::DocumentFile>,
) -> Result<pb::ValidateResponse, CliError> {
    let request = pb::ValidateRequest { files, detailed: true, ..pb::ValidateRequest::default() };
    Ok(connection.client().ask(request, async |node, request| node.definitions().validate(request).await).await?)
}

/// Labels each warning. The dates of a schedule are only for the author to check.
pub(super) fn warning_lines(warnings: &[String], details: &[pb::DocumentError]) -> impl Iterator<Item = String> {
    let notes = details.iter().filter(|detail| detail.code == DiagnosticCode::NextDates.as_str());
    warnings.iter().map(move |text| {
        let label = if notes.clone().any(|note| text.ends_with(&note.message)) { "note" } else { "warning" };
        format!("{label}: {text}")
    })
}

/// The errors, or else `valid` followed by the warnings.
pub(super) fn build_output(response: &pb::ValidateResponse, valid: String) -> CommandOutput {
    let value = json::from_pb(response);
    if response.errors.is_empty() {
        let warnings = warning_lines(&response.warnings, &response.warning_details);
        return CommandOutput::new(value, std::iter::once(valid).chain(warnings).collect::<Vec<_>>().join("\n"));
    }
    let mut lines: Vec<String> = response.errors.iter().map(display::document_error).collect();
    lines.push(counted(response.errors.len(), "error"));
    CommandOutput { exit: CliExit::Refused, ..CommandOutput::new(value, lines.join("\n")) }
}
