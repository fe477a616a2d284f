//! Compares a publish request with the published documents, detects conflicting edits, and builds the rows to write.

use baton_journey::document::{Document, DocumentKind, SCHEMA_VERSION};
use baton_journey::text::SourceText;
use baton_model::audit::AuditChange;
use baton_model::ids::DefinitionsVersion;
use baton_ports::errors::DefinitionsError;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{JOURNEY_EXIT, PublishedDocument, document_write};

use super::DefinitionStore;
use super::authorship::PublishAuthorship;
use super::requests::{DocumentChange, DocumentView};
use super::validation::ValidatedPublish;

/// The documents that a publish affects.
pub(super) struct PublishChanges {
    /// The documents that are new or edited.
    pub(super) changed: Vec<DocumentChange>,
    pub(super) deleted: Vec<DocumentChange>,
}

impl DefinitionStore {
    /// Returns the changed and the deleted documents, each with its published form. Fails if one of them was published
    /// or deleted after `base_version`, the version that the author edited.
    pub(super) async fn changes(
        &self,
        validated: &ValidatedPublish,
        base_version: Option<DefinitionsVersion>,
    ) -> Result<PublishChanges, DefinitionsError> {
        if let Some(base_version) = base_version {
            let changed = validated.changed.iter().map(|document| (document.kind, document.id.clone()));
            for (kind, id) in changed.collect::<Vec<_>>().iter().chain(&validated.deleted) {
                let version = match self.view(kind.name().to_owned(), id.clone(), None).await {
                    Ok(DocumentView { version, .. }) | Err(DefinitionsError::Deleted { version, .. }) => version,
                    Err(DefinitionsError::NotFound { .. }) => continue,
                    Err(other) => return Err(other),
                };
                if version > base_version {
                    return Err(DefinitionsError::EditConflict {
                        name: format!("{kind}/{id}"),
                        version,
                        edited: base_version,
                    });
                }
            }
        }
        let names = validated.changed.iter().map(Document::name).chain(validated.deleted.clone()).collect();
        let published = self.named_views(names, self.version()).await?;
        let change = |kind: DocumentKind, id: &str, text: &str| {
            let before = published.get(&(kind, id.to_owned())).cloned();
            let users = validated
                .compiled
                .users
                .direct(&(kind, id.to_owned()))
                .map(|((kind, id), _)| format!("{kind}/{id}"))
                .collect();
            DocumentChange { name: format!("{kind}/{id}"), text: text.to_owned(), before, users }
        };
        // The owner of a part has its text.
        let written = validated.changed.iter().filter(|document| document.part_of.is_none());
        let changed = written.map(|document| change(document.kind, &document.id, &document.source.text));
        let deleted = validated.deleted.iter().map(|(kind, id)| change(*kind, id, ""));
        Ok(PublishChanges { changed: changed.collect(), deleted: deleted.collect() })
    }

    /// Builds the rows of a publish. Unchanged documents get none.
    pub(super) fn publish_rows(validated: &ValidatedPublish, authors: &PublishAuthorship) -> Vec<RowWrite> {
        let published_at = authors.published_at;
        let nothing = SourceText::new("", "");
        let row = |kind: &str, id: &str, source: &SourceText| {
            document_write(&PublishedDocument {
                kind: kind.to_owned(),
                id: id.to_owned(),
                version: validated.next,
                published_at,
                schema: SCHEMA_VERSION,
                file: source.name.to_string(),
                first_line: source.first_line,
                text: source.text.to_string(),
                authorship: authors.revisions.get(&format!("{kind}/{id}")).cloned(),
            })
        };
        let changed = validated.changed.iter().map(|Document { kind, id, source, .. }| row(kind.name(), id, source));
        let deleted = validated.deleted.iter().map(|(kind, id)| row(kind.name(), id, &nothing));
        let exited = validated.exited.iter().map(|id| row(JOURNEY_EXIT, id, &nothing));
        let states = validated.states.iter().map(|(kind, id, text)| row(kind, id, &SourceText::new("", text)));
        changed.chain(deleted).chain(exited).chain(states).collect()
    }
}

/// Describes a change for the audit log. `exit` says whether the enrolments of a deleted journey end at once.
pub(super) fn audit_change(change: &DocumentChange, next: DefinitionsVersion, exit: bool) -> AuditChange {
    let before = change.before.as_ref().map_or_else(String::new, |before| format!("as of version {}", before.version));
    let after = match (change.text.is_empty(), change.name.starts_with("Journey/")) {
        (false, _) => format!("as of version {next}"),
        (true, false) => format!("deleted in version {next}"),
        (true, true) => format!("deleted in version {next}, enrolments {}", if exit { "exit" } else { "finish" }),
    };
    AuditChange { what: change.name.clone(), before, after }
}
