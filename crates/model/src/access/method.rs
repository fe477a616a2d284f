//! What a gRPC method or HTTP route requires of its caller. The table of all methods is in `baton-wire`, so that adding a
//! method does not rebuild the pure crates.

use super::Role;

/// What a caller has to show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// Nothing, not even TLS: probes, and links, webhooks and inboxes, which have a proof of their own.
    Nothing,
    /// A key, whatever its roles; but no browser key.
    AnyKey,
    /// A key that includes one of these roles.
    OneOf(&'static [Role]),
    /// An admin's key even while the cluster is open: or a stranger would make one that outlasts its closing.
    AdminAlways,
    /// A key that includes `ingest`, or a browser key, even while the cluster is open: the whole world reaches the port.
    WriteKey,
    /// The same, but no browser key.
    SecretWriteKey,
}

/// A row of the role table.
#[derive(Debug, PartialEq, Eq)]
pub struct Method {
    /// Of a gRPC method, or an HTTP route.
    pub path: &'static str,
    /// What it needs.
    pub need: Need,
    /// It may stay open for long.
    pub is_stream: bool,
}

impl Need {
    /// The roles of which one is needed; none if any key will do.
    pub fn roles(self) -> &'static [Role] {
        match self {
            Self::Nothing | Self::AnyKey => &[],
            Self::OneOf(roles) => roles,
            Self::AdminAlways => &[Role::Admin],
            Self::WriteKey | Self::SecretWriteKey => &[Role::Ingest],
        }
    }

    /// Whether it takes more than sending events and reading.
    pub fn is_privileged(self) -> bool {
        self.roles().iter().any(|role| !matches!(role, Role::Ingest | Role::Read | Role::Proposer))
    }
}
