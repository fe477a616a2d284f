//! What a set changes of the published documents, whether it would overwrite what its author has not seen, and the rows that publish it.

use baton_journey::document::{Document, DocumentKind, SCHEMA_VERSION};
use baton_journey::text::Source;
use baton_model::audit::AuditChange;
use baton_model::ids::DefinitionsVersion;
use baton_ports::errors::DefinitionsError;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{JOURNEY_EXIT, PublishedDocument, document_write};

use super::DefinitionStore;
use super::checked::Checked;
use super::requests::{DocumentChange, DocumentView};

impl DefinitionStore {
    /// Each changed document and each deleted one, beside its published form. Refused if one of them was published or
    /// deleted after `edited`.
    pub(super) async fn changes(
        &self,
        checked: &Checked,
        edited: Option<DefinitionsVersion>,
    ) -> Result<[Vec<DocumentChange>; 2], DefinitionsError> {
        if let Some(edited) = edited {
            let changed = checked.changed.iter().map(|document| (document.kind, document.id.clone()));
            for (kind, id) in changed.collect::<Vec<_>>().iter().chain(&checked.deleted) {
                let version = match self.view(kind.name().to_owned(), id.clone(), None).await {
                    Ok(DocumentView { version, .. }) | Err(DefinitionsError::Deleted { version, .. }) => version,
                    Err(DefinitionsError::NotFound { .. }) => continue,
                    Err(other) => return Err(other),
                };
                if version > edited {
                    return Err(DefinitionsError::Overtaken { name: format!("{kind}/{id}"), version, edited });
                }
            }
        }
        let published = self.views().await?;
        let change = |kind: DocumentKind, id: &str, text: &str| {
            let before = published.iter().find(|view| view.kind == kind.name() && view.id == id).cloned();
            let users = checked
                .compiled
                .users
                .direct(&(kind, id.to_owned()))
                .map(|((kind, id), _)| format!("{kind}/{id}"))
                .collect();
            DocumentChange { name: format!("{kind}/{id}"), text: text.to_owned(), before, users }
        };
        let changed = checked.changed.iter().map(|document| change(document.kind, &document.id, &document.source.text));
        let deleted = checked.deleted.iter().map(|(kind, id)| change(*kind, id, ""));
        Ok([changed.collect(), deleted.collect()])
    }

    /// The rows of a publish. Documents that stay as they are have none.
    pub(super) fn rows(&self, checked: &Checked) -> Vec<RowWrite> {
        let published_at = self.clock.now();
        let nothing = Source::new("", "");
        let row = |kind: &str, id: &str, source: &Source| {
            document_write(&PublishedDocument {
                kind: kind.to_owned(),
                id: id.to_owned(),
                version: checked.next,
                published_at,
                schema: SCHEMA_VERSION,
                file: source.name.to_string(),
                first_line: source.first_line,
                text: source.text.to_string(),
            })
        };
        let changed = checked.changed.iter().map(|Document { kind, id, source, .. }| row(kind.name(), id, source));
        let deleted = checked.deleted.iter().map(|(kind, id)| row(kind.name(), id, &nothing));
        let exited = checked.exited.iter().map(|id| row(JOURNEY_EXIT, id, &nothing));
        let states = checked.states.iter().map(|(kind, id, text)| row(kind, id, &Source::new("", text)));
        changed.chain(deleted).chain(exited).chain(states).collect()
    }
}

/// As the audit log tells it.
pub(super) fn for_audit(change: &DocumentChange, next: DefinitionsVersion, exit: bool) -> AuditChange {
    let before = change.before.as_ref().map_or_else(String::new, |before| format!("as of version {}", before.version));
    let after = match (change.text.is_empty(), change.name.starts_with("Journey/")) {
        (false, _) => format!("as of version {next}"),
        (true, false) => format!("deleted in version {next}"),
        (true, true) => format!("deleted in version {next}, enrolments {}", if exit { "exit" } else { "finish" }),
    };
    AuditChange { what: change.name.clone(), before, after }
}
