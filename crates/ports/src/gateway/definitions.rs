//! Publishing documents and reading them back.

use std::collections::BTreeSet;

use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_model::text_id::JourneyId;
use futures::future::BoxFuture;
use jiff::Timestamp;

use super::{SimulateError, TemplatePreview, TemplateRequest, TestError, TestMessage, Tested};

/// The documents of the cluster.
pub trait Definitions: Send + Sync {
    /// Validates a set and publishes it as the next version. The set replaces the documents of the same kind and id and
    /// keeps the others. A set that changes nothing makes no version.
    fn apply(&self, request: ApplyRequest) -> BoxFuture<'_, Result<ApplyReport, DefinitionsError>>;

    /// Refuses the deletion of documents, named `Kind/id`, that the versions of `running` enrolments use.
    fn check_unused(
        &self,
        deleted: Vec<String>,
        running: BTreeSet<(JourneyId, DefinitionsVersion)>,
    ) -> BoxFuture<'_, Result<(), DefinitionsError>>;

    /// One document as it was published; the newest version if none is named.
    fn get(
        &self,
        kind: String,
        id: String,
        version: Option<DefinitionsVersion>,
    ) -> BoxFuture<'_, Result<DocumentView, DefinitionsError>>;

    /// The documents of the newest version, by kind and id; `kind` narrows.
    fn list(&self, kind: Option<String>) -> BoxFuture<'_, Result<Vec<DocumentView>, DefinitionsError>>;

    /// A template as it would go out to a customer whose shard this node leads. Nothing is sent and nothing is kept.
    fn preview_template(&self, request: TemplateRequest) -> BoxFuture<'_, Result<TemplatePreview, SimulateError>>;

    /// Sends a message to one address, and notes in the audit log who asked for it. That is no message to a customer.
    fn send_test(&self, message: TestMessage) -> BoxFuture<'_, Result<Tested, TestError>>;
}

/// A set of documents to publish.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ApplyRequest {
    /// The files, each with any number of documents.
    pub sources: Vec<DocumentSource>,
    /// Validate and say what would happen, and publish nothing.
    pub dry_run: bool,
    /// Answer when every shard decides under the new version.
    pub wait: bool,
    /// Who asks, for the audit log.
    pub by: String,
    /// The newest version when the documents were taken to be edited: what was published after it is not overwritten.
    pub edited: Option<DefinitionsVersion>,
    /// The documents to delete.
    pub delete: Deleting,
    /// The enrolments of deleted journeys exit instead of finishing.
    pub exit: bool,
}

/// Which documents a publish deletes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Deleting {
    /// None.
    #[default]
    Nothing,
    /// These, by kind and id.
    Named(Vec<(String, String)>),
    /// All that are not in the set.
    Others,
}

/// A file with documents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentSource {
    /// Its name, for errors.
    pub name: String,
    /// YAML or JSON.
    pub text: String,
}

/// What a publish came to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApplyReport {
    /// The version in force afterwards; with `dry_run` the one in force before.
    pub version: DefinitionsVersion,
    /// The documents that are new or changed.
    pub changed: Vec<DocumentChange>,
    /// The documents that are deleted, as `Kind/id`.
    pub deleted: Vec<String>,
    /// The documents that stayed as they were.
    pub unchanged: usize,
    /// The shards that do not yet decide under that version. Empty if the call waited.
    pub pending: Vec<ShardId>,
    /// What is in force and does not work as this node is configured.
    pub warnings: Vec<String>,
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
    /// As it was published.
    pub text: String,
}

/// Why documents were not published or found.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DefinitionsError {
    /// The set is not valid. Nothing was published.
    #[error("{} of the documents' fields are wrong; nothing was published", faults.len())]
    Invalid {
        /// Each fault, in order of file and line.
        faults: Vec<DocumentFault>,
    },
    /// There is no such document.
    #[error("{kind} `{id}` does not exist")]
    NotFound {
        /// The kind asked for.
        kind: String,
        /// The id asked for.
        id: String,
    },
    /// The document existed before a version deleted it.
    #[error("{kind} `{id}` was deleted by version {version}: ask for an earlier version to read it")]
    Deleted {
        /// The kind asked for.
        kind: String,
        /// The id asked for.
        id: String,
        /// The version that deleted it.
        version: DefinitionsVersion,
    },
    /// Documents to delete are still in use. Nothing was published.
    #[error("nothing was deleted, because {}", listed(references))]
    Referenced {
        /// Each use, in words.
        references: Vec<String>,
    },
    /// The cluster cannot delete documents yet, or the request would delete all of them.
    #[error("nothing was deleted, because {reason}")]
    Refused {
        /// Why.
        reason: String,
    },
    /// Somebody else was quicker. Nothing was published.
    #[error(
        "`{name}` was changed by version {version}, after version {edited} was taken to be edited: make the change in the new text"
    )]
    Overtaken {
        /// `Kind/id`.
        name: String,
        /// The version that changed it.
        version: DefinitionsVersion,
        /// The version that was edited.
        edited: DefinitionsVersion,
    },
    /// The system group cannot take it now.
    #[error("the definitions cannot be written now: {reason}")]
    Unavailable {
        /// Why.
        reason: String,
    },
}

/// The most references in an error, which has to fit into a header. The rest are counted.
const REFERENCES_MAX: usize = 10;

fn listed(references: &[String]) -> String {
    let more = references.len().checked_sub(REFERENCES_MAX).filter(|more| *more > 0);
    let more = more.map(|more| format!("{more} more references exist"));
    references.iter().take(REFERENCES_MAX).cloned().chain(more).collect::<Vec<_>>().join("; ")
}

/// One fault of one document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentFault {
    /// The file.
    pub file: String,
    /// From 1.
    pub line: u64,
    /// From 1.
    pub column: u64,
    /// The field, such as `steps[2].next`.
    pub path: String,
    /// What is wrong and what to write instead.
    pub message: String,
}
