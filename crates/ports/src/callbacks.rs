//! What providers call back about: messages that they were given, and replies.

use baton_model::ids::SendId;
use baton_model::text_id::CustomerId;
use bytes::Bytes;
use futures::future::BoxFuture;

use crate::webhooks::WebhookError;

/// Names sends to providers, so that their reports find them.
pub trait References: Send + Sync {
    /// What only this cluster can make and read; the same for the same send. `None` while the cluster has no key for it.
    fn reference(&self, customer: &CustomerId, send: SendId) -> Option<String>;

    /// Where a provider reports about the send of that reference; `None` if the world reaches no node.
    fn callback(&self, provider: &str, reference: &str) -> Option<String>;
}

/// The webhooks of providers.
pub trait Callbacks: Send + Sync {
    /// Whether there is such a webhook. Asked before a body is read.
    fn serves(&self, provider: &str) -> bool;

    /// Verifies a request and takes what it tells. It ends well once all of that is durable.
    fn take(&self, callback: Callback) -> BoxFuture<'_, Result<Receipt, WebhookError>>;
}

/// One request. It has no `Debug`, for the sake of what it says.
pub struct Callback {
    /// Of which provider.
    pub provider: String,
    /// What its path ends with.
    pub reference: Option<String>,
    /// As the provider has it.
    pub url: String,
    /// By their names in lower case, without credentials.
    pub headers: std::collections::BTreeMap<String, String>,
    /// The password of basic authentication, or a bearer token.
    pub password: Option<String>,
    /// Unpacked; of several parts, those that are no files as a form.
    pub body: Bytes,
}

/// What a provider is answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receipt {
    /// The media type.
    pub content_type: String,
    /// The body.
    pub body: String,
}
