//! Customers' in-app inboxes, which browsers and apps read in the JSON form of `baton.v1.InboxService`.

use futures::future::BoxFuture;

/// Serves requests that carry the key to one customer's inbox.
pub trait InboxCalls: Send + Sync {
    /// Applies `change`, and returns the resulting inbox as JSON.
    fn inbox(&self, key: String, change: InboxChange) -> BoxFuture<'_, Result<String, InboxError>>;
}

/// The ids of messages that the customer has interacted with. Ids that are not in the inbox are ignored.
#[derive(Debug, Clone, PartialEq, Eq, Default, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct InboxChange {
    /// The messages that were displayed.
    pub seen: Vec<String>,
    /// The messages that were clicked.
    pub clicked: Vec<String>,
    /// The messages to hide from now on.
    pub dismissed: Vec<String>,
}

/// Why an inbox request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InboxError {
    /// The key was not issued by this cluster, or is no longer valid.
    #[error("{0}")]
    Key(String),
    /// The change is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The inbox is temporarily unavailable.
    #[error("the inbox is temporarily unavailable; it is safe to retry")]
    Unavailable,
}
