//! The errors of requests to a node. `baton-rpc` maps them to gRPC statuses.

use std::fmt::Display;
use std::time::Duration;

use baton_model::diagnostic::DiagnosticCode;
use baton_model::ids::{ClusterId, DefinitionsVersion, ShardId};
use baton_model::plural::{agreeing, counted};

use crate::routing::RETRY_WITHOUT_LEADER;

/// Why a request, typically about one customer, failed. Nothing was changed, unless the error is [`Self::Unknown`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// The resource does not exist.
    #[error("{what} `{id}` does not exist")]
    NotFound {
        /// The kind of resource, such as `customer`.
        what: &'static str,
        /// The requested id.
        id: String,
    },
    /// The resource does not exist, but one with a similar id does.
    #[error("{what} `{id}` does not exist; did you mean `{meant}`?")]
    Misspelt {
        /// The kind of resource, such as `segment`.
        what: &'static str,
        /// The requested id.
        id: String,
        /// The similar id.
        meant: String,
    },
    /// The resource existed in an earlier version of the documents.
    #[error("{what} `{id}` was deleted")]
    Deleted {
        /// The kind of resource, such as `journey`.
        what: &'static str,
        /// The requested id.
        id: String,
    },
    /// The customer was merged into another. The receiving node repeats the request for that customer, so clients never
    /// see this.
    #[error("the customer was merged into `{into}`")]
    Merged {
        /// The customer that remains after the merge.
        into: baton_model::text_id::CustomerId,
    },
    /// The customer is being merged into another.
    #[error("the customer is being merged into another: try again")]
    Merging,
    /// The conversation with the customer is not in the state that the calling agent expects.
    #[error("{reason}")]
    Conversation {
        /// What differs, and what to do.
        reason: String,
    },
    /// The request is invalid.
    #[error("{field}: {message}")]
    Invalid {
        /// The field of the request.
        field: &'static str,
        /// What is wrong and what to write instead.
        message: String,
    },
    /// No node can serve the shard right now.
    #[error("shard {shard} is unavailable: {reason}; try again in {after:?}")]
    Unavailable {
        /// The shard of the customer.
        shard: ShardId,
        /// Why the shard is unavailable.
        reason: String,
        /// The suggested delay before a retry.
        after: Duration,
    },
    /// The state of the cluster does not allow the request.
    #[error("{reason}")]
    FailedPrecondition {
        /// Why, and what to do.
        reason: String,
    },
    /// A capacity limit is reached.
    #[error("{bound} is full: try again in {after:?}")]
    Exhausted {
        /// The name of the resource that is full.
        bound: &'static str,
        /// The suggested delay before a retry.
        after: Duration,
    },
    /// The request may or may not have taken effect.
    #[error("the outcome is unknown; it is safe to retry")]
    Unknown,
    /// An internal error in Baton.
    #[error("internal error: {detail}")]
    Internal {
        /// Details for the node's log.
        detail: String,
    },
}

impl QueryError {
    /// Creates [`Self::Unavailable`] with the retry delay for a shard without a leader.
    pub fn unavailable(shard: ShardId, reason: impl Display) -> Self {
        Self::Unavailable { shard, reason: format!("{reason}"), after: RETRY_WITHOUT_LEADER }
    }

    /// Creates [`Self::Internal`].
    pub fn internal(detail: impl Display) -> Self {
        Self::Internal { detail: format!("{detail}") }
    }
}

/// Why an operation on the cluster failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClusterError {
    /// The state of the cluster does not allow the operation.
    #[error("{reason}")]
    Refused {
        /// Why, and what to do instead.
        reason: String,
    },
    /// A node, shard or operation does not exist.
    #[error("{kind} {id} does not exist")]
    NotFound {
        /// `node`, `shard` or `operation`.
        kind: &'static str,
        /// Its id.
        id: u64,
    },
    /// An operation that has already started is in the way.
    #[error("{reason}")]
    AlreadyStarted {
        /// Which operation, and what to do instead.
        reason: String,
    },
    /// The operation will be allowed once the cluster has finished something, or its nodes are back.
    #[error("{reason}")]
    NotYet {
        /// What to wait for.
        reason: String,
    },
    /// A plan no longer fits the cluster.
    #[error("the cluster has changed since plan {version} was made: create a new plan")]
    PlanOutdated {
        /// The plan.
        version: u64,
    },
    /// The settings cannot have these values.
    #[error("{reason}")]
    Setting {
        /// The stable name of the problem.
        cause: &'static str,
        /// What is wrong.
        reason: String,
    },
    /// The operation is temporarily impossible.
    #[error("{reason}; try again")]
    Unavailable {
        /// What prevents it.
        reason: String,
    },
}

impl ClusterError {
    /// Creates [`Self::Refused`].
    pub fn refused(reason: impl Display) -> Self {
        Self::Refused { reason: format!("{reason}") }
    }

    /// Creates [`Self::NotYet`].
    pub fn not_yet(reason: impl Display) -> Self {
        Self::NotYet { reason: format!("{reason}") }
    }

    /// Creates [`Self::Unavailable`].
    pub fn unavailable(reason: impl Display) -> Self {
        Self::Unavailable { reason: format!("{reason}") }
    }
}

/// Why documents, such as journeys and segments, cannot be published or read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DefinitionsError {
    /// A publish would let the restored shards send without their erasures, and without a release.
    #[error(
        "nothing was published, because a restore has begun: run `baton restore` again to finish it, or start the nodes \
         on empty disks"
    )]
    BeingRestored,
    /// A proposed change of documents cannot be stored, approved or rejected.
    #[error("{reason}")]
    Proposal {
        /// The explanation for the user.
        reason: String,
    },
    /// A draft was not saved, because it has changed since it was read.
    #[error("{}", format_draft_change(editor.as_deref()))]
    DraftChanged {
        /// Who saved it last, if it still exists.
        editor: Option<String>,
    },
    /// The documents are invalid. Nothing was published.
    #[error("nothing was published: the documents have {}", counted(faults.len(), "error"))]
    Invalid {
        /// The errors, ordered by file and line.
        faults: Vec<DocumentDiagnostic>,
    },
    /// There is no such document.
    #[error("{kind} `{id}` does not exist")]
    NotFound {
        /// The requested kind.
        kind: String,
        /// The requested id.
        id: String,
    },
    /// The document existed before a version deleted it.
    #[error("{kind} `{id}` was deleted in version {version}: request an earlier version to read it")]
    Deleted {
        /// The requested kind.
        kind: String,
        /// The requested id.
        id: String,
        /// The version that deleted it.
        version: DefinitionsVersion,
    },
    /// Documents to delete are still in use. Nothing was published.
    #[error("nothing was deleted, because {}", format_references(references))]
    Referenced {
        /// A description of each use.
        references: Vec<String>,
    },
    /// The cluster cannot delete documents yet, or the request would delete all of them.
    #[error("nothing was deleted, because {reason}")]
    Refused {
        /// The explanation for the user.
        reason: String,
    },
    /// The document has changed since the version that was edited. Nothing was published.
    #[error(
        "`{name}` was changed in version {version}, but your edit is based on version {edited}: apply your change to \
         the latest version, or publish it as a new document if it was deleted"
    )]
    EditConflict {
        /// The document, as `Kind/id`.
        name: String,
        /// The version that changed it.
        version: DefinitionsVersion,
        /// The version that was edited.
        edited: DefinitionsVersion,
    },
    /// The files would overwrite edits that they have not seen. Nothing was published.
    #[error(
        "nothing was published, because the files have not seen {} (first: {first}): run `baton pull` to keep what was \
         edited, or give {version} as the edited version to discard it",
        counted(*count, "edit")
    )]
    UnseenEdits {
        /// The number of documents.
        count: usize,
        /// The first of them, as `Kind/id`.
        first: String,
        /// The newest version.
        version: DefinitionsVersion,
    },
    /// The Raft group that stores the documents is temporarily unavailable.
    #[error("the documents are temporarily unavailable: {reason}; try again")]
    Unavailable {
        /// Why it is unavailable.
        reason: String,
    },
}

fn format_draft_change(editor: Option<&str>) -> String {
    match editor {
        Some(editor) => format!("{editor} has changed this draft in the meantime"),
        None => "this draft has since been published, proposed or discarded".to_owned(),
    }
}

/// The most references in an error, which has to fit into a header. The rest are counted.
const REFERENCES_MAX: usize = 10;

fn format_references(references: &[String]) -> String {
    let more = references.len().checked_sub(REFERENCES_MAX).filter(|more| *more > 0);
    let more = more.map(|more| format!("{more} more {}", agreeing(more, "reference exists", "references exist")));
    references.iter().take(REFERENCES_MAX).cloned().chain(more).collect::<Vec<_>>().join("; ")
}

/// One error or warning about a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentDiagnostic {
    /// What kind of error or warning it is.
    pub code: DiagnosticCode,
    /// The file.
    pub file: String,
    /// The line, from 1. It is 0 if there is no location.
    pub line: u64,
    /// The column, from 1.
    pub column: u64,
    /// The field, such as `steps[2].next`.
    pub path: String,
    /// What is wrong and what to write instead.
    pub message: String,
}

impl DocumentDiagnostic {
    /// Creates a warning that refers to no particular file.
    pub fn without_location(code: DiagnosticCode, message: String) -> Self {
        Self { code, file: String::new(), line: 0, column: 0, path: String::new(), message }
    }
}

impl Display for DocumentDiagnostic {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { code, file, line, column, path, message } = self;
        if *line > 0 {
            write!(f, "{file}:{line}:{column}: ")?;
        }
        if !path.is_empty() {
            write!(f, "{path}: ")?;
        }
        f.write_str(message)?;
        code.command().map_or(Ok(()), |command| write!(f, " (see `{command}`)"))
    }
}

/// Why a node cannot initialise or join a cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// The node already belongs to a cluster.
    #[error("this node already belongs to cluster {cluster}")]
    AlreadyInitialised {
        /// The id of that cluster.
        cluster: ClusterId,
    },
    /// The join token does not match the cluster's.
    #[error("cluster.join_token does not match this cluster: set it to the token that `baton cluster token` prints")]
    WrongToken,
    /// The node is configured for another number of shards.
    #[error(
        "cluster.shard_count is {configured}, but the cluster was initialised with {actual}: set it to {actual}, or \
         remove it"
    )]
    ShardCount {
        /// The node's shard count.
        configured: u32,
        /// The cluster's shard count.
        actual: u32,
    },
    /// A field of the request is wrong.
    #[error("{field}: {message}")]
    Invalid {
        /// The name of the field.
        field: &'static str,
        /// What is wrong and what to write instead.
        message: String,
    },
    /// This node cannot handle the request right now. It is safe to retry.
    #[error("temporarily unavailable: {reason}; try again")]
    Unavailable {
        /// What prevents it.
        reason: String,
    },
}

/// Why a key to a customer's in-app inbox is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InboxKeyError {
    /// This cluster did not issue the key.
    #[error("invalid inbox key: have your server request one from InboxService.CreateKey")]
    Unknown,
    /// The key has expired.
    #[error("the inbox key has expired: have your server request a new one from InboxService.CreateKey")]
    Expired,
    /// The API key that issued it no longer works.
    #[error("the API key that issued this inbox key was revoked, was rotated or has expired: request a new inbox key")]
    Revoked,
    /// This node's list of API keys may be out of date.
    #[error("this node has lost contact with the cluster and cannot verify this inbox key: try again")]
    StaleKeyList,
}
