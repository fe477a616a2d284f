//! Whom the servers of a node let in.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use baton_model::access::{AccessError, CallerTransport, KEY_PREFIX, MethodAccess, Principal, SsoUser};
use baton_model::ids::NodeId;

/// How long the answer [`AccessError::ManyFailures`] is held back.
pub const FAILURE_DELAY: Duration = Duration::from_secs(1);

/// Asked for every call: cheap and without waiting.
pub trait Gatekeeper: Send + Sync {
    /// Who calls, if they may. Asked again and again while a call stays open.
    fn admit(&self, visit: &Visit) -> Result<Principal, AccessError>;

    /// Takes one request off the rate of a caller.
    fn pace(&self, principal: &Principal) -> Result<(), AccessError>;

    /// Counts something that was turned away, under one of a few words.
    fn count(&self, reason: &'static str);

    /// Whether nodes need a certificate, and everybody else TLS and a key.
    fn is_closed(&self) -> bool;

    /// Whether a browser key is for pages of that origin.
    fn knows_origin(&self, origin: &str) -> bool;

    /// What the node table says of a number.
    fn node(&self, node: NodeId) -> Listed;
}

/// One call. It has no `Debug`, for the sake of its key.
#[derive(Clone)]
pub struct Visit {
    /// What is asked for.
    pub method: &'static MethodAccess,
    /// How.
    pub transport: CallerTransport,
    /// From where; `None` over the socket.
    pub from: Option<IpAddr>,
    /// The secret that is shown.
    pub key: Option<String>,
    /// The user for whom the node's own console calls. No request from the network can set this.
    pub person: Option<Arc<SsoUser>>,
}

/// A number in the node table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Listed {
    /// A node, with its peer address.
    At(String),
    /// It was one.
    Removed,
    /// It is none, or this node has not heard of it yet.
    Unknown,
}

impl Visit {
    /// The key in a header `authorization`. What a proxy puts there for its own purposes is none.
    pub fn key_in(authorization: &[u8]) -> Option<String> {
        let (scheme, key) = str::from_utf8(authorization).ok()?.trim().split_once(' ')?;
        let key = key.trim_start();
        (scheme.eq_ignore_ascii_case("bearer") && key.starts_with(KEY_PREFIX)).then(|| key.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_key_of_baton_is_one() {
        for (header, key) in [
            ("Bearer baton_a", Some("baton_a")),
            ("bearer  baton_a ", Some("baton_a")),
            ("Bearer eyJhbGciOi", None),
            ("Basic baton_a", None),
            ("", None),
        ] {
            assert_eq!(Visit::key_in(header.as_bytes()).as_deref(), key, "{header}");
        }
    }
}
