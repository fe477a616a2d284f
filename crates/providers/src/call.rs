//! The provider for a journey's calls to external services: one HTTP request per attempt, only to configured hosts.
//!
//! The `idempotency-key` header is the send id, which is the same for every attempt. Responses go to the journey
//! uninterpreted. Only those that indicate a temporary failure, or reject the configured credentials, are retried.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use baton_model::value::Value;
use baton_ports::channel::{DeliveryAttempt, Provider, ProviderOutcome, RenderedMessage, ServiceRequest};
use baton_ports::items::ItemsError;
use baton_telemetry::trace::Trace;
use bytes::Bytes;
use futures::future::BoxFuture;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Client, Method, Response, Url};

use crate::webhook::response::retry_later;
use crate::webhook::{RESPONSE_BYTES_MAX, client, transport_failure};
use crate::{Secret, payload};
use destination::{FilteringResolver, ForbiddenAddressError};

pub(crate) mod destination;
mod download;

/// The header with which a service recognises a repeated call.
pub const HEADER_KEY: &str = "idempotency-key";

/// The settings of a [`CallProvider`].
#[derive(Debug, Clone)]
pub struct CallConfig {
    /// The provider's name in configuration, logs and metrics.
    pub name: String,
    /// The allowed hosts, such as `api.example.com`. A host without TLS is written with its scheme:
    /// `http://localhost:8080`.
    pub hosts: Vec<String>,
    /// The value of the `authorization` header, if the services require one.
    pub authorization: Option<Secret>,
    /// The timeout for establishing a connection.
    pub connect_timeout: Duration,
    /// How long the whole attempt may take.
    pub timeout: Duration,
}

/// Calls external services on behalf of journeys.
pub struct CallProvider {
    name: String,
    hosts: Vec<String>,
    authorization: Option<HeaderValue>,
    client: Client,
    refused: AtomicU64,
}

/// Why a [`CallConfig`] cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CallConfigError {
    /// The authorization is not a valid header value. The error omits it, because it is a secret.
    #[error("authorization contains characters that are not allowed in an HTTP header")]
    Authorization,
    /// The HTTP client cannot be built.
    #[error("cannot create the HTTP client")]
    Client(#[source] reqwest::Error),
}

impl CallProvider {
    /// Checks the configuration and prepares a client. Opens no connection yet.
    pub fn new(config: CallConfig) -> Result<Self, CallConfigError> {
        Self::with_resolver(config, FilteringResolver::system())
    }

    fn with_resolver(config: CallConfig, resolver: FilteringResolver) -> Result<Self, CallConfigError> {
        let header = |secret: Secret| {
            let mut header =
                HeaderValue::from_bytes(secret.expose().as_bytes()).map_err(|_| CallConfigError::Authorization)?;
            header.set_sensitive(true);
            Ok(header)
        };
        let authorization = config.authorization.map(header).transpose()?;
        let client = client(config.connect_timeout, config.timeout).dns_resolver(resolver);
        let client = client.build().map_err(CallConfigError::Client)?;
        Ok(Self { name: config.name, hosts: config.hosts, authorization, client, refused: AtomicU64::new(0) })
    }

    /// Parses `url` and checks that it may be called.
    fn allowed_url(&self, url: &str) -> Result<Url, String> {
        let url = Url::parse(url).map_err(|error| format!("`{url}` is not a valid URL: {error}"))?;
        let host = destination::host(&url);
        if !self.hosts.contains(&host) {
            self.refused.fetch_add(1, Ordering::Relaxed);
            return Err(format!("`{host}` is not an allowed host for provider `{}`: add it to `hosts`", self.name));
        }
        destination::check_literal(&url).map_err(|forbidden| self.refuse(forbidden))?;
        Ok(url)
    }

    /// Builds the HTTP request, or returns why it must not be sent.
    fn prepare(&self, delivery: &DeliveryAttempt, request: &ServiceRequest) -> Result<reqwest::RequestBuilder, String> {
        let url = self.allowed_url(&request.url)?;
        let method = Method::from_bytes(request.method.as_bytes()).map_err(|error| error.to_string())?;
        let mut headers = HeaderMap::new();
        headers.extend(self.authorization.clone().map(|value| (AUTHORIZATION, value)));
        for (name, value) in &request.headers {
            let name = HeaderName::try_from(name).map_err(|_| format!("`{name}` is not a valid header name"))?;
            let value = HeaderValue::from_bytes(value.as_bytes())
                .map_err(|_| format!("`{name}` contains characters that are not allowed in an HTTP header"))?;
            headers.insert(name, value);
        }
        let key = HeaderValue::try_from(delivery.send_id.to_string()).map_err(|error| error.to_string())?;
        headers.insert(HEADER_KEY, key);
        let prepared = self.client.request(method, url).headers(headers);
        if request.body.is_empty() {
            return Ok(prepared);
        }
        let body = payload::fields(&request.body).to_string();
        Ok(prepared.header(CONTENT_TYPE, "application/json").body(body))
    }

    /// Counts a call to a forbidden address, and returns the reason for the refusal.
    fn refuse(&self, forbidden: ForbiddenAddressError) -> String {
        self.refused.fetch_add(1, Ordering::Relaxed);
        format!("the call was refused: {forbidden}")
    }
}

impl Provider for CallProvider {
    fn name(&self) -> &str {
        &self.name
    }

    fn refused_calls(&self) -> Option<u64> {
        Some(self.refused.load(Ordering::Relaxed))
    }

    fn download<'a>(&'a self, url: &'a str) -> Option<BoxFuture<'a, Result<Bytes, ItemsError>>> {
        Some(Box::pin(self.download_file(url)))
    }

    fn deliver(&self, delivery: DeliveryAttempt) -> BoxFuture<'_, ProviderOutcome> {
        Box::pin(async move {
            let RenderedMessage::Request(request) = &delivery.message else {
                let reason = format!("`{}` is a `call` provider and cannot send messages", self.name);
                return ProviderOutcome::FailedPermanently { reason };
            };
            let prepared = match self.prepare(&delivery, request) {
                Ok(prepared) => prepared,
                Err(reason) => return ProviderOutcome::FailedPermanently { reason },
            };
            match prepared.headers(Trace::current().headers()).send().await {
                Ok(response) => {
                    let status = response.status().as_u16();
                    let headers = response.headers().clone();
                    let body = match read_whole(response, RESPONSE_BYTES_MAX).await {
                        Ok(body) => body,
                        Err(error) => return transport_failure(&error),
                    };
                    if is_retryable(status, request) {
                        return retry_later(status, &headers, &body.unwrap_or_default(), delivery.attempted_at);
                    }
                    ProviderOutcome::Responded { status, body: body.map(|body| parse_body(&body)) }
                }
                Err(error) => match ForbiddenAddressError::find_in(&error) {
                    Some(forbidden) => ProviderOutcome::FailedPermanently { reason: self.refuse(forbidden) },
                    None => transport_failure(&error),
                },
            }
        })
    }
}

/// Whether a later attempt may get another status. Other refusals are results for the journey: the service may withhold
/// data about this customer. A 401 is retried because an operator can fix the configured credentials, unless the
/// journey supplied its own.
fn is_retryable(status: u16, request: &ServiceRequest) -> bool {
    let own_login = || request.headers.keys().any(|name| name.eq_ignore_ascii_case(AUTHORIZATION.as_str()));
    matches!(status, 407 | 408 | 425 | 429 | 500..=599) || status == 401 && !own_login()
}

/// Reads the whole response body. Returns `None` if it exceeds `bytes_max`.
async fn read_whole(mut response: Response, bytes_max: usize) -> reqwest::Result<Option<Vec<u8>>> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        if body.len() > bytes_max {
            return Ok(None);
        }
    }
    Ok(Some(body))
}

/// Parses a response body as JSON. Returns it as a string if it is not JSON, or is nested more deeply than events may
/// be.
pub(crate) fn parse_body(body: &[u8]) -> Value {
    let read: Option<Value> = serde_json::from_slice(body).ok();
    let read = read.filter(|value| !value.is_deeper_than(Value::NESTING_MAX));
    read.unwrap_or_else(|| Value::String(String::from_utf8_lossy(body).into_owned()))
}

#[cfg(test)]
mod tests;
