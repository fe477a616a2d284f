//! `baton validate`

use baton_model::plural::{agreeing, counted};
use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::documents::{self, DocumentPaths};
use crate::{Answer, Connection, Exit, Failure, reading};

/// Check documents for errors.
#[derive(Debug, clap::Args)]
pub struct Validate {
    #[command(flatten)]
    sources: DocumentPaths,
}

impl Validate {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let files = self.sources.read()?;
        let note = documents::note(&files);
        let request = pb::ValidateRequest { files, detailed: true, ..pb::ValidateRequest::default() };
        let mut response =
            connection.client().ask(request, async |node, request| node.definitions().validate(request).await).await?;
        // The details are for the warnings; the texts would only repeat the files.
        response.changes.clear();
        let value = json::from_pb(&response);
        if response.errors.is_empty() {
            let count = response.changed.len();
            let text =
                || format!("valid: {} {} new or changed", counted(count, "document"), agreeing(count, "is", "are"));
            let warnings = response.warnings.iter().map(|warning| format!("warning: {warning}"));
            let lines: Vec<String> = std::iter::once(note.unwrap_or_else(text)).chain(warnings).collect();
            return Ok(Answer::new(value, lines.join("\n")));
        }
        let mut lines: Vec<String> = response.errors.iter().map(reading::document_error).collect();
        lines.push(counted(response.errors.len(), "error"));
        Ok(Answer { exit: Exit::Refused, ..Answer::new(value, lines.join("\n")) })
    }
}
