//! Whether a call is served.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;

use super::{Key, KeyHash, Keyring, Need, Role};
use crate::text_id::KeyName;

/// A node whose keys may be older than this could miss a revocation, and takes only events and reads.
const TRUSTED_FOR: Duration = Duration::from_secs(10);

/// One whose keys may be older than this could miss a new key, and sends those whom it does not know to other nodes.
const COMPLETE_FOR: Duration = Duration::from_secs(1);

/// How a caller has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    /// TCP, for everybody on the way to read.
    Plain,
    /// TLS.
    Tls,
    /// The Unix socket in the data folder. Whoever can open it has the data anyway.
    Socket,
}

/// A call, and what the node knows when it comes.
#[derive(Debug, Clone)]
pub struct Attempt {
    /// What it needs.
    pub need: Need,
    /// How it has come.
    pub transport: Transport,
    /// Of the secret that it shows.
    pub key: Option<KeyHash>,
    /// The wall clock.
    pub now: Timestamp,
    /// The node knows that the cluster is closed, even if its keyring is not that far yet.
    pub is_closed: bool,
    /// For how long changes of the keyring may not have reached the node.
    pub keyring_age: Duration,
}

/// Who is served.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Principal {
    /// Anybody: the cluster is open, or the call needs nothing.
    Anonymous,
    /// Whoever runs the node.
    Socket,
    /// The bearer of a key.
    Key(Arc<Key>),
    /// A user of the console who has logged in with single sign-on.
    Person(Arc<Person>),
}

/// A user whom an identity provider has authenticated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Person {
    /// Identifies them in records. It contains no parentheses.
    pub id: String,
    /// The roles of their groups.
    pub roles: Vec<Role>,
}

/// Why a call is not served. Nothing of it was tried.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Without TLS.
    #[error("this cluster is secured and requires TLS: connect to `https://HOST:PORT` with an API key")]
    Plaintext,
    /// Without a key.
    #[error(
        "this call requires an API key: send it as `authorization: Bearer baton_…`. On a node's own machine, the admin \
         socket works without one: --endpoint unix:DATA_DIR/admin.sock"
    )]
    NoKey,
    /// With a secret of no key.
    #[error("unknown API key: it was revoked, rotated or mistyped, or belongs to another cluster")]
    UnknownKey,
    /// The same, from where many come.
    #[error("unknown API key: this address has sent many unknown API keys, so responses to them are delayed")]
    ManyFailures,
    /// With a secret that has ended.
    #[error("this secret of API key `{0}` expired at {1}: use the new secret from `baton key rotate`")]
    Expired(KeyName, Timestamp),
    /// With a key for something else.
    #[error("API key `{key}` cannot make this call, which requires the role {}", Role::join(.needed, " or "))]
    Role {
        /// Which.
        key: KeyName,
        /// One of these.
        needed: &'static [Role],
    },
    /// By a person whose groups do not allow it.
    #[error("this requires the role {}, which none of your groups has", Role::join(.0, " or "))]
    Groups(&'static [Role]),
    /// With a browser key, for something else than events.
    #[error("`{0}` is a browser key, which is public: it can only send events to the Segment API")]
    BrowserKey(KeyName),
    /// From a page that the key is not for.
    #[error("API key `{0}` is not allowed for this origin: `baton key list` shows its allowed origins")]
    Origin(KeyName),
    /// From a page, with a key that should be in none.
    #[error(
        "API key `{0}` is secret, but was sent from a web page: revoke it, and create a browser key with \
         `baton key create --browser`"
    )]
    SecretInPage(KeyName),
    /// At a node that may not know the keys of now.
    #[error(
        "this node has lost contact with the cluster and cannot verify the API key: try another node, or use this \
         node's admin socket"
    )]
    OutOfTouch,
    /// Too fast.
    #[error(
        "API key `{key}` exceeded its request rate limit of {rate} per second per node: send fewer, larger requests"
    )]
    Rate {
        /// Which.
        key: KeyName,
        /// Its rate.
        rate: u32,
        /// When the next one is taken.
        after: Duration,
    },
    /// On a connection beyond the bound.
    #[error(
        "this node has reached its connection limit (limits.connections_max): reuse connections, or try another node"
    )]
    Connections,
    /// A stream beyond the bound.
    #[error("this node has reached its stream limit (limits.streams_max): reuse streams, or try another node")]
    Streams,
    /// Too slowly.
    #[error("the request did not arrive within limits.request_seconds")]
    Slow,
}

impl Keyring {
    /// Decides about a call.
    pub fn admit(&self, attempt: &Attempt) -> Result<Principal, Refusal> {
        let need = attempt.need;
        let is_closed = self.is_closed || attempt.is_closed;
        let hash = match (attempt.transport, &attempt.key) {
            (Transport::Socket, _) => return Ok(Principal::Socket),
            _ if need == Need::Nothing => return Ok(Principal::Anonymous),
            (Transport::Plain, _) if is_closed => return Err(Refusal::Plaintext),
            (_, None) if is_closed || matches!(need, Need::AdminAlways | Need::WriteKey | Need::SecretWriteKey) => {
                return Err(Refusal::NoKey);
            }
            (_, None) => return Ok(Principal::Anonymous),
            (_, Some(hash)) => hash,
        };
        let unknown = if attempt.keyring_age > COMPLETE_FOR { Refusal::OutOfTouch } else { Refusal::UnknownKey };
        let (key, end) = self.find(hash).ok_or(unknown)?;
        if let Some(end) = end.filter(|end| *end <= attempt.now) {
            return Err(Refusal::Expired(key.name.clone(), end));
        }
        let needed = need.roles();
        if key.browser.is_some() {
            if need != Need::WriteKey {
                return Err(Refusal::BrowserKey(key.name.clone()));
            }
        } else if !needed.is_empty() && !needed.iter().any(|role| key.has(*role)) {
            return Err(Refusal::Role { key: key.name.clone(), needed });
        }
        if need.is_privileged() && attempt.keyring_age > TRUSTED_FOR {
            return Err(Refusal::OutOfTouch);
        }
        Ok(Principal::Key(Arc::clone(key)))
    }
}

impl Person {
    /// Decides about a call that the console makes for them.
    pub fn admit(self: &Arc<Self>, need: Need, transport: Transport, is_closed: bool) -> Result<Principal, Refusal> {
        let principal = Principal::Person(Arc::clone(self));
        if is_closed && transport == Transport::Plain {
            Err(Refusal::Plaintext)
        } else if principal.may(need) {
            Ok(principal)
        } else {
            Err(Refusal::Groups(need.roles()))
        }
    }
}

impl Principal {
    /// Whether their roles allow a call. Callers without a key or a login are not limited by roles.
    pub fn may(&self, need: Need) -> bool {
        let own = match self {
            Self::Anonymous | Self::Socket => return true,
            Self::Key(key) => &key.roles,
            Self::Person(person) => &person.roles,
        };
        need.roles().is_empty() || need.roles().iter().any(|needed| own.iter().any(|role| role.includes(*needed)))
    }

    /// What records and the audit log say beside the name that the caller gives.
    pub fn credential(&self) -> Option<String> {
        match self {
            Self::Anonymous => None,
            Self::Socket => Some("socket".to_owned()),
            Self::Key(key) => Some(format!("key {}", key.name)),
            Self::Person(person) => Some(format!("user {}", person.id)),
        }
    }
}

impl Refusal {
    /// One word, for metrics.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Plaintext => "plaintext",
            Self::NoKey => "no_key",
            Self::UnknownKey => "unknown_key",
            Self::ManyFailures => "many_failures",
            Self::Expired(..) => "expired_key",
            Self::Role { .. } | Self::Groups(_) | Self::BrowserKey(_) => "role",
            Self::Origin(_) | Self::SecretInPage(_) => "origin",
            Self::OutOfTouch => "out_of_touch",
            Self::Rate { .. } => "rate",
            Self::Connections => "connections",
            Self::Streams => "streams",
            Self::Slow => "slow",
        }
    }
}
