//! Requests that other systems post to a source.

use std::collections::BTreeMap;

use baton_model::source::SourceCounts;
use bytes::Bytes;
use futures::future::BoxFuture;

/// The sources that are webhooks.
pub trait Webhooks: Send + Sync {
    /// What a request to that source has to show. Asked before its body is read.
    fn proof(&self, source: &str) -> Result<Proof, WebhookError>;

    /// Checks the signature of a request, unless it has shown a key to a source that asks for one, and takes its events. It ends well once
    /// each is durable or set aside.
    fn take(&self, request: WebhookRequest) -> BoxFuture<'_, Result<WebhookReceipt, WebhookError>>;
}

/// How a sender shows who it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proof {
    /// By a key of the cluster.
    Key,
    /// By signing.
    Signature,
}

/// One request. It has no `Debug`, for the sake of what it says.
pub struct WebhookRequest {
    /// To which source.
    pub source: String,
    /// What it was asked for: the source may have changed since.
    pub proof: Proof,
    /// As the sender has it.
    pub url: String,
    /// By their names in lower case, without credentials.
    pub headers: BTreeMap<String, String>,
    /// Unpacked.
    pub body: Bytes,
    /// As it came, if that was packed.
    pub packed: Option<Bytes>,
}

/// What became of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebhookReceipt {
    /// In numbers.
    pub counts: SourceCounts,
    /// Why the last few were set aside.
    pub set_aside: Vec<String>,
}

/// Why a request is not taken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WebhookError {
    /// Nothing is served there.
    #[error("unknown webhook: run `baton source list` to see the path of each source")]
    NoSource,
    /// It does not prove who sent it.
    #[error("{0}")]
    Unsigned(String),
    /// It is the sender's, and cannot be read.
    #[error("{0}")]
    Unreadable(String),
    /// It may be taken later. Some of its events may be taken already.
    #[error("{0}; it is safe to send the request again")]
    NotYet(String),
}
