//! Authentication, authorisation and rate limits for the servers of a node.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use baton_model::access::{AccessError, CallerTransport, KEY_PREFIX, MethodAccess, Principal, SsoUser};
use baton_model::ids::NodeId;

/// How long the response is delayed for a caller that has failed to authenticate too often.
pub const FAILURE_DELAY: Duration = Duration::from_secs(1);

/// The kind under which the API seals a login link, and the console opens it. Like a session of the console, the link
/// contains its expiry in Unix seconds, an API key and the user's name, separated by spaces. A second line makes it
/// unique.
pub const LOGIN_LINK_KIND: &str = "console logins";

/// Decides which calls a server admits. It runs for every call, so it must be cheap and must not block.
pub trait Gatekeeper: Send + Sync {
    /// Authorises a call and returns the caller's identity. Called repeatedly while a call stays open.
    fn admit(&self, call: &IncomingCall) -> Result<Principal, AccessError>;

    /// Charges one request to the caller's rate limit.
    fn check_rate_limit(&self, principal: &Principal) -> Result<(), AccessError>;

    /// Counts a refusal in the metrics. `reason` must come from a small, fixed set of labels.
    fn count_refusal(&self, reason: &'static str);

    /// Returns whether nodes need a certificate, and clients need TLS and an API key.
    fn is_secured(&self) -> bool;

    /// Returns why callers must try again, if the cluster is waiting for its restore or has been replaced.
    fn restore_refusal(&self) -> Option<AccessError>;

    /// Returns whether any browser key allows pages of this origin.
    fn allows_origin(&self, origin: &str) -> bool;

    /// Looks up a node id in the cluster's node table.
    fn node(&self, node: NodeId) -> NodeListing;
}

/// A call to be authorised. It does not implement `Debug`, because it contains an API key.
#[derive(Clone)]
pub struct IncomingCall {
    /// The API method.
    pub method: &'static MethodAccess,
    /// The kind of connection.
    pub transport: CallerTransport,
    /// The client's address, or `None` for the Unix socket.
    pub from: Option<IpAddr>,
    /// The API key that the client presented.
    pub key: Option<String>,
    /// The user for whom the node's own console calls. No request from the network can set this.
    pub person: Option<Arc<SsoUser>>,
}

/// The status of a node id in the cluster's node table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeListing {
    /// A current node, with the host or the peer address that its certificate must name.
    Member(String),
    /// The node was removed from the cluster.
    Removed,
    /// The id is unused, or this node has not learned of it yet.
    Unknown,
}

impl IncomingCall {
    /// Extracts a Baton API key from an `authorization` header. Ignores other credentials, such as those of a proxy.
    pub fn parse_bearer_key(authorization: &[u8]) -> Option<String> {
        let (scheme, key) = str::from_utf8(authorization).ok()?.trim().split_once(' ')?;
        let key = key.trim_start();
        (scheme.eq_ignore_ascii_case("bearer") && key.starts_with(KEY_PREFIX)).then(|| key.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bearer_tokens_with_the_baton_prefix_are_keys() {
        for (header, key) in [
            ("Bearer baton_a", Some("baton_a")),
            ("bearer  baton_a ", Some("baton_a")),
            ("Bearer eyJhbGciOi", None),
            ("Basic baton_a", None),
            ("", None),
        ] {
            assert_eq!(IncomingCall::parse_bearer_key(header.as_bytes()).as_deref(), key, "{header}");
        }
    }
}
