//! Delivers messages to a webhook, with one signed HTTP POST per attempt (Standard Webhooks 1.0).
//!
//! `webhook-id` is the send id, which is the receiver's idempotency key. Like the body, it is the same for every
//! attempt. `baton-epoch` and `baton-attempt` identify the attempt. Redirects and proxy environment variables are
//! ignored, and at most [`RESPONSE_BYTES_MAX`] of a response are read.

use std::time::Duration;

use baton_ports::channel::{DeliveryAttempt, Provider, ProviderOutcome, RenderedMessage};
use baton_telemetry::trace::Trace;
use futures::future::BoxFuture;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use reqwest::{Client, ClientBuilder, Response, Url, redirect};
use standardwebhooks::{HEADER_WEBHOOK_ID, HEADER_WEBHOOK_SIGNATURE, HEADER_WEBHOOK_TIMESTAMP, Webhook};

use crate::{Secret, payload};

pub(crate) mod response;

/// The header with the epoch (a leader's activation of the shard) that permitted the attempt.
pub const HEADER_EPOCH: &str = "baton-epoch";
/// The header that counts the attempts of one epoch, from 1.
pub const HEADER_ATTEMPT: &str = "baton-attempt";

/// The limit for reading a response, enough for an id or a reason. The rest is dropped with the connection.
pub const RESPONSE_BYTES_MAX: usize = 16 * 1024;

/// How long an idle connection is kept. Shorter than what servers commonly allow (Node.js: 5 s), because a request on a
/// connection that the server is closing ends *unknown*.
const IDLE_MAX: Duration = Duration::from_secs(4);

/// The settings of a [`WebhookProvider`].
#[derive(Debug, Clone)]
pub struct WebhookConfig {
    /// The provider's name in configuration, logs and metrics.
    pub name: String,
    /// The receiver, `https://…` or, on a trusted network, `http://…`.
    pub url: String,
    /// The signing secret, `whsec_` and base64.
    pub secret: Secret,
    /// The timeout for establishing a connection. Exceeding it leads to a retry, because nothing was sent.
    pub connect_timeout: Duration,
    /// The timeout of the whole attempt. Exceeding it makes the outcome unknown, because the receiver may have acted.
    pub timeout: Duration,
}

/// Posts to one URL.
pub struct WebhookProvider {
    name: String,
    url: Url,
    signer: Webhook,
    client: Client,
}

/// Why a [`WebhookConfig`] cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum WebhookConfigError {
    /// The URL is invalid, or its scheme is not HTTP or HTTPS.
    #[error("url `{url}` is not an http:// or https:// URL")]
    Url {
        /// The URL as configured.
        url: String,
    },
    /// The secret cannot be decoded. The error does not quote it.
    #[error("secret is not `whsec_` followed by base64")]
    Secret,
    /// The HTTP client cannot be built.
    #[error("cannot create the HTTP client")]
    Client(#[source] reqwest::Error),
}

impl WebhookProvider {
    /// Checks the configuration and prepares a client. Opens no connection yet.
    pub fn new(config: WebhookConfig) -> Result<Self, WebhookConfigError> {
        let url = Url::parse(&config.url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let Some(url) = url else { return Err(WebhookConfigError::Url { url: config.url }) };
        let signer = Webhook::new(config.secret.expose()).map_err(|_| WebhookConfigError::Secret)?;
        let client = client(config.connect_timeout, config.timeout).build().map_err(WebhookConfigError::Client)?;
        Ok(Self { name: config.name, url, signer, client })
    }

    fn headers(&self, delivery: &DeliveryAttempt, body: &[u8]) -> HeaderMap {
        let id = delivery.send_id.to_string();
        let timestamp = delivery.attempted_at.as_second();
        let signature = self.signer.sign(&id, timestamp, body).expect("a body of JSON is UTF-8");
        let text = |text: String| HeaderValue::try_from(text).expect("digits and base64 are header characters");
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        headers.insert(HEADER_WEBHOOK_ID, text(id));
        headers.insert(HEADER_WEBHOOK_TIMESTAMP, timestamp.into());
        headers.insert(HEADER_WEBHOOK_SIGNATURE, text(signature));
        headers.insert(HEADER_EPOCH, delivery.epoch.0.into());
        headers.insert(HEADER_ATTEMPT, delivery.attempt.into());
        headers
    }
}

impl Provider for WebhookProvider {
    fn name(&self) -> &str {
        &self.name
    }

    fn changes_lists(&self) -> bool {
        true
    }

    fn deliver(&self, delivery: DeliveryAttempt) -> BoxFuture<'_, ProviderOutcome> {
        Box::pin(async move {
            let (kind, data) = match &delivery.message {
                change @ RenderedMessage::List(_) => ("list.change", payload::message(change)),
                message @ RenderedMessage::Feed(notice) => (notice.kind, payload::message(message)),
                _ => ("message.send", payload::send(&delivery)),
            };
            // `json!` would copy the data.
            let body = serde_json::Value::from_iter([("type", kind.into()), ("data", data)]);
            let body = serde_json::to_vec(&body).expect("a JSON value can be serialised");
            let mut headers = self.headers(&delivery, &body);
            headers.extend(Trace::current().headers());
            match self.client.post(self.url.clone()).headers(headers).body(body).send().await {
                Ok(response) => {
                    let status = response.status().as_u16();
                    let headers = response.headers().clone();
                    let body = read_bounded(response, RESPONSE_BYTES_MAX).await;
                    response::outcome(status, &headers, &body, delivery.attempted_at)
                }
                Err(error) => transport_failure(&error),
            }
        })
    }
}

/// Configures a client that connects only to the URL's host, without redirects or proxies.
pub(crate) fn client(connect_timeout: Duration, timeout: Duration) -> ClientBuilder {
    // This fails only if a crypto provider is already installed, and the build contains just this one.
    #[expect(deprecated, reason = "TLS uses ring like all other cryptography, so it has no post-quantum key exchange")]
    let _ = rustls::crypto::ring::default_provider().install_default();
    Client::builder()
        .redirect(redirect::Policy::none())
        // Without multiplexing, no request waits for another, and a broken connection affects only one message.
        .http1_only()
        .no_proxy()
        .connect_timeout(connect_timeout)
        .timeout(timeout)
        .pool_idle_timeout(IDLE_MAX)
        .user_agent(concat!("baton/", env!("CARGO_PKG_VERSION")))
}

/// Reads up to `bytes_max` of the body. A read error only ends the body, so the response's status still applies.
pub(crate) async fn read_bounded(mut response: Response, bytes_max: usize) -> Vec<u8> {
    let mut body = Vec::new();
    while let Ok(Some(chunk)) = response.chunk().await {
        let room = bytes_max - body.len();
        body.extend_from_slice(&chunk[..chunk.len().min(room)]);
        if body.len() == bytes_max {
            break;
        }
    }
    body
}

/// Returns the outcome of a request without a response. The message is certainly undelivered only if no connection was
/// established.
pub(crate) fn transport_failure(error: &reqwest::Error) -> ProviderOutcome {
    let causes = std::iter::successors(std::error::Error::source(error), |cause| cause.source());
    let cause = causes.last().map_or_else(|| error.to_string(), ToString::to_string);
    if error.is_connect() || error.is_builder() {
        return ProviderOutcome::RetryLater { reason: format!("no connection: {cause}"), after: None };
    }
    ProviderOutcome::Unknown { reason: format!("no response: {cause}") }
}

#[cfg(test)]
mod tests;
