//! Authenticates and authorises a call against the keyring, which is the node's copy of the cluster's API keys. A
//! *secured* cluster requires a key, and TLS from other machines. An *open* cluster does not.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;

use super::{AccessRequirement, ApiKey, KeyHash, Keyring, Role};
use crate::text_id::KeyName;

/// A keyring that is staler than this could lack a revocation, so the node rejects privileged calls. It still accepts
/// events and reads.
const PRIVILEGED_KEYRING_AGE_MAX: Duration = Duration::from_secs(10);

/// A keyring that is staler than this could lack a new key, so the node refers callers with an unknown key to other
/// nodes.
const COMPLETE_KEYRING_AGE_MAX: Duration = Duration::from_secs(1);

/// The type of connection on which a call arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallerTransport {
    /// Unencrypted TCP from another machine.
    Plain,
    /// Unencrypted TCP from a loopback address. It needs no TLS, but a proxy or another user may be calling.
    Local,
    /// TLS.
    Tls,
    /// The Unix socket in the data directory. It needs no key, because a user who can open it can also read the data.
    Socket,
}

/// The input of an access check: an incoming call, and the node's state when it arrives.
#[derive(Debug, Clone)]
pub struct AccessRequest {
    /// The credentials that the method or route requires.
    pub requirement: AccessRequirement,
    /// The type of the caller's connection.
    pub transport: CallerTransport,
    /// The hash of the secret that the caller presented, if any.
    pub key: Option<KeyHash>,
    /// The wall clock.
    pub now: Timestamp,
    /// Whether the node knows that the cluster is secured, even if its keyring does not show that yet.
    pub is_secured: bool,
    /// An upper bound on how far the node's keyring lags behind the cluster's.
    pub keyring_age: Duration,
}

/// The identity of an admitted caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Principal {
    /// An unauthenticated caller: the cluster is open, or the call requires no credentials.
    Anonymous,
    /// A local operator on the node's Unix socket.
    Socket,
    /// The bearer of a key.
    Key(Arc<ApiKey>),
    /// A user of the console who has logged in with single sign-on.
    Person(Arc<SsoUser>),
}

/// A user whom an identity provider has authenticated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SsoUser {
    /// Identifies the user in records. It contains no parentheses.
    pub id: String,
    /// The roles that the user's groups grant.
    pub roles: Vec<Role>,
}

/// Why a call was rejected. No part of the call was executed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccessError {
    /// The cluster is secured, but the call did not use TLS.
    #[error("this cluster is secured and requires TLS: connect to `https://HOST:PORT` with an API key")]
    Plaintext,
    /// The call requires an API key, but has none.
    #[error(
        "this call requires an API key: send it as `authorization: Bearer baton_…`. On a node's own machine, the admin \
         socket works without one, also for `baton key create`: --endpoint unix:DATA_DIR/admin.sock"
    )]
    NoKey,
    /// The secret matches no API key.
    #[error("unknown API key: it was revoked, rotated or mistyped, or belongs to another cluster")]
    UnknownKey,
    /// The secret matches no API key, and the caller's address has sent many such secrets.
    #[error("unknown API key: this address has sent many unknown API keys, so responses to them are delayed")]
    ManyFailures,
    /// The secret of this key expired at this time.
    #[error("this secret of API key `{0}` expired at {1}: use the new secret from `baton key rotate`")]
    Expired(KeyName, Timestamp),
    /// The key lacks the required role.
    #[error("API key `{key}` cannot make this call, which requires the role {}", Role::join(.needed, " or "))]
    Role {
        /// The name of the key.
        key: KeyName,
        /// Any one of these roles would allow the call.
        needed: &'static [Role],
    },
    /// The groups of a single sign-on user grant none of these roles.
    #[error("this requires the role {}, which none of your groups has", Role::join(.0, " or "))]
    Groups(&'static [Role]),
    /// A browser key was used for a call other than sending events.
    #[error("`{0}` is a browser key, which is public: it can only send events to the Segment API")]
    BrowserKey(KeyName),
    /// The browser key does not allow the origin of the web page.
    #[error("API key `{0}` is not allowed for this origin: `baton key list` shows its allowed origins")]
    Origin(KeyName),
    /// A web page sent a key that must stay secret.
    #[error(
        "API key `{0}` is secret, but was sent from a web page: revoke it, and create a browser key with \
         `baton key create --browser`"
    )]
    SecretInPage(KeyName),
    /// The node's keyring may be too old to verify the key.
    #[error(
        "this node has lost contact with the cluster and cannot verify the API key: try another node, or use this \
         node's admin socket"
    )]
    StaleKeyring,
    /// The call needs customers or a key that a restore may bring.
    #[error(
        "the cluster has no documents yet, and is waiting for its restore: try again later. If this is a new cluster, \
         publish documents first"
    )]
    AwaitingRestore,
    /// The call needs customers, which now belong to another cluster.
    #[error("a restored cluster has replaced this one: send the request there")]
    Replaced,
    /// This node no longer belongs to the cluster.
    #[error("this node was removed from the cluster: connect to another node")]
    Removed,
    /// The named consumer of the change feed accepts acknowledgements only from this key.
    #[error(
        "consumer `{0}` belongs to API key `{1}`: use that key, read without acknowledging (`baton feed read --peek`), \
         or have an operator hand it over (`baton feed hand-over {0} --for-key NAME`)"
    )]
    ConsumerKey(String, String),
    /// The key exceeded its rate limit.
    #[error(
        "API key `{key}` exceeded its request rate limit of {rate} per second per node: send fewer, larger requests"
    )]
    Rate {
        /// The name of the key.
        key: KeyName,
        /// The limit, in requests per second and node.
        rate: u32,
        /// The wait until the next request is accepted.
        after: Duration,
    },
    /// The node has reached its connection limit.
    #[error(
        "this node has reached its connection limit (limits.connections_max): reuse connections, or try another node"
    )]
    Connections,
    /// The node has reached its stream limit.
    #[error("this node has reached its stream limit (limits.streams_max): reuse streams, or try another node")]
    Streams,
    /// The requests in flight have taken the port's memory budget.
    #[error("this node has too many requests in flight: try again later, or try another node")]
    Memory,
    /// The request did not arrive in time.
    #[error("the request did not arrive within limits.request_seconds")]
    Slow,
}

impl Keyring {
    /// Authenticates and authorises a call, and returns the caller's identity.
    pub fn admit(&self, request: &AccessRequest) -> Result<Principal, AccessError> {
        let requirement = request.requirement;
        let is_secured = self.is_secured || request.is_secured;
        let hash = match (request.transport, &request.key) {
            (CallerTransport::Socket, _) => return Ok(Principal::Socket),
            _ if requirement == AccessRequirement::Nothing => return Ok(Principal::Anonymous),
            (CallerTransport::Plain, _) if is_secured => return Err(AccessError::Plaintext),
            (_, None)
                if is_secured
                    || matches!(
                        requirement,
                        AccessRequirement::AdminAlways
                            | AccessRequirement::WriteKey
                            | AccessRequirement::SecretWriteKey
                    ) =>
            {
                return Err(AccessError::NoKey);
            }
            (_, None) => return Ok(Principal::Anonymous),
            (_, Some(hash)) => hash,
        };
        let unknown_key_error = if request.keyring_age > COMPLETE_KEYRING_AGE_MAX {
            AccessError::StaleKeyring
        } else {
            AccessError::UnknownKey
        };
        let (key, expires_at) = self.find(hash).ok_or(unknown_key_error)?;
        if let Some(expires_at) = expires_at.filter(|expires_at| *expires_at <= request.now) {
            return Err(AccessError::Expired(key.name.clone(), expires_at));
        }
        let needed = requirement.roles();
        if key.browser.is_some() {
            if requirement != AccessRequirement::WriteKey {
                return Err(AccessError::BrowserKey(key.name.clone()));
            }
        } else if !needed.is_empty() && !needed.iter().any(|role| key.has_role(*role)) {
            return Err(AccessError::Role { key: key.name.clone(), needed });
        }
        if requirement.is_privileged() && request.keyring_age > PRIVILEGED_KEYRING_AGE_MAX {
            return Err(AccessError::StaleKeyring);
        }
        Ok(Principal::Key(Arc::clone(key)))
    }
}

impl SsoUser {
    /// Authorises a call that the console makes on behalf of this user.
    pub fn admit(
        self: &Arc<Self>,
        requirement: AccessRequirement,
        transport: CallerTransport,
        is_secured: bool,
    ) -> Result<Principal, AccessError> {
        let principal = Principal::Person(Arc::clone(self));
        if is_secured && transport == CallerTransport::Plain {
            Err(AccessError::Plaintext)
        } else if principal.is_authorised(requirement) {
            Ok(principal)
        } else {
            Err(AccessError::Groups(requirement.roles()))
        }
    }
}

impl Principal {
    /// Returns whether the caller's roles allow a call. Callers without a key or a login are not limited by roles.
    pub fn is_authorised(&self, requirement: AccessRequirement) -> bool {
        let granted = match self {
            Self::Anonymous | Self::Socket => return true,
            Self::Key(key) => &key.roles,
            Self::Person(person) => &person.roles,
        };
        requirement.roles().is_empty()
            || requirement.roles().iter().any(|needed| granted.iter().any(|role| role.includes(*needed)))
    }

    /// Describes the verified credential, which records and the audit log show next to the caller's self-reported name.
    pub fn credential(&self) -> Option<String> {
        match self {
            Self::Anonymous => None,
            Self::Socket => Some("socket".to_owned()),
            Self::Key(key) => Some(format!("key {}", key.name)),
            Self::Person(person) => Some(format!("user {}", person.id)),
        }
    }
}

impl AccessError {
    /// Returns the label of this error in metrics.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Plaintext => "plaintext",
            Self::NoKey => "no_key",
            Self::UnknownKey => "unknown_key",
            Self::ManyFailures => "many_failures",
            Self::Expired(..) => "expired_key",
            Self::Role { .. } | Self::Groups(_) | Self::BrowserKey(_) | Self::ConsumerKey(..) => "role",
            Self::Origin(_) | Self::SecretInPage(_) => "origin",
            Self::StaleKeyring => "out_of_touch",
            Self::AwaitingRestore => "awaiting_restore",
            Self::Replaced => "cluster_replaced",
            Self::Removed => "node_removed",
            Self::Rate { .. } => "rate",
            Self::Connections => "connections",
            Self::Streams => "streams",
            Self::Memory => "memory",
            Self::Slow => "slow",
        }
    }
}
