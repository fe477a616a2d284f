//! The one table from what can go wrong to gRPC: code, reason word and `google.rpc` details.
//!
//! Every status has an `ErrorInfo` whose reason is stable. What a client can mend has `BadRequest`, what it can wait for
//! `RetryInfo`, what does not exist `ResourceInfo`. Internals are logged here and not told.

pub mod faults;

use std::collections::HashMap;
use std::time::Duration;

use baton_model::access::AccessError;
use baton_model::feed::FeedCursorError;
use baton_model::text_id::CustomerId;
use baton_ports::errors::{AskError, ClusterError, DefinitionsError, InboxKeyError, MembershipError};
use baton_wire::cause;
use tonic::{Code, Response, Status};
use tonic_types::{ErrorDetails, StatusExt};

use crate::forward::PeerError;
use crate::peer::PeerRefusal;
use crate::request::RequestError;
use crate::server::json::JsonError;

/// Who speaks in `ErrorInfo`.
const DOMAIN: &str = "baton";

/// The reason by which a node learns that it was removed.
pub(crate) const NODE_REMOVED: &str = "NODE_REMOVED";

const MERGED: &str = "MERGED";

/// When to ask again if the error does not say.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Everything that can go wrong with a call.
#[derive(Debug)]
pub enum Failure {
    /// At the edge.
    Request(RequestError),
    /// At the edge of those who speak JSON.
    Json(JsonError),
    /// About a customer or a send.
    Ask(AskError),
    /// About documents.
    Definitions(DefinitionsError),
    /// About the cluster.
    Cluster(ClusterError),
    /// About who belongs to it.
    Membership(MembershipError),
    /// The caller does not.
    Refused(PeerRefusal),
    /// The caller may not, or not now.
    Access(AccessError),
    /// The caller has no key to an inbox.
    InboxKey(InboxKeyError),
    /// A consumer of the change feed cannot continue.
    Feed(FeedCursorError),
    /// At another node, or on the way to it.
    Peer(PeerError),
}

/// Gives what a call comes to as gRPC does.
pub async fn answer<T>(call: impl Future<Output = Result<T, Failure>>) -> Result<Response<T>, Status> {
    Ok(Response::new(call.await?))
}

/// The customer to whom an alias refers a call.
pub fn merged_into(status: &Status) -> Option<CustomerId> {
    let details = (status.code() == Code::Aborted).then(|| status.get_error_details())?;
    details.error_info().filter(|info| info.reason == MERGED)?;
    CustomerId::new(&details.resource_info()?.resource_name).ok()
}

/// What a client needs beside code and reason.
enum Detail {
    /// A field is wrong.
    Field { field: String, message: String },
    /// It makes sense to try again.
    Retry { after: Duration },
    /// It does not exist.
    Resource { kind: String, name: String },
    /// The state of the cluster does not allow it.
    Precondition { description: String },
    /// Nothing.
    None,
}

/// One row of the table.
fn row(failure: &Failure) -> (Code, &'static str, Detail) {
    let retry = |after: Duration| Detail::Retry { after };
    match failure {
        Failure::Request(RequestError::Field { field, message })
        | Failure::Ask(AskError::Invalid { field, message }) => {
            (Code::InvalidArgument, "INVALID_FIELD", field_detail(field, message))
        }
        Failure::Request(RequestError::Timeout { .. }) => (Code::InvalidArgument, "INVALID_TIMEOUT", Detail::None),
        Failure::Request(RequestError::Deadline) => (Code::DeadlineExceeded, "DEADLINE", retry(RETRY_AFTER)),
        Failure::Request(RequestError::ShuttingDown) => (Code::Unavailable, "SHUTTING_DOWN", retry(RETRY_AFTER)),
        Failure::Request(RequestError::StreamBound { .. }) => {
            (Code::ResourceExhausted, "BOUND_REACHED", retry(RETRY_AFTER))
        }
        Failure::Ask(
            AskError::NotFound { what, id } | AskError::Deleted { what, id } | AskError::Misspelt { what, id, .. },
        ) => (Code::NotFound, "NOT_FOUND", resource(what, id)),
        Failure::Ask(AskError::Merged { into }) => (Code::Aborted, MERGED, resource("customer", into.as_str())),
        Failure::Ask(AskError::Conversation { .. }) => (Code::Aborted, "CONVERSATION_CONFLICT", Detail::None),
        Failure::Ask(AskError::Merging) => (Code::Unavailable, "MERGING", retry(RETRY_AFTER / 20)),
        Failure::Ask(AskError::Unavailable { after, .. }) => (Code::Unavailable, "SHARD_UNAVAILABLE", retry(*after)),
        Failure::Ask(AskError::Exhausted { after, .. }) => (Code::ResourceExhausted, "BOUND_REACHED", retry(*after)),
        Failure::Ask(AskError::Unknown) => (Code::Unknown, "OUTCOME_UNKNOWN", retry(RETRY_AFTER)),
        Failure::Ask(AskError::Internal { .. }) => (Code::Internal, "INTERNAL", Detail::None),
        Failure::Definitions(DefinitionsError::Invalid { .. }) => {
            (Code::InvalidArgument, "INVALID_DOCUMENTS", Detail::None)
        }
        Failure::Definitions(DefinitionsError::NotFound { kind, id } | DefinitionsError::Deleted { kind, id, .. }) => {
            (Code::NotFound, "NOT_FOUND", resource(kind, id))
        }
        Failure::Definitions(error @ DefinitionsError::Overtaken { .. }) => {
            (Code::FailedPrecondition, "EDITED_MEANWHILE", Detail::Precondition { description: error.to_string() })
        }
        Failure::Definitions(DefinitionsError::Referenced { .. }) => {
            (Code::FailedPrecondition, "STILL_REFERENCED", Detail::None)
        }
        Failure::Definitions(DefinitionsError::Refused { .. }) => {
            (Code::FailedPrecondition, "NOT_DELETED", Detail::None)
        }
        Failure::Definitions(DefinitionsError::DraftChanged { .. }) => (Code::Aborted, "DRAFT_CHANGED", Detail::None),
        Failure::Definitions(DefinitionsError::Proposal { .. }) => {
            (Code::FailedPrecondition, "PROPOSAL_STATE", Detail::None)
        }
        Failure::Definitions(DefinitionsError::Unavailable { .. }) => {
            (Code::Unavailable, "DEFINITIONS_UNAVAILABLE", retry(RETRY_AFTER))
        }
        Failure::Cluster(ClusterError::Refused { reason } | ClusterError::Setting { reason, .. })
        | Failure::Ask(AskError::NotYet { reason }) => {
            (Code::FailedPrecondition, "CLUSTER_STATE", Detail::Precondition { description: reason.clone() })
        }
        Failure::Cluster(ClusterError::Unavailable { .. }) => {
            (Code::Unavailable, "CLUSTER_UNAVAILABLE", retry(RETRY_AFTER))
        }
        Failure::Feed(_) => (Code::FailedPrecondition, "FEED_INTERRUPTED", Detail::None),
        Failure::Json(error) => json_row(error),
        Failure::Membership(error) => membership_row(error),
        Failure::Refused(refusal) => admission_row(refusal),
        Failure::Access(refusal) => access_row(refusal),
        Failure::InboxKey(InboxKeyError::Unknown) => (Code::Unauthenticated, "INBOX_KEY_UNKNOWN", Detail::None),
        Failure::InboxKey(InboxKeyError::Expired) => (Code::Unauthenticated, "INBOX_KEY_EXPIRED", Detail::None),
        Failure::InboxKey(InboxKeyError::Revoked) => (Code::Unauthenticated, "INBOX_KEY_REVOKED", Detail::None),
        Failure::InboxKey(InboxKeyError::OutOfTouch) => access_row(&AccessError::StaleKeyring),
        Failure::Peer(error) => peer_row(error),
    }
}

fn json_row(error: &JsonError) -> (Code, &'static str, Detail) {
    match error {
        JsonError::NoMethod => (Code::NotFound, "NO_METHOD", Detail::None),
        JsonError::Stream => (Code::Unimplemented, "GRPC_REQUIRED", Detail::None),
        JsonError::Verb(_) | JsonError::ContentType | JsonError::Compressed => {
            (Code::InvalidArgument, "INVALID_REQUEST", Detail::None)
        }
        JsonError::TooLarge => (Code::OutOfRange, "REQUEST_TOO_LARGE", Detail::None),
        JsonError::Body(fault) => (Code::InvalidArgument, "INVALID_FIELD", field_detail(&fault.field, &fault.message)),
    }
}

fn admission_row(refusal: &PeerRefusal) -> (Code, &'static str, Detail) {
    match refusal {
        PeerRefusal::OtherCluster { .. } => (Code::FailedPrecondition, "OTHER_CLUSTER", Detail::None),
        PeerRefusal::NoPeer => (Code::FailedPrecondition, "NO_PEER", Detail::None),
        PeerRefusal::Plaintext => (Code::PermissionDenied, "TLS_REQUIRED", Detail::None),
        PeerRefusal::WrongName => (Code::PermissionDenied, "WRONG_CERTIFICATE", Detail::None),
        PeerRefusal::Removed => (Code::Unavailable, NODE_REMOVED, Detail::None),
        PeerRefusal::Unlisted => (Code::Unavailable, "NODE_UNLISTED", Detail::Retry { after: RETRY_AFTER }),
    }
}

fn access_row(refusal: &AccessError) -> (Code, &'static str, Detail) {
    let retry = |after: Duration| Detail::Retry { after };
    match refusal {
        AccessError::Plaintext => (Code::Unauthenticated, "TLS_REQUIRED", Detail::None),
        AccessError::NoKey => (Code::Unauthenticated, "KEY_REQUIRED", Detail::None),
        AccessError::UnknownKey | AccessError::ManyFailures => (Code::Unauthenticated, "KEY_UNKNOWN", Detail::None),
        AccessError::Expired(..) => (Code::Unauthenticated, "KEY_EXPIRED", Detail::None),
        AccessError::Role { .. }
        | AccessError::Groups(_)
        | AccessError::BrowserKey(_)
        | AccessError::Origin(_)
        | AccessError::SecretInPage(_) => (Code::PermissionDenied, "ROLE_REQUIRED", Detail::None),
        AccessError::StaleKeyring => (Code::Unavailable, "OUT_OF_TOUCH", retry(RETRY_AFTER)),
        AccessError::Rate { after, .. } => (Code::ResourceExhausted, "KEY_RATE", retry(*after)),
        AccessError::Connections | AccessError::Streams => {
            (Code::ResourceExhausted, "BOUND_REACHED", retry(RETRY_AFTER))
        }
        AccessError::Slow => (Code::DeadlineExceeded, "REQUEST_TOO_SLOW", retry(RETRY_AFTER)),
    }
}

fn peer_row(error: &PeerError) -> (Code, &'static str, Detail) {
    let retry = |after: Duration| Detail::Retry { after };
    match error {
        // Given back as it came: see `From<Failure>`.
        PeerError::Answered(status) => (status.code(), "ANSWERED_ELSEWHERE", Detail::None),
        PeerError::NotReached { .. } => (Code::Unavailable, "NODE_UNREACHABLE", retry(RETRY_AFTER)),
        PeerError::Unknown { .. } => (Code::Unknown, "OUTCOME_UNKNOWN", retry(RETRY_AFTER)),
        PeerError::NoLeader { after, .. } => (Code::Unavailable, "NO_LEADER", retry(*after)),
    }
}

fn membership_row(error: &MembershipError) -> (Code, &'static str, Detail) {
    match error {
        MembershipError::Founded { .. } => (Code::FailedPrecondition, "CLUSTER_STATE", Detail::None),
        MembershipError::WrongToken => (Code::PermissionDenied, "WRONG_TOKEN", Detail::None),
        MembershipError::ShardCount { .. } => (Code::FailedPrecondition, "SHARD_COUNT", Detail::None),
        MembershipError::Invalid { field, message } => {
            (Code::InvalidArgument, "INVALID_FIELD", field_detail(field, message))
        }
        MembershipError::Unavailable { .. } => {
            (Code::Unavailable, "CLUSTER_UNAVAILABLE", Detail::Retry { after: RETRY_AFTER })
        }
    }
}

fn metadata(failure: &Failure) -> HashMap<String, String> {
    let cause = match failure {
        Failure::Ask(AskError::Deleted { .. }) | Failure::Definitions(DefinitionsError::Deleted { .. }) => {
            cause::DELETED
        }
        Failure::Cluster(ClusterError::Setting { cause, .. }) => cause,
        _ => return HashMap::new(),
    };
    HashMap::from([(cause::KEY.to_owned(), cause.to_owned())])
}

fn field_detail(field: &str, message: &str) -> Detail {
    Detail::Field { field: field.to_owned(), message: message.to_owned() }
}

fn resource(kind: &str, name: &str) -> Detail {
    Detail::Resource { kind: kind.to_owned(), name: name.to_owned() }
}

impl From<Failure> for Status {
    fn from(failure: Failure) -> Self {
        if let Failure::Peer(PeerError::Answered(status)) = failure {
            return *status;
        }
        let (code, reason, detail) = row(&failure);
        let mut details = ErrorDetails::with_error_info(reason, DOMAIN, metadata(&failure));
        match detail {
            Detail::Field { field, message } => {
                details.add_bad_request_violation(field, shortened(message));
            }
            Detail::Retry { after } => {
                details.set_retry_info(Some(after));
            }
            Detail::Resource { kind, name } => {
                details.set_resource_info(kind, shortened(name), "", "");
            }
            Detail::Precondition { description } => {
                details.add_precondition_failure_violation(reason, DOMAIN, shortened(description));
            }
            Detail::None => {}
        }
        match failure {
            Failure::Definitions(DefinitionsError::Invalid { faults }) => faults::status(code, details, &faults),
            other => Self::with_error_details(code, shortened(message(&other)), details),
        }
    }
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&message(self))
    }
}

/// Cuts the middle out of a long text, which is usually an echoed field. A status travels in metadata, of which clients accept 8 KiB.
/// It has the text three times: once percent-encoded, and twice in Base64.
fn shortened(mut text: String) -> String {
    const KEPT_BYTES: usize = 600;
    if text.len() > 2 * KEPT_BYTES {
        text.replace_range(
            text.floor_char_boundary(KEPT_BYTES)..text.floor_char_boundary(text.len() - KEPT_BYTES),
            "…",
        );
    }
    text
}

/// What a person reads. The details of an internal fault stay in the log of the node.
fn message(failure: &Failure) -> String {
    match failure {
        Failure::Request(error) => error.to_string(),
        Failure::Json(error) => error.to_string(),
        Failure::Feed(error) => error.to_string(),
        Failure::Ask(AskError::Internal { detail }) => {
            let detail = baton_model::redaction::without_values(detail);
            tracing::error!(detail, "a call failed with an internal error");
            "internal error: see the node's log for details".to_owned()
        }
        Failure::Ask(error) => error.to_string(),
        Failure::Definitions(error) => error.to_string(),
        Failure::Cluster(error) => error.to_string(),
        Failure::Membership(error) => error.to_string(),
        Failure::Refused(error) => error.to_string(),
        Failure::Access(error) => error.to_string(),
        Failure::InboxKey(error) => error.to_string(),
        Failure::Peer(error) => error.to_string(),
    }
}

impl From<RequestError> for Failure {
    fn from(error: RequestError) -> Self {
        Self::Request(error)
    }
}

impl From<AskError> for Failure {
    fn from(error: AskError) -> Self {
        Self::Ask(error)
    }
}

impl From<DefinitionsError> for Failure {
    fn from(error: DefinitionsError) -> Self {
        Self::Definitions(error)
    }
}

impl From<ClusterError> for Failure {
    fn from(error: ClusterError) -> Self {
        Self::Cluster(error)
    }
}

impl From<MembershipError> for Failure {
    fn from(error: MembershipError) -> Self {
        Self::Membership(error)
    }
}

impl From<PeerRefusal> for Failure {
    fn from(error: PeerRefusal) -> Self {
        Self::Refused(error)
    }
}

impl From<PeerError> for Failure {
    fn from(error: PeerError) -> Self {
        Self::Peer(error)
    }
}
