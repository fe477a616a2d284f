//! Why a request to a node fails. `baton-rpc` has the one table from these to gRPC statuses.

use std::fmt::Display;
use std::time::Duration;

use baton_model::diagnostic::DiagnosticCode;
use baton_model::ids::{ClusterId, DefinitionsVersion, ShardId};
use baton_model::plural::{agreeing, counted};

use crate::routing::RETRY_WITHOUT_LEADER;

/// Why a question about one customer could not be answered. Nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AskError {
    /// There is no such thing.
    #[error("{what} `{id}` does not exist")]
    NotFound {
        /// What was asked for, such as `customer`.
        what: &'static str,
        /// As it was asked for.
        id: String,
    },
    /// There is no such thing, and one that is called almost so.
    #[error("{what} `{id}` does not exist; did you mean `{meant}`?")]
    Misspelt {
        /// What was asked for, such as `segment`.
        what: &'static str,
        /// As it was asked for.
        id: String,
        /// What was probably meant.
        meant: String,
    },
    /// It existed in an earlier version of the documents.
    #[error("{what} `{id}` was deleted")]
    Deleted {
        /// What was asked for, such as `journey`.
        what: &'static str,
        /// As it was asked for.
        id: String,
    },
    /// The customer is an alias. The node that was called asks again about the primary, so a client does not see this.
    #[error("the customer was merged into `{into}`")]
    Merged {
        /// The primary.
        into: baton_model::text_id::CustomerId,
    },
    /// The customer is about to become an alias.
    #[error("the customer is being merged into another: try again")]
    Merging,
    /// The conversation is not as the agent expects.
    #[error("{reason}")]
    Conversation {
        /// What differs, and what to do.
        reason: String,
    },
    /// The question itself is wrong.
    #[error("{field}: {message}")]
    Invalid {
        /// The field of the request.
        field: &'static str,
        /// What is wrong and what to write instead.
        message: String,
    },
    /// Nobody can answer for that shard right now.
    #[error("shard {shard} is unavailable: {reason}; try again in {after:?}")]
    Unavailable {
        /// The shard of the customer.
        shard: ShardId,
        /// Why.
        reason: String,
        /// When it makes sense to try again.
        after: Duration,
    },
    /// The state of the cluster does not allow it.
    #[error("{reason}")]
    NotYet {
        /// Why, and what to do.
        reason: String,
    },
    /// A bound is reached.
    #[error("{bound} is full: try again in {after:?}")]
    Exhausted {
        /// Which bound.
        bound: &'static str,
        /// When it makes sense to try again.
        after: Duration,
    },
    /// The question may or may not have taken effect.
    #[error("the outcome is unknown; it is safe to retry")]
    Unknown,
    /// A fault of Baton.
    #[error("internal error: {detail}")]
    Internal {
        /// For the logs of whoever runs the node.
        detail: String,
    },
}

impl AskError {
    /// The shard cannot answer now.
    pub fn unavailable(shard: ShardId, reason: impl Display) -> Self {
        Self::Unavailable { shard, reason: format!("{reason}"), after: RETRY_WITHOUT_LEADER }
    }

    /// A fault of Baton.
    pub fn internal(detail: impl Display) -> Self {
        Self::Internal { detail: format!("{detail}") }
    }
}

/// Why the cluster did not do it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClusterError {
    /// Not in this state of the cluster.
    #[error("{reason}")]
    Refused {
        /// Why, and what to do instead.
        reason: String,
    },
    /// The settings cannot have these values.
    #[error("{reason}")]
    Setting {
        /// The stable name of the problem.
        cause: &'static str,
        /// What is wrong.
        reason: String,
    },
    /// Not now.
    #[error("{reason}; try again")]
    Unavailable {
        /// Why.
        reason: String,
    },
}

impl ClusterError {
    /// Not in this state of the cluster.
    pub fn refused(reason: impl Display) -> Self {
        Self::Refused { reason: format!("{reason}") }
    }

    /// Not now.
    pub fn unavailable(reason: impl Display) -> Self {
        Self::Unavailable { reason: format!("{reason}") }
    }
}

/// Why documents were not published or found.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DefinitionsError {
    /// A proposal cannot be stored, approved or rejected.
    #[error("{reason}")]
    Proposal {
        /// Why not.
        reason: String,
    },
    /// A draft was not saved, because it has changed since it was read.
    #[error("{}", .editor.as_ref().map_or("this draft has since been published, proposed or discarded".to_owned(), |editor| {
        format!("{editor} has changed this draft in the meantime")
    }))]
    DraftChanged {
        /// Who saved it last, if it still exists.
        editor: Option<String>,
    },
    /// The set is not valid. Nothing was published.
    #[error("nothing was published: the documents have {}", counted(faults.len(), "error"))]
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
    #[error("{kind} `{id}` was deleted in version {version}: request an earlier version to read it")]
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
        "`{name}` was changed in version {version}, but your edit is based on version {edited}: apply your change to \
         the latest version, or publish it as a new document if it was deleted"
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
    #[error("the documents are temporarily unavailable: {reason}; try again")]
    Unavailable {
        /// Why.
        reason: String,
    },
}

/// The most references in an error, which has to fit into a header. The rest are counted.
const REFERENCES_MAX: usize = 10;

fn listed(references: &[String]) -> String {
    let more = references.len().checked_sub(REFERENCES_MAX).filter(|more| *more > 0);
    let more = more.map(|more| format!("{more} more {}", agreeing(more, "reference exists", "references exist")));
    references.iter().take(REFERENCES_MAX).cloned().chain(more).collect::<Vec<_>>().join("; ")
}

/// One error or warning about a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentFault {
    /// What kind of error or warning it is.
    pub code: DiagnosticCode,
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

impl DocumentFault {
    /// A warning that has no place in any file.
    pub fn general(code: DiagnosticCode, message: String) -> Self {
        Self { code, file: String::new(), line: 0, column: 0, path: String::new(), message }
    }
}

impl Display for DocumentFault {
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

/// Why nobody was founded or joined.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// There is a cluster already.
    #[error("this node already belongs to cluster {cluster}")]
    Founded {
        /// Which.
        cluster: ClusterId,
    },
    /// The token is not the cluster's.
    #[error("cluster.join_token does not match this cluster: set it to the token that `baton cluster token` prints")]
    WrongToken,
    /// The node is configured for another number of shards.
    #[error(
        "cluster.shard_count is {configured}, but the cluster was initialised with {actual}: set it to {actual}, or remove it"
    )]
    ShardCount {
        /// What the node says.
        configured: u32,
        /// What the cluster has.
        actual: u32,
    },
    /// A field of the request is wrong.
    #[error("{field}: {message}")]
    Invalid {
        /// Which.
        field: &'static str,
        /// What is wrong and what to write instead.
        message: String,
    },
    /// Somebody else decides, or nobody can right now. Nothing was changed, or repeating it changes nothing.
    #[error("temporarily unavailable: {reason}; try again")]
    Unavailable {
        /// Why.
        reason: String,
    },
}

/// Why a key opens no inbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InboxKeyError {
    /// This cluster did not make it.
    #[error("invalid inbox key: have your server request one from InboxService.CreateKey")]
    Unknown,
    /// Its time is over.
    #[error("the inbox key has expired: have your server request a new one from InboxService.CreateKey")]
    Expired,
    /// The API key that issued it no longer works.
    #[error("the API key that issued this inbox key was revoked, was rotated or has expired: request a new inbox key")]
    Revoked,
    /// This node's list of API keys may be out of date.
    #[error("this node has lost contact with the cluster and cannot verify this inbox key: try again")]
    OutOfTouch,
}
