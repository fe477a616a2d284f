//! A provider whose HTTP API is described by a *recipe*, a YAML document of request templates and response rules.
//!
//! ```text
//! message ──variables──▶ recipe ──▶ request ──auth──▶ provider ──▶ response ──recipe──▶ outcome
//! ```

mod auth;
mod extras;
mod response;
mod variables;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use baton_model::taxonomy::ChannelKind;
use baton_model::value::Fields;
use baton_ports::callbacks::CallbackReferences;
use baton_ports::channel::{DeliveryAttempt, Provider, ProviderOutcome, RenderedMessage};
use baton_provider_recipe::{AccountError, HttpRequest, ProviderAccount, RecipeAuth};
use baton_telemetry::trace::Trace;
use futures::future::BoxFuture;
use jiff::Timestamp;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use reqwest::{Client, Method, Request, StatusCode, Url};

use crate::Secret;
use crate::call::destination::{self, FilteringResolver, ForbiddenAddressError};
use crate::courier::redaction::{HIDDEN, SecretRedactor};
use crate::webhook::{client, read_bounded, transport_failure};
use auth::Authenticator;
use baton_model::capabilities::includes_platform;

/// The limit for reading a response. Some providers echo the message in it.
const RESPONSE_BYTES_MAX: usize = 256 * 1024;

/// The interval of HTTP/2 keep-alive pings, which avoid writing a message to a dead connection.
const PING_INTERVAL: Duration = Duration::from_mins(10);

/// A provider account, and its overrides of the recipe.
pub struct HttpProviderConfig {
    /// The provider's name in configuration, logs and metrics.
    pub name: String,
    /// The recipe and credentials.
    pub account: Arc<ProviderAccount>,
    /// Overrides the scheme and host of the recipe's URL.
    pub endpoint: Option<String>,
    /// Overrides the recipe's allowed hosts.
    pub hosts: Option<Vec<String>>,
    /// Overrides the recipe's device platforms.
    pub platforms: Option<Vec<String>>,
    /// The timeout for establishing a connection.
    pub connect_timeout: Duration,
    /// How long one request may take.
    pub timeout: Duration,
}

/// Delivers messages through one provider account.
pub struct HttpProvider {
    name: String,
    account: Arc<ProviderAccount>,
    endpoint: Option<Url>,
    /// The allowed hosts, if the recipe takes the host from the message.
    hosts: Option<Vec<String>>,
    platforms: Vec<String>,
    authenticator: Authenticator,
    client: Client,
    references: Option<Arc<dyn CallbackReferences>>,
    refused: AtomicU64,
    unmatched: AtomicU64,
}

/// The request and response of one attempt, redacted for display.
#[derive(Debug, Clone, PartialEq)]
pub struct HttpExchange {
    /// The request in HTTP syntax, or `None` if it could not be built.
    pub request: Option<String>,
    /// The response in HTTP syntax, or `None` if none arrived.
    pub response: Option<String>,
    /// The outcome of the attempt.
    pub outcome: ProviderOutcome,
}

/// A request and its response. Only sensitive headers are redacted so far.
#[derive(Default)]
struct Transcript {
    request: Option<String>,
    response: Option<String>,
}

/// Why [`HttpProvider::fetch`] has no result yet.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The request could not be built, authenticated or sent.
    #[error("{}", .0.reason())]
    Request(ProviderOutcome),
    /// The provider responded with a temporary error.
    #[error("the provider answered {0}")]
    Status(StatusCode),
}

impl HttpProvider {
    /// Checks the account and prepares a client. Opens no connection yet.
    pub fn new(config: HttpProviderConfig) -> Result<Self, AccountError> {
        let HttpProviderConfig { name, account, endpoint, hosts, platforms, connect_timeout, timeout } = config;
        let recipe = &account.recipe;
        if recipe.channel == ChannelKind::Email {
            account.value("from").map(variables::check_sender).transpose()?;
        }
        if hosts.is_some() && recipe.hosts.is_empty() {
            return Err(AccountError::new(
                "hosts",
                "applies only to recipes that take the host from the message: use `endpoint` instead",
            ));
        }
        let hosts = (!recipe.hosts.is_empty()).then(|| hosts.unwrap_or_else(|| recipe.hosts.clone()));
        let mut builder = client(connect_timeout, timeout);
        if hosts.is_some() {
            builder = builder.dns_resolver(FilteringResolver::system());
        }
        if let Some(RecipeAuth::Apns { .. }) = recipe.auth {
            builder = builder.http2_prior_knowledge().pool_idle_timeout(None);
            builder = builder.http2_keep_alive_interval(PING_INTERVAL).http2_keep_alive_while_idle(true);
        }
        let client = builder.build().map_err(|error| {
            AccountError::new("type", format!("requires an HTTP client, which cannot be created: {error}"))
        })?;
        Ok(Self {
            endpoint: endpoint.as_deref().map(origin).transpose()?,
            platforms: platforms.unwrap_or_else(|| recipe.platforms.clone()),
            authenticator: Authenticator::new(&account, &client, timeout)?,
            references: None,
            refused: AtomicU64::new(0),
            unmatched: AtomicU64::new(0),
            name,
            account,
            hosts,
            client,
        })
    }

    /// Makes requests carry references, with which delivery reports identify their send.
    #[must_use]
    pub fn with_references(self, references: Option<Arc<dyn CallbackReferences>>) -> Self {
        Self { references, ..self }
    }

    /// Returns the supported device platforms. Empty means all.
    pub fn platforms(&self) -> &[String] {
        &self.platforms
    }

    /// Returns the credentials that must be redacted from responses.
    pub fn secrets(&self) -> Vec<Secret> {
        let login = match &self.account.recipe.auth {
            Some(RecipeAuth::Basic(keys)) => {
                Some(keys.each_ref().map(|key| self.account.value(key).unwrap_or_default()).join(":"))
            }
            _ => None,
        };
        self.account.secrets().map(str::to_owned).chain(login).map(Secret::new).collect()
    }

    /// Makes one attempt, and returns its request and response without secrets.
    pub async fn exchange(&self, delivery: &DeliveryAttempt) -> HttpExchange {
        let mut transcript = Transcript::default();
        let secrets = SecretRedactor::new(&self.secrets());
        let outcome = self.attempt(delivery, Some(&mut transcript)).await.unwrap_or_else(|ended| ended);
        let erase = |text: Option<String>| text.map(|text| secrets.redact(&text));
        HttpExchange {
            request: erase(transcript.request),
            response: erase(transcript.response),
            outcome: secrets.redact_outcome(outcome),
        }
    }

    /// Gets a URL with the account's credentials. Returns `None` if the provider refuses that for good, and an error if
    /// a later request may succeed.
    pub async fn fetch(&self, url: String, now: Timestamp) -> Result<Option<Vec<u8>>, FetchError> {
        let request = self.request(HttpRequest { method: "GET", url, headers: Vec::new(), body: String::new() });
        let mut request = request.map_err(permanent_failure).map_err(FetchError::Request)?;
        let authenticated = self.authenticator.authenticate(&mut request, &Fields::new(), now).await;
        authenticated.map_err(FetchError::Request)?;
        let response = self.client.execute(request).await;
        let response = response.map_err(|error| FetchError::Request(transport_failure(&error)))?;
        match response.status() {
            status if status.is_success() => Ok(Some(read_bounded(response, baton_mail::EMAIL_BYTES_MAX).await)),
            status if status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS => Ok(None),
            status => Err(FetchError::Status(status)),
        }
    }

    /// Makes one attempt. `Err` is the outcome of an attempt that got no response.
    async fn attempt(
        &self,
        delivery: &DeliveryAttempt,
        mut transcript: Option<&mut Transcript>,
    ) -> Result<ProviderOutcome, ProviderOutcome> {
        let reference = self.references.as_ref().and_then(|references| {
            let reference = references.reference(&delivery.customer_id, delivery.send_id)?;
            Some(variables::SendReference {
                callback: references.callback_url(&self.name, &reference),
                text: reference,
            })
        });
        let message = variables::for_delivery(delivery, &self.account, reference)?;
        let written = self.account.request(&message).map_err(|error| permanent_failure(error.to_string()))?;
        let plain = transcript.is_some().then(|| written.body.clone());
        let mut request = self.request(written).map_err(permanent_failure)?;
        if let (Some(field), RenderedMessage::Email(email)) = (&self.account.recipe.file_field, &delivery.message)
            && !email.extras.attachments.is_empty()
        {
            extras::add_files(&mut request, field, &email.extras.attachments)
                .ok_or_else(|| permanent_failure("cannot build the multipart form".to_owned()))?;
        }
        let credential = self.authenticator.authenticate(&mut request, &message, delivery.attempted_at).await?;
        if let Some((transcript, plain)) = transcript.as_deref_mut().zip(plain) {
            transcript.request = Some(format_http_message(
                &format!("{} {}", request.method(), request.url()),
                request.headers(),
                &plain,
            ));
        }
        request.headers_mut().extend(Trace::current().headers());
        let response =
            self.client.execute(request).await.map_err(|error| match ForbiddenAddressError::find_in(&error) {
                Some(forbidden) => permanent_failure(self.refuse(&forbidden.to_string())),
                None => match transport_failure(&error) {
                    // Each message names its own host, so one that is down says nothing about the others.
                    ProviderOutcome::RetryLater { reason, .. } if self.hosts.is_some() => {
                        ProviderOutcome::Postponed { reason }
                    }
                    ProviderOutcome::Unknown { reason } if error.is_timeout() => {
                        response::timeout(&self.account, reason)
                    }
                    outcome => outcome,
                },
            })?;
        let status = response.status();
        let headers = response.headers().clone();
        let mut body = String::from_utf8_lossy(&read_bounded(response, RESPONSE_BYTES_MAX).await).into_owned();
        if let Some(token) = credential {
            body = body.replace(&*token, HIDDEN);
            if status == StatusCode::UNAUTHORIZED {
                self.authenticator.invalidate_token(&token).await;
            }
        }
        if let Some(transcript) = transcript {
            transcript.response = Some(format_http_message(&status.to_string(), &headers, &body));
        }
        Ok(self.outcome(response::RawResponse { status: status.as_u16(), headers, body }, &message, delivery))
    }

    fn outcome(
        &self,
        response: response::RawResponse,
        message: &Fields,
        delivery: &DeliveryAttempt,
    ) -> ProviderOutcome {
        response.outcome(&self.account, message, delivery.attempted_at).unwrap_or_else(|reason| {
            self.unmatched.fetch_add(1, Ordering::Relaxed);
            ProviderOutcome::Unknown { reason }
        })
    }

    /// Builds the request, or returns why it must not be sent.
    fn request(&self, written: HttpRequest) -> Result<Request, String> {
        let mut url =
            Url::parse(&written.url).map_err(|error| format!("the recipe produced an invalid URL: {error}"))?;
        if let Some(hosts) = &self.hosts {
            let host = destination::host(&url);
            if !url.username().is_empty() || !hosts.iter().any(|allowed| is_allowed(&host, allowed)) {
                return Err(self.refuse(&format!("`{host}` is not in the `hosts` of provider `{}`", self.name)));
            }
            destination::check_literal(&url).map_err(|forbidden| self.refuse(&forbidden.to_string()))?;
        }
        if let Some(endpoint) = &self.endpoint {
            let there = std::mem::replace(&mut url, endpoint.clone());
            url.set_path(there.path());
            url.set_query(there.query());
        }
        let mut request =
            Request::new(Method::from_bytes(written.method.as_bytes()).map_err(|error| error.to_string())?, url);
        for (name, value) in written.headers {
            let wrong = || format!("`{name}` contains characters that are not allowed in an HTTP header");
            request.headers_mut().insert(
                HeaderName::try_from(&name).map_err(|_| wrong())?,
                HeaderValue::from_bytes(value.as_bytes()).map_err(|_| wrong())?,
            );
        }
        *request.body_mut() = Some(written.body.into());
        Ok(request)
    }

    /// Counts a request to a forbidden destination, and returns the reason for the refusal.
    fn refuse(&self, why: &str) -> String {
        self.refused.fetch_add(1, Ordering::Relaxed);
        format!("the request was refused: {why}")
    }
}

impl Provider for HttpProvider {
    fn name(&self) -> &str {
        &self.name
    }

    fn sender(&self) -> Option<String> {
        self.account.value("from").filter(|_| self.account.recipe.channel == ChannelKind::Email).map(str::to_owned)
    }

    fn refused_calls(&self) -> Option<u64> {
        self.hosts.is_some().then(|| self.refused.load(Ordering::Relaxed))
    }

    fn serves_platform(&self, platform: &str) -> bool {
        includes_platform(&self.platforms, platform)
    }

    fn unreadable_responses(&self) -> Option<u64> {
        Some(self.unmatched.load(Ordering::Relaxed))
    }

    fn changes_lists(&self) -> bool {
        self.account.recipe.list.is_some()
    }

    fn deliver(&self, delivery: DeliveryAttempt) -> BoxFuture<'_, ProviderOutcome> {
        Box::pin(async move { self.attempt(&delivery, None).await.unwrap_or_else(|ended| ended) })
    }
}

fn permanent_failure(reason: String) -> ProviderOutcome {
    ProviderOutcome::FailedPermanently { reason }
}

fn origin(endpoint: &str) -> Result<Url, AccountError> {
    let is_origin =
        |url: &Url| matches!(url.scheme(), "http" | "https") && url.path() == "/" && url.username().is_empty();
    let url = Url::parse(endpoint).ok().filter(is_origin);
    url.ok_or_else(|| {
        AccountError::new("endpoint", "must be a scheme and a host without a path, such as `https://api.eu.example`")
    })
}

/// Whether `host` matches the pattern `allowed`. `*.push.example` matches every subdomain, with TLS on the default
/// port.
fn is_allowed(host: &str, allowed: &str) -> bool {
    match allowed.strip_prefix('*') {
        Some(ending) => ending.starts_with('.') && host.ends_with(ending) && !host.contains(':'),
        None => host == allowed,
    }
}

fn format_http_message(first_line: &str, headers: &HeaderMap, body: &str) -> String {
    let line = |all, (name, value): (&HeaderName, &HeaderValue)| {
        let value = if value.is_sensitive() { HIDDEN.into() } else { String::from_utf8_lossy(value.as_bytes()) };
        format!("{all}{name}: {value}\n")
    };
    format!("{}\n{body}", headers.iter().fold(format!("{first_line}\n"), line)).trim_end().to_owned()
}

#[cfg(test)]
mod tests;
