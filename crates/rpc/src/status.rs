//! The single mapping from Baton's errors to gRPC statuses: a code, a reason and `google.rpc` details.
//!
//! Every status has an `ErrorInfo` with a stable reason. Invalid fields add `BadRequest`, temporary errors `RetryInfo`,
//! and missing resources `ResourceInfo`. The details of internal errors are logged here and never sent to the client.

pub mod document_errors;

use std::collections::HashMap;
use std::time::Duration;

use baton_model::access::AccessError;
use baton_model::feed::FeedCursorError;
use baton_model::text_id::CustomerId;
use baton_ports::errors::{ClusterError, DefinitionsError, InboxKeyError, MembershipError, QueryError};
use baton_wire::cause;
use tonic::{Code, Response, Status};
use tonic_types::{ErrorDetails, StatusExt};

use crate::forward::PeerError;
use crate::peer::PeerRefusal;
use crate::request::RequestError;
use crate::server::json::JsonRequestError;

/// The `domain` of every `ErrorInfo`.
const DOMAIN: &str = "baton";

/// The reason that tells a calling node that it was removed from the cluster, or a client that this node was.
pub(crate) const NODE_REMOVED: &str = "NODE_REMOVED";

const MERGED: &str = "MERGED";

/// The suggested retry delay for errors that do not specify one.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The most bytes of the name of a field, or of a kind of resource, in a status.
const NAME_BYTES_MAX: usize = 200;

/// Any error that a gRPC handler can return.
#[derive(Debug)]
pub enum RpcError {
    /// The RPC layer refused the request, or its deadline passed.
    Request(RequestError),
    /// A JSON request could not be converted to a gRPC call.
    Json(JsonRequestError),
    /// A query or command to a shard failed, such as one about a customer or a message.
    Shard(QueryError),
    /// Reading or publishing documents (journeys, segments and so on) failed.
    Definitions(DefinitionsError),
    /// A cluster operation failed.
    Cluster(ClusterError),
    /// Initialising or joining the cluster failed.
    Membership(MembershipError),
    /// A caller on the peer port was not accepted as a node of this cluster.
    PeerRefused(PeerRefusal),
    /// A client is not authenticated, not authorised, or over a limit.
    Access(AccessError),
    /// The key for a customer's in-app inbox was not accepted.
    InboxKey(InboxKeyError),
    /// A consumer of the change feed cannot continue.
    Feed(FeedCursorError),
    /// A call that was forwarded to another node failed.
    Peer(PeerError),
}

/// Awaits a handler, and converts its result to a gRPC response or status.
pub async fn grpc_response<T>(call: impl Future<Output = Result<T, RpcError>>) -> Result<Response<T>, Status> {
    Ok(Response::new(call.await?))
}

/// If `status` reports that the customer was merged into another one, returns that other customer's id.
pub fn merged_into(status: &Status) -> Option<CustomerId> {
    let details = (status.code() == Code::Aborted).then(|| status.get_error_details())?;
    details.error_info().filter(|info| info.reason == MERGED)?;
    CustomerId::new(&details.resource_info()?.resource_name).ok()
}

/// The `google.rpc` detail that a status carries in addition to `ErrorInfo`.
enum Detail {
    /// `BadRequest`: a field is invalid.
    Field {
        field: String,
        message: String,
    },
    /// `RetryInfo`: the call may succeed after this delay.
    Retry {
        after: Duration,
    },
    /// `ResourceInfo`: the resource that is missing, or the customer to use instead of a merged one.
    Resource {
        kind: String,
        name: String,
    },
    /// `PreconditionFailure`: the cluster's state does not allow the call.
    Precondition {
        description: String,
    },
    None,
}

impl Detail {
    /// Shortens every string, because any of them can echo the request. Names are short unless they are wrong.
    fn bounded(self) -> Self {
        let short = |name: &str| name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned();
        match self {
            Self::Field { field, message } => Self::Field { field: short(&field), message: truncate_middle(message) },
            Self::Resource { kind, name } => Self::Resource { kind: short(&kind), name: truncate_middle(name) },
            Self::Precondition { description } => Self::Precondition { description: truncate_middle(description) },
            Self::Retry { .. } | Self::None => self,
        }
    }
}

/// Returns the gRPC code, the `ErrorInfo` reason and the additional detail for an error.
fn classify(error: &RpcError) -> (Code, &'static str, Detail) {
    let retry = |after: Duration| Detail::Retry { after };
    match error {
        RpcError::Request(RequestError::InvalidField { field, message })
        | RpcError::Shard(QueryError::Invalid { field, message }) => {
            (Code::InvalidArgument, "INVALID_FIELD", field_detail(field, message))
        }
        RpcError::Request(RequestError::InvalidTimeout { .. }) => {
            (Code::InvalidArgument, "INVALID_TIMEOUT", Detail::None)
        }
        RpcError::Request(RequestError::DeadlineExceeded) => (Code::DeadlineExceeded, "DEADLINE", retry(RETRY_AFTER)),
        RpcError::Request(RequestError::ShuttingDown) => (Code::Unavailable, "SHUTTING_DOWN", retry(RETRY_AFTER)),
        RpcError::Request(RequestError::StreamLimit { .. }) => {
            (Code::ResourceExhausted, "BOUND_REACHED", retry(RETRY_AFTER))
        }
        RpcError::Shard(
            QueryError::NotFound { what, id }
            | QueryError::Deleted { what, id }
            | QueryError::Misspelt { what, id, .. },
        ) => (Code::NotFound, "NOT_FOUND", resource_detail(what, id)),
        RpcError::Shard(QueryError::Merged { into }) => {
            (Code::Aborted, MERGED, resource_detail("customer", into.as_str()))
        }
        RpcError::Shard(QueryError::Conversation { .. }) => (Code::Aborted, "CONVERSATION_CONFLICT", Detail::None),
        RpcError::Shard(QueryError::Merging) => (Code::Unavailable, "MERGING", retry(RETRY_AFTER / 20)),
        RpcError::Shard(QueryError::Unavailable { after, .. }) => {
            (Code::Unavailable, "SHARD_UNAVAILABLE", retry(*after))
        }
        RpcError::Shard(QueryError::Exhausted { after, .. }) => {
            (Code::ResourceExhausted, "BOUND_REACHED", retry(*after))
        }
        RpcError::Shard(QueryError::Unknown) => (Code::Unknown, "OUTCOME_UNKNOWN", retry(RETRY_AFTER)),
        RpcError::Shard(QueryError::Internal { .. }) => (Code::Internal, "INTERNAL", Detail::None),
        RpcError::Definitions(DefinitionsError::Invalid { .. }) => {
            (Code::InvalidArgument, "INVALID_DOCUMENTS", Detail::None)
        }
        RpcError::Definitions(DefinitionsError::NotFound { kind, id } | DefinitionsError::Deleted { kind, id, .. }) => {
            (Code::NotFound, "NOT_FOUND", resource_detail(kind, id))
        }
        RpcError::Definitions(error @ DefinitionsError::EditConflict { .. }) => {
            (Code::FailedPrecondition, "EDITED_MEANWHILE", Detail::Precondition { description: error.to_string() })
        }
        RpcError::Definitions(DefinitionsError::UnseenEdits { .. }) => {
            (Code::FailedPrecondition, "UNSEEN_EDITS", Detail::None)
        }
        RpcError::Definitions(DefinitionsError::Referenced { .. }) => {
            (Code::FailedPrecondition, "STILL_REFERENCED", Detail::None)
        }
        RpcError::Definitions(DefinitionsError::Refused { .. }) => {
            (Code::FailedPrecondition, "NOT_DELETED", Detail::None)
        }
        RpcError::Definitions(DefinitionsError::DraftChanged { .. }) => (Code::Aborted, "DRAFT_CHANGED", Detail::None),
        RpcError::Definitions(DefinitionsError::BeingRestored) => {
            (Code::FailedPrecondition, "RESTORE_UNFINISHED", Detail::None)
        }
        RpcError::Definitions(DefinitionsError::Proposal { .. }) => {
            (Code::FailedPrecondition, "PROPOSAL_STATE", Detail::None)
        }
        RpcError::Definitions(DefinitionsError::Unavailable { .. }) => {
            (Code::Unavailable, "DEFINITIONS_UNAVAILABLE", retry(RETRY_AFTER))
        }
        RpcError::Cluster(error) => classify_cluster(error),
        RpcError::Shard(QueryError::FailedPrecondition { reason }) => cluster_state(reason),
        RpcError::Feed(_) => (Code::FailedPrecondition, "FEED_INTERRUPTED", Detail::None),
        RpcError::Json(error) => classify_json(error),
        RpcError::Membership(error) => classify_membership(error),
        RpcError::PeerRefused(refusal) => classify_peer_refusal(refusal),
        RpcError::Access(refusal) => classify_access(refusal),
        RpcError::InboxKey(InboxKeyError::Unknown) => (Code::Unauthenticated, "INBOX_KEY_UNKNOWN", Detail::None),
        RpcError::InboxKey(InboxKeyError::Expired) => (Code::Unauthenticated, "INBOX_KEY_EXPIRED", Detail::None),
        RpcError::InboxKey(InboxKeyError::Revoked) => (Code::Unauthenticated, "INBOX_KEY_REVOKED", Detail::None),
        RpcError::InboxKey(InboxKeyError::StaleKeyList) => classify_access(&AccessError::StaleKeyring),
        RpcError::Peer(error) => classify_peer(error),
    }
}

fn classify_cluster(error: &ClusterError) -> (Code, &'static str, Detail) {
    match error {
        ClusterError::Refused { reason } | ClusterError::Setting { reason, .. } => cluster_state(reason),
        ClusterError::NotFound { kind, id } => (Code::NotFound, "NOT_FOUND", resource_detail(kind, &id.to_string())),
        ClusterError::AlreadyStarted { .. } => (Code::AlreadyExists, "ALREADY_STARTED", Detail::None),
        ClusterError::NotYet { .. } => (Code::FailedPrecondition, "NOT_YET", Detail::Retry { after: RETRY_AFTER }),
        ClusterError::PlanOutdated { .. } => (Code::FailedPrecondition, "PLAN_OUTDATED", Detail::None),
        ClusterError::Unavailable { .. } => {
            (Code::Unavailable, "CLUSTER_UNAVAILABLE", Detail::Retry { after: RETRY_AFTER })
        }
    }
}

fn cluster_state(reason: &str) -> (Code, &'static str, Detail) {
    (Code::FailedPrecondition, "CLUSTER_STATE", Detail::Precondition { description: reason.to_owned() })
}

fn classify_json(error: &JsonRequestError) -> (Code, &'static str, Detail) {
    match error {
        JsonRequestError::NoMethod => (Code::NotFound, "NO_METHOD", Detail::None),
        JsonRequestError::Stream => (Code::Unimplemented, "GRPC_REQUIRED", Detail::None),
        JsonRequestError::Verb(_) | JsonRequestError::ContentType | JsonRequestError::Compressed => {
            (Code::InvalidArgument, "INVALID_REQUEST", Detail::None)
        }
        JsonRequestError::TooLarge => (Code::OutOfRange, "REQUEST_TOO_LARGE", Detail::None),
        JsonRequestError::Body(fault) => {
            (Code::InvalidArgument, "INVALID_FIELD", field_detail(&fault.field, &fault.message))
        }
    }
}

fn classify_peer_refusal(refusal: &PeerRefusal) -> (Code, &'static str, Detail) {
    match refusal {
        PeerRefusal::OtherCluster { .. } => (Code::FailedPrecondition, "OTHER_CLUSTER", Detail::None),
        PeerRefusal::NotAPeer => (Code::FailedPrecondition, "NO_PEER", Detail::None),
        PeerRefusal::Plaintext => (Code::PermissionDenied, "TLS_REQUIRED", Detail::None),
        PeerRefusal::WrongCertificate => (Code::PermissionDenied, "WRONG_CERTIFICATE", Detail::None),
        PeerRefusal::Removed => (Code::Unavailable, NODE_REMOVED, Detail::None),
        PeerRefusal::NotAMember => (Code::Unavailable, "NODE_UNLISTED", Detail::Retry { after: RETRY_AFTER }),
    }
}

fn classify_access(refusal: &AccessError) -> (Code, &'static str, Detail) {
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
        | AccessError::ConsumerKey(..)
        | AccessError::SecretInPage(_) => (Code::PermissionDenied, "ROLE_REQUIRED", Detail::None),
        AccessError::StaleKeyring => (Code::Unavailable, "OUT_OF_TOUCH", retry(RETRY_AFTER)),
        AccessError::Replaced => (Code::Unavailable, "CLUSTER_REPLACED", retry(Duration::from_secs(1))),
        AccessError::AwaitingRestore => (Code::Unavailable, "AWAITING_RESTORE", retry(Duration::from_secs(1))),
        AccessError::Rate { after, .. } => (Code::ResourceExhausted, "KEY_RATE", retry(*after)),
        AccessError::Connections | AccessError::Streams => {
            (Code::ResourceExhausted, "BOUND_REACHED", retry(RETRY_AFTER))
        }
        AccessError::Removed => (Code::Unavailable, NODE_REMOVED, retry(RETRY_AFTER)),
        AccessError::Memory => (Code::ResourceExhausted, "OVERLOADED", retry(RETRY_AFTER)),
        AccessError::Slow => (Code::DeadlineExceeded, "REQUEST_TOO_SLOW", retry(RETRY_AFTER)),
    }
}

fn classify_peer(error: &PeerError) -> (Code, &'static str, Detail) {
    let retry = |after: Duration| Detail::Retry { after };
    match error {
        // Never sent: the conversion to `Status` returns the other node's status unchanged.
        PeerError::Remote(status) => (status.code(), "ANSWERED_ELSEWHERE", Detail::None),
        PeerError::Unreachable { .. } => (Code::Unavailable, "NODE_UNREACHABLE", retry(RETRY_AFTER)),
        PeerError::OutcomeUnknown { .. } => (Code::Unknown, "OUTCOME_UNKNOWN", retry(RETRY_AFTER)),
        PeerError::NoLeader { after, .. } => (Code::Unavailable, "NO_LEADER", retry(*after)),
    }
}

fn classify_membership(error: &MembershipError) -> (Code, &'static str, Detail) {
    match error {
        MembershipError::AlreadyInitialised { .. } => (Code::FailedPrecondition, "CLUSTER_STATE", Detail::None),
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

/// Returns the metadata of `ErrorInfo`: a cause by which clients distinguish errors that share a reason.
fn metadata(error: &RpcError) -> HashMap<String, String> {
    let cause = match error {
        RpcError::Shard(QueryError::Deleted { .. }) | RpcError::Definitions(DefinitionsError::Deleted { .. }) => {
            cause::DELETED
        }
        RpcError::Cluster(ClusterError::Setting { cause, .. }) => cause,
        _ => return HashMap::new(),
    };
    HashMap::from([(cause::KEY.to_owned(), cause.to_owned())])
}

fn field_detail(field: &str, message: &str) -> Detail {
    Detail::Field { field: field.to_owned(), message: message.to_owned() }
}

fn resource_detail(kind: &str, name: &str) -> Detail {
    Detail::Resource { kind: kind.to_owned(), name: name.to_owned() }
}

impl From<RpcError> for Status {
    fn from(error: RpcError) -> Self {
        if let RpcError::Peer(PeerError::Remote(status)) = error {
            return *status;
        }
        let (code, reason, detail) = classify(&error);
        let mut details = ErrorDetails::with_error_info(reason, DOMAIN, metadata(&error));
        match detail.bounded() {
            Detail::Field { field, message } => {
                details.add_bad_request_violation(field, message);
            }
            Detail::Retry { after } => {
                details.set_retry_info(Some(after));
            }
            Detail::Resource { kind, name } => {
                details.set_resource_info(kind, name, "", "");
            }
            Detail::Precondition { description } => {
                details.add_precondition_failure_violation(reason, DOMAIN, description);
            }
            Detail::None => {}
        }
        match error {
            RpcError::Definitions(DefinitionsError::Invalid { faults }) => {
                document_errors::status(code, details, &faults)
            }
            other => Self::with_error_details(code, truncate_middle(message(&other)), details),
        }
    }
}

/// Formatting an internal error also logs its details, because the text only refers the reader to the log.
impl std::fmt::Display for RpcError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&message(self))
    }
}

impl std::error::Error for RpcError {}

/// Cuts the middle out of a long string, which is usually an echoed field. A status travels in headers, of which
/// clients accept 8 KiB, and contains the string three times: once percent-encoded, and twice in Base64.
fn truncate_middle(mut text: String) -> String {
    const KEPT_BYTES: usize = 600;
    if text.len() > 2 * KEPT_BYTES {
        text.replace_range(
            text.floor_char_boundary(KEPT_BYTES)..text.floor_char_boundary(text.len() - KEPT_BYTES),
            "…",
        );
    }
    text
}

/// Returns the human-readable message. For an internal error, logs the details and returns a generic message.
fn message(error: &RpcError) -> String {
    match error {
        RpcError::Request(error) => error.to_string(),
        RpcError::Json(error) => error.to_string(),
        RpcError::Feed(error) => error.to_string(),
        RpcError::Shard(QueryError::Internal { detail }) => {
            let detail = baton_model::redaction::without_values(detail);
            tracing::error!(detail, "a call failed with an internal error");
            "internal error: see the node's log for details".to_owned()
        }
        RpcError::Shard(error) => error.to_string(),
        RpcError::Definitions(error) => error.to_string(),
        RpcError::Cluster(error) => error.to_string(),
        RpcError::Membership(error) => error.to_string(),
        RpcError::PeerRefused(error) => error.to_string(),
        RpcError::Access(error) => error.to_string(),
        RpcError::InboxKey(error) => error.to_string(),
        RpcError::Peer(error) => error.to_string(),
    }
}

impl From<RequestError> for RpcError {
    fn from(error: RequestError) -> Self {
        Self::Request(error)
    }
}

impl From<QueryError> for RpcError {
    fn from(error: QueryError) -> Self {
        Self::Shard(error)
    }
}

impl From<DefinitionsError> for RpcError {
    fn from(error: DefinitionsError) -> Self {
        Self::Definitions(error)
    }
}

impl From<ClusterError> for RpcError {
    fn from(error: ClusterError) -> Self {
        Self::Cluster(error)
    }
}

impl From<MembershipError> for RpcError {
    fn from(error: MembershipError) -> Self {
        Self::Membership(error)
    }
}

impl From<PeerRefusal> for RpcError {
    fn from(error: PeerRefusal) -> Self {
        Self::PeerRefused(error)
    }
}

impl From<PeerError> for RpcError {
    fn from(error: PeerError) -> Self {
        Self::Peer(error)
    }
}
