//! The webhooks through which providers report deliveries and customers' replies.

use baton_model::ids::SendId;
use baton_model::text_id::CustomerId;
use bytes::Bytes;
use futures::future::BoxFuture;

use crate::webhooks::WebhookError;

/// Creates *references*: opaque tokens that a provider returns with its reports, to identify the message.
pub trait CallbackReferences: Send + Sync {
    /// Returns the stable reference of a message, which only this cluster can create and decode. `None` until the
    /// cluster has a key for references.
    fn reference(&self, customer: &CustomerId, send: SendId) -> Option<String>;

    /// Returns a reference that fits into the local part of an email address. It identifies only the send.
    fn short_reference(&self, send: SendId) -> Option<String>;

    /// Returns the URL for a provider's reports about the referenced message, or `None` if the cluster has no public
    /// URL.
    fn callback_url(&self, provider: &str, reference: &str) -> Option<String>;
}

/// Handles the webhook requests of providers.
pub trait CallbackReceiver: Send + Sync {
    /// Returns whether the provider has a webhook. Called before the request body is read.
    fn serves(&self, provider: &str) -> bool;

    /// Verifies and processes a request. Succeeds once everything that it reports is durable.
    fn receive(&self, callback: CallbackRequest) -> BoxFuture<'_, Result<CallbackResponse, WebhookError>>;
}

/// A provider's webhook request. It does not implement `Debug`, because its contents are sensitive.
pub struct CallbackRequest {
    /// The name of the provider.
    pub provider: String,
    /// The message's reference, if the path ends with one.
    pub reference: Option<String>,
    /// The URL as the provider requested it.
    pub url: String,
    /// The headers by lower-case name, without credentials.
    pub headers: std::collections::BTreeMap<String, String>,
    /// The password of basic authentication, or a bearer token.
    pub password: Option<String>,
    /// The decompressed body. A multipart body is converted to a form, with only the names of its files.
    pub body: Bytes,
}

/// The response to a provider's webhook request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallbackResponse {
    /// The media type.
    pub content_type: String,
    /// The body.
    pub body: String,
}
