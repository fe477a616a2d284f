//! The roles that grant permissions to API keys and console users.

use std::fmt;
use std::str::FromStr;

/// A set of permissions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Sends events and delivery reports. Cannot read customers.
    Ingest,
    /// Reads customers, messages and documents.
    Read,
    /// Reads documents and statistics, and proposes changes. Cannot read customers.
    Proposer,
    /// Publishes documents.
    Author,
    /// Acts on individual customers and messages.
    Approver,
    /// Manages nodes and shards.
    Operator,
    /// Erases customers.
    Privacy,
    /// Takes backups, and so reads everything.
    Backup,
    /// Has every permission.
    Admin,
}

/// A string is not the name of a role.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown role `{0}`: expected ingest, read, proposer, author, approver, operator, privacy, backup or admin")]
pub struct ParseRoleError(String);

impl Role {
    /// Every role.
    pub const ALL: [Self; 9] = [
        Self::Ingest,
        Self::Read,
        Self::Proposer,
        Self::Author,
        Self::Approver,
        Self::Operator,
        Self::Privacy,
        Self::Backup,
        Self::Admin,
    ];

    /// Returns the role's name in the API and the CLI.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ingest => "ingest",
            Self::Read => "read",
            Self::Proposer => "proposer",
            Self::Author => "author",
            Self::Approver => "approver",
            Self::Operator => "operator",
            Self::Privacy => "privacy",
            Self::Backup => "backup",
            Self::Admin => "admin",
        }
    }

    /// Returns whether this role has all permissions of `other`. Most roles include `Read`, because changing data
    /// requires seeing it.
    pub fn includes(self, other: Self) -> bool {
        self == other || self == Self::Admin || (other == Self::Read && !matches!(self, Self::Ingest | Self::Proposer))
    }

    /// Joins the names of `roles` for an error message.
    pub fn join(roles: &[Self], separator: &str) -> String {
        roles.iter().map(|role| role.as_str()).collect::<Vec<_>>().join(separator)
    }
}

impl FromStr for Role {
    type Err = ParseRoleError;

    fn from_str(text: &str) -> Result<Self, ParseRoleError> {
        let named = Self::ALL.into_iter().find(|role| role.as_str().eq_ignore_ascii_case(text.trim()));
        named.ok_or_else(|| ParseRoleError(text.to_owned()))
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
