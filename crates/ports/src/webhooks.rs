//! Webhook requests to a *source*, which is a document that turns another system's payloads into events.

use std::collections::BTreeMap;

use baton_model::source::SourceCounts;
use bytes::Bytes;
use futures::future::BoxFuture;

/// Handles the requests to all webhook sources.
pub trait SourceWebhooks: Send + Sync {
    /// Returns how requests to a source must authenticate. Called before the request body is read.
    fn required_auth(&self, source: &str) -> Result<WebhookAuth, WebhookError>;

    /// Verifies a request's signature, unless it has presented an API key to a source that requires one, and ingests
    /// its events. Succeeds once each event is durable or set aside as unusable.
    fn receive(&self, request: WebhookRequest) -> BoxFuture<'_, Result<WebhookReceipt, WebhookError>>;
}

/// How the sender of a webhook authenticates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WebhookAuth {
    /// With an API key of the cluster.
    Key,
    /// With a signature of the request.
    Signature,
}

/// A webhook request. It does not implement `Debug`, because its contents are sensitive.
pub struct WebhookRequest {
    /// The id of the source.
    pub source: String,
    /// The authentication that was required on arrival. The source may have changed since.
    pub auth: WebhookAuth,
    /// The URL as the sender requested it.
    pub url: String,
    /// The headers by lower-case name, without credentials.
    pub headers: BTreeMap<String, String>,
    /// The decompressed body.
    pub body: Bytes,
    /// The original body, if it was compressed.
    pub compressed_body: Option<Bytes>,
}

/// The outcome of a webhook request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebhookReceipt {
    /// The counts of the request's events, by outcome.
    pub counts: SourceCounts,
    /// The reasons for the last few events that were set aside as unusable.
    pub set_aside: Vec<String>,
}

/// Why a webhook request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WebhookError {
    /// There is no webhook at this path.
    #[error("unknown webhook: run `baton source list` to see the path of each source")]
    NoSource,
    /// The request has no password. It is not counted as refused, because some senders wait to be asked for theirs.
    #[error(
        "the password is missing: send it by basic authentication, as a bearer token, or as `password` in the query"
    )]
    NoPassword,
    /// The request does not prove who sent it.
    #[error("{0}")]
    Unauthenticated(String),
    /// The request is authentic, but cannot be parsed.
    #[error("{0}")]
    Malformed(String),
    /// A retry may succeed. Some of the events may already be accepted.
    #[error("{0}; it is safe to send the request again")]
    Unavailable(String),
}
