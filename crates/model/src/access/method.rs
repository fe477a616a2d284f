//! The credentials that a gRPC method or HTTP route requires. The table of all methods is in `baton-wire`, so that
//! adding a method does not rebuild the crates that depend on this one.
//!
//! An *open* cluster, which has not been secured yet, also accepts most calls without a key. A *browser key* is a
//! public key that can only send events.

use super::Role;

/// The credentials that a caller must present.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessRequirement {
    /// No key and no TLS. For probes, and for links, webhooks and inboxes, which have their own authentication.
    Nothing,
    /// Any API key except a browser key.
    AnyKey,
    /// A key that includes one of these roles.
    OneOf(&'static [Role]),
    /// An admin key, even in an open cluster. Otherwise an intruder could create a key that still works after the
    /// cluster is secured.
    AdminAlways,
    /// A key that includes `ingest`, or a browser key. It is required even in an open cluster, because the listener is
    /// public.
    WriteKey,
    /// Like `WriteKey`, but browser keys are rejected.
    SecretWriteKey,
}

/// The access rule of one gRPC method or HTTP route.
#[derive(Debug, PartialEq, Eq)]
pub struct MethodAccess {
    /// The path of the method or route.
    pub path: &'static str,
    /// The credentials that a call requires.
    pub requirement: AccessRequirement,
    /// Whether a call may stay open for a long time.
    pub is_stream: bool,
}

impl AccessRequirement {
    /// Returns the roles of which the caller needs one. Empty if no role is required.
    pub fn roles(self) -> &'static [Role] {
        match self {
            Self::Nothing | Self::AnyKey => &[],
            Self::OneOf(roles) => roles,
            Self::AdminAlways => &[Role::Admin],
            Self::WriteKey | Self::SecretWriteKey => &[Role::Ingest],
        }
    }

    /// Returns whether a role other than `ingest`, `read` and `proposer` is among the required ones.
    pub fn is_privileged(self) -> bool {
        self.roles().iter().any(|role| !matches!(role, Role::Ingest | Role::Read | Role::Proposer))
    }
}
