//! What is asked of the store of documents, and what it answers.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_model::event_names::EventNames;
use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_model::text_id::JourneyId;
use baton_ports::errors::DocumentFault;
use baton_rpc::audit_actor::AuditActor;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::DocumentFile;
use jiff::Timestamp;

/// A set of documents to publish.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent of each other")]
pub struct ApplyRequest {
    /// The files, each with any number of documents.
    pub sources: Vec<DocumentFile>,
    /// Validate and say what would happen, and publish nothing.
    pub dry_run: bool,
    /// Answer when every shard decides under the new version.
    pub wait: bool,
    /// Who asks, for the audit log.
    pub by: AuditActor,
    /// The newest version when the documents were taken to be edited: what was published after it is not overwritten.
    pub edited: Option<DefinitionsVersion>,
    /// The documents to delete.
    pub delete: Deleting,
    /// The enrolments of deleted journeys exit instead of finishing.
    pub exit: bool,
    /// The files are fits that Baton has written. Otherwise, fits among them are ignored.
    pub is_fit: bool,
    /// Even the enrolments of a deleted broadcast finish.
    pub let_finish: bool,
    /// The broadcasts that are known to be finished. Deleting any other cancels it.
    pub finished: BTreeSet<String>,
    /// A change of a broadcast's state.
    pub broadcast: Option<(JourneyId, BroadcastAction)>,
    /// A journey to warn about even if it is unchanged.
    pub examined: Option<JourneyId>,
    /// The names that have arrived, to warn about others.
    pub arrived: Option<Arc<EventNames>>,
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
pub enum Deleting {
    /// None.
    #[default]
    Nothing,
    /// These, by kind and id.
    Named(Vec<(String, String)>),
    /// All that are not in the set, except fits.
    Others,
}

/// What a publish came to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApplyReport {
    /// The version in force afterwards; with `dry_run` the one in force before.
    pub version: DefinitionsVersion,
    /// The documents that are new or changed.
    pub changed: Vec<DocumentChange>,
    /// The documents that are deleted.
    pub deleted: Vec<pb::DeletedDefinition>,
    /// The documents that stayed as they were.
    pub unchanged: usize,
    /// The shards that do not yet decide under that version. Empty if the call waited.
    pub pending: Vec<ShardId>,
    /// What follows from it.
    pub consequences: Consequences,
}

/// What follows from a publish, as far as the documents tell.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Consequences {
    /// None of them refuses the publish.
    pub warnings: Vec<DocumentFault>,
    /// The messages of the changed and the affected journeys.
    pub messages: Vec<pb::MessageStep>,
    /// The journeys whose waiting messages keep their earlier text.
    pub outdated: Vec<Outdated>,
}

/// The steps of a journey whose changed text does not reach the customers who are already in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outdated {
    /// The journey.
    pub journey: JourneyId,
    /// The steps.
    pub steps: Vec<String>,
    /// The warning for the case that there are such customers. Its message is only the advice.
    pub warning: DocumentFault,
}

/// A document that a set adds or changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentChange {
    /// `Kind/id`.
    pub name: String,
    /// As the set has it.
    pub text: String,
    /// What it takes the place of.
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
    /// The version that brought it in its present form.
    pub version: DefinitionsVersion,
    /// When that was published.
    pub published_at: Timestamp,
    /// The name of the file that it was in.
    pub file: String,
    /// The line of that file on which it began, from 1.
    pub first_line: u32,
    /// As it was published.
    pub text: String,
}

impl DocumentView {
    /// A file that has `text` in the place of this document.
    pub fn with_text(&self, text: &str) -> DocumentFile {
        // Blank lines before a document marker belong to no document.
        let before = if text.starts_with("---") { self.first_line.saturating_sub(1) } else { 0 };
        DocumentFile { name: self.file.clone(), text: "\n".repeat(before as usize) + text }
    }
}

/// A change as the API shows it.
pub fn change_to_pb(DocumentChange { name, text, before, users }: DocumentChange) -> pb::DocumentChange {
    pb::DocumentChange { name, text, users, published: before.map(document_to_pb) }
}

/// A document as the API shows it.
pub fn document_to_pb(document: DocumentView) -> pb::Definition {
    let DocumentView { kind, id, version, published_at, text, .. } = document;
    pb::Definition {
        kind,
        id,
        version: version.0,
        publish_time: Some(instant::to_pb(published_at)),
        text,
        name: String::new(),
    }
}
