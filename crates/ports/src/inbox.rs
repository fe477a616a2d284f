//! Inboxes as browsers and apps ask for them: in the JSON of `baton.v1.InboxService`.

use futures::future::BoxFuture;

/// Answers the holder of a key to an inbox.
pub trait InboxCalls: Send + Sync {
    /// Takes the change, and gives the inbox as it is then.
    fn inbox(&self, key: String, change: InboxChange) -> BoxFuture<'_, Result<String, InboxError>>;
}

/// The ids of messages that the customer did something with. Those that are not in the inbox are passed over.
#[derive(Debug, Clone, PartialEq, Eq, Default, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct InboxChange {
    /// They were shown.
    pub seen: Vec<String>,
    /// They were followed.
    pub clicked: Vec<String>,
    /// They are not to be shown any more.
    pub dismissed: Vec<String>,
}

/// Why there is no answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InboxError {
    /// The key is none of this cluster, or no longer.
    #[error("{0}")]
    Key(String),
    /// The change is wrong.
    #[error("{0}")]
    Invalid(String),
    /// Nobody can say now.
    #[error("the inbox is temporarily unavailable; it is safe to retry")]
    Unavailable,
}
