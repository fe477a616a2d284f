//! The request and response types of `DefinitionStore`, which publishes documents.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_model::authorship::DocumentAuthorship;
use baton_model::event_names::EventNames;
use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_model::text_id::JourneyId;
use baton_ports::errors::DocumentDiagnostic;
use baton_rpc::audit_actor::AuditActor;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::DocumentFile;
use jiff::Timestamp;

use super::document_source::DocumentSource;

/// A set of documents to publish.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent of each other")]
pub struct ApplyRequest {
    /// The files, each with any number of documents.
    pub sources: Vec<DocumentFile>,
    /// Only validate and report what would happen.
    pub dry_run: bool,
    /// Respond only once every shard uses the new version.
    pub wait: bool,
    /// The caller, for the audit log.
    pub by: AuditActor,
    /// The version that the author edited. The request fails if it would overwrite a later change.
    pub base_version: Option<DefinitionsVersion>,
    /// Where the files are kept. Without it, the request is an edit.
    pub source: Option<DocumentSource>,
    /// What makes an edit, such as `the console`. It may be empty.
    pub tool: String,
    /// The documents to delete.
    pub delete: DeleteSelection,
    /// The enrolments of deleted journeys exit instead of finishing.
    pub exit: bool,
    /// The files are fits (the training results of models) that Baton has written. Otherwise, fits among them are
    /// ignored.
    pub is_fit: bool,
    /// Let the enrolments of a deleted or cancelled broadcast (a one-off send) finish. By default they exit.
    pub let_finish: bool,
    /// The broadcasts that are known to be finished. Deleting any other cancels it.
    pub finished: BTreeSet<String>,
    /// Revenue may have been counted, so its currency must stay.
    pub has_revenue: bool,
    /// A change of a broadcast's state.
    pub broadcast: Option<(JourneyId, BroadcastAction)>,
    /// The documents are only compiled for a preview, in which a link may still be a placeholder.
    pub is_preview: bool,
    /// A journey to warn about even if it is unchanged.
    pub examined: Option<JourneyId>,
    /// The names seen in received events. If set, documents that use other names get a warning.
    pub received_names: Option<Arc<EventNames>>,
}

/// What a publish does to a broadcast.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BroadcastAction {
    /// Stops it, and ends its enrolments.
    Cancel,
    /// Restarts it, if it is cancelled.
    Resume,
}

/// Which documents a publish deletes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum DeleteSelection {
    /// No documents.
    #[default]
    Nothing,
    /// The documents with these kinds and ids.
    Named(Vec<(String, String)>),
    /// The documents that the source of the request owns, and that are not in the request.
    Prune,
}

/// The result of a publish.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApplyReport {
    /// The current version after the call. A dry run leaves it unchanged.
    pub version: DefinitionsVersion,
    /// The documents that are new or changed.
    pub changed: Vec<DocumentChange>,
    /// The documents that are deleted.
    pub deleted: Vec<pb::DeletedDefinition>,
    /// The journeys that have left the files of the request's source, and have not ended.
    pub absent: Vec<DocumentView>,
    /// The number of submitted documents that were unchanged.
    pub unchanged: usize,
    /// The shards that do not use `version` yet. Empty if the call waited.
    pub pending: Vec<ShardId>,
    /// The warnings and the affected messages.
    pub consequences: PublishConsequences,
}

/// The effects of a publish that can be derived from the documents alone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PublishConsequences {
    /// Warnings, which never block the publish.
    pub warnings: Vec<DocumentDiagnostic>,
    /// The messages of the changed and the affected journeys.
    pub messages: Vec<pb::MessageStep>,
    /// The warnings that apply only if customers are still in a journey.
    pub if_running: Vec<(JourneyId, DocumentDiagnostic)>,
}

/// A document that a publish adds, changes or deletes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentChange {
    /// `Kind/id`.
    pub name: String,
    /// The new text. Empty for a deletion.
    pub text: String,
    /// The published document that it replaces, if any.
    pub before: Option<DocumentView>,
    /// The documents that refer to it, as `Kind/id`.
    pub users: Vec<String>,
}

/// One published document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentView {
    /// Such as `Journey`.
    pub kind: String,
    /// Its id.
    pub id: String,
    /// The version that last changed it.
    pub version: DefinitionsVersion,
    /// When that version was published.
    pub published_at: Timestamp,
    /// The name of the file that it was in.
    pub file: String,
    /// The line of that file on which it began, from 1.
    pub first_line: u32,
    /// Its source text.
    pub text: String,
    /// Who changed it and who owns it, as far as that is recorded.
    pub authorship: DocumentAuthorship,
}

impl DocumentView {
    /// Returns a file that replaces this document with `text`, keeping the file name and, if possible, the first line.
    pub fn with_text(&self, text: &str) -> DocumentFile {
        // Blank lines before a document marker belong to no document.
        let before = if text.starts_with("---") { self.first_line.saturating_sub(1) } else { 0 };
        DocumentFile { name: self.file.clone(), text: "\n".repeat(before as usize) + text }
    }
}

/// Converts a change to its protobuf message.
pub fn change_to_pb(DocumentChange { name, text, before, users }: DocumentChange) -> pb::DocumentChange {
    pb::DocumentChange { name, text, users, published: before.map(document_to_pb) }
}

/// Converts a document to its protobuf message.
pub fn document_to_pb(document: DocumentView) -> pb::Definition {
    let DocumentView { kind, id, version, published_at, text, authorship, .. } = document;
    pb::Definition {
        kind,
        id,
        version: version.0,
        publish_time: Some(instant::to_pb(published_at)),
        text,
        name: String::new(),
        part_of: String::new(),
        by: authorship.by,
        source: authorship.source,
        owner: authorship.owner,
    }
}
