//! A provider that is asked over HTTP as its recipe says.
//!
//! ```text
//! message ──variables──▶ recipe ──▶ request ──auth──▶ provider ──▶ answer ──recipe──▶ outcome
//! ```

mod auth;
mod extras;
mod meaning;
mod variables;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use baton_model::taxonomy::ChannelKind;
use baton_model::value::Fields;
use baton_ports::callbacks::CallbackReferences;
use baton_ports::channel::{DeliveryAttempt, Provider, ProviderOutcome, RenderedMessage};
use baton_provider_recipe::{Account, AccountError, Auth, HttpRequest};
use baton_telemetry::trace::Trace;
use futures::future::BoxFuture;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use reqwest::{Client, Method, Request, StatusCode, Url};

use crate::Secret;
use crate::call::destination::{self, Forbidden, Resolver};
use crate::courier::said::{HIDDEN, Secrets};
use crate::webhook::{client, lost, read_bounded};
use auth::Authenticator;
use baton_model::capabilities::includes_platform;

/// The most bytes of an answer that are read. Some providers repeat the message in it.
const ANSWER_BYTES_MAX: usize = 256 * 1024;

/// How often a connection that is kept is asked whether it stands, so that no message is written to a dead one.
const PING_EVERY: Duration = Duration::from_mins(10);

/// An account, and where it differs from its recipe.
pub struct HttpConfig {
    /// The provider's name in configuration, logs and metrics.
    pub name: String,
    /// How it is asked.
    pub account: Arc<Account>,
    /// A scheme and a host in place of the recipe's.
    pub endpoint: Option<String>,
    /// In place of the recipe's.
    pub hosts: Option<Vec<String>>,
    /// In place of the recipe's.
    pub platforms: Option<Vec<String>>,
    /// How long a connection may take to stand.
    pub connect_timeout: Duration,
    /// How long one request may take.
    pub timeout: Duration,
}

/// Asks one account.
pub struct HttpProvider {
    name: String,
    account: Arc<Account>,
    endpoint: Option<Url>,
    /// `None` if messages do not say where they go.
    hosts: Option<Vec<String>>,
    platforms: Vec<String>,
    authenticator: Authenticator,
    client: Client,
    references: Option<Arc<dyn CallbackReferences>>,
    refused: AtomicU64,
    unread: AtomicU64,
}

/// One attempt as people may see it.
#[derive(Debug, Clone, PartialEq)]
pub struct Exchange {
    /// As HTTP writes it; `None` if none could be made.
    pub request: Option<String>,
    /// The same; `None` if none came.
    pub answer: Option<String>,
    /// What that means.
    pub outcome: ProviderOutcome,
}

/// A request and its answer, with all secrets but those of headers.
#[derive(Default)]
struct Transcript {
    request: Option<String>,
    answer: Option<String>,
}

impl HttpProvider {
    /// Checks the account and prepares a client. Opens no connection yet.
    pub fn new(config: HttpConfig) -> Result<Self, AccountError> {
        let HttpConfig { name, account, endpoint, hosts, platforms, connect_timeout, timeout } = config;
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
            builder = builder.dns_resolver(Resolver::system());
        }
        if let Some(Auth::Apns { .. }) = recipe.auth {
            builder = builder.http2_prior_knowledge().pool_idle_timeout(None);
            builder = builder.http2_keep_alive_interval(PING_EVERY).http2_keep_alive_while_idle(true);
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
            unread: AtomicU64::new(0),
            name,
            account,
            hosts,
            client,
        })
    }

    /// The same, whose requests say how reports find their send.
    #[must_use]
    pub fn with_references(self, references: Option<Arc<dyn CallbackReferences>>) -> Self {
        Self { references, ..self }
    }

    /// The device types that it reaches; empty means all.
    pub fn platforms(&self) -> &[String] {
        &self.platforms
    }

    /// What it is told and nobody may read.
    pub fn secrets(&self) -> Vec<Secret> {
        let login = match &self.account.recipe.auth {
            Some(Auth::Basic(keys)) => {
                Some(keys.each_ref().map(|key| self.account.value(key).unwrap_or_default()).join(":"))
            }
            _ => None,
        };
        self.account.secrets().map(str::to_owned).chain(login).map(Secret::new).collect()
    }

    /// Makes one attempt, and tells all of it but the secrets.
    pub async fn exchange(&self, delivery: &DeliveryAttempt) -> Exchange {
        let mut transcript = Transcript::default();
        let secrets = Secrets::new(&self.secrets());
        let outcome = self.attempt(delivery, Some(&mut transcript)).await.unwrap_or_else(|ended| ended);
        let erase = |text: Option<String>| text.map(|text| secrets.erase(&text));
        Exchange {
            request: erase(transcript.request),
            answer: erase(transcript.answer),
            outcome: secrets.clean(outcome),
        }
    }

    /// The error is how it ended without an answer.
    async fn attempt(
        &self,
        delivery: &DeliveryAttempt,
        mut transcript: Option<&mut Transcript>,
    ) -> Result<ProviderOutcome, ProviderOutcome> {
        let reference = self.references.as_ref().and_then(|references| {
            let reference = references.reference(&delivery.customer_id, delivery.send_id)?;
            Some(variables::Reference { callback: references.callback_url(&self.name, &reference), text: reference })
        });
        let message = variables::of(delivery, &self.account, reference)?;
        let written = self.account.request(&message).map_err(for_good)?;
        let plain = transcript.is_some().then(|| written.body.clone());
        let mut request = self.request(written).map_err(for_good)?;
        if let (Some(field), RenderedMessage::Email(email)) = (&self.account.recipe.file_field, &delivery.message)
            && !email.extras.attachments.is_empty()
        {
            extras::add_files(&mut request, field, &email.extras.attachments)
                .ok_or_else(|| for_good("cannot build the multipart form".to_owned()))?;
        }
        let credential = self.authenticator.authenticate(&mut request, &message, delivery.attempted_at).await?;
        if let Some((transcript, plain)) = transcript.as_deref_mut().zip(plain) {
            transcript.request =
                Some(shown(&format!("{} {}", request.method(), request.url()), request.headers(), &plain));
        }
        request.headers_mut().extend(Trace::current().headers());
        let response = self.client.execute(request).await.map_err(|error| match Forbidden::behind(&error) {
            Some(forbidden) => for_good(self.refuse(&forbidden.to_string())),
            None => match lost(&error) {
                // Each message names its own host, so one that is down says nothing about the others.
                ProviderOutcome::RetryLater { reason, .. } if self.hosts.is_some() => {
                    ProviderOutcome::Postponed { reason }
                }
                outcome => outcome,
            },
        })?;
        let status = response.status();
        let headers = response.headers().clone();
        let mut body = String::from_utf8_lossy(&read_bounded(response, ANSWER_BYTES_MAX).await).into_owned();
        if let Some(token) = credential {
            body = body.replace(&*token, HIDDEN);
        }
        if let Some(transcript) = transcript {
            transcript.answer = Some(shown(&status.to_string(), &headers, &body));
        }
        if status == StatusCode::UNAUTHORIZED {
            self.authenticator.forget();
        }
        Ok(self.outcome(meaning::Answer { status: status.as_u16(), headers, body }, &message, delivery))
    }

    fn outcome(&self, answer: meaning::Answer, message: &Fields, delivery: &DeliveryAttempt) -> ProviderOutcome {
        answer.outcome(&self.account, message, delivery.attempted_at).unwrap_or_else(|reason| {
            self.unread.fetch_add(1, Ordering::Relaxed);
            ProviderOutcome::Unknown { reason }
        })
    }

    /// The request, if it may be made.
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
                HeaderValue::try_from(value).map_err(|_| wrong())?,
            );
        }
        *request.body_mut() = Some(written.body.into());
        Ok(request)
    }

    /// Counts a request to a place that is not asked, and gives the reason.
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
        Some(self.unread.load(Ordering::Relaxed))
    }

    fn changes_lists(&self) -> bool {
        self.account.recipe.list.is_some()
    }

    fn deliver(&self, delivery: DeliveryAttempt) -> BoxFuture<'_, ProviderOutcome> {
        Box::pin(async move { self.attempt(&delivery, None).await.unwrap_or_else(|ended| ended) })
    }
}

fn for_good(reason: String) -> ProviderOutcome {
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

/// `*.push.example` allows every name below it, with TLS on its own port.
fn is_allowed(host: &str, allowed: &str) -> bool {
    match allowed.strip_prefix('*') {
        Some(ending) => ending.starts_with('.') && host.ends_with(ending) && !host.contains(':'),
        None => host == allowed,
    }
}

fn shown(first_line: &str, headers: &HeaderMap, body: &str) -> String {
    let line = |all, (name, value): (&HeaderName, &HeaderValue)| {
        let value = if value.is_sensitive() { HIDDEN.into() } else { String::from_utf8_lossy(value.as_bytes()) };
        format!("{all}{name}: {value}\n")
    };
    format!("{}\n{body}", headers.iter().fold(format!("{first_line}\n"), line)).trim_end().to_owned()
}

#[cfg(test)]
mod tests;
