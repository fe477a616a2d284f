//! The providers that a node's configuration names, made ready.

mod recipes;
mod trial;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use baton_config::{DeliveryConfig, ProviderKind, ProviderSection, SmtpSecurity};
use baton_model::capabilities::Capabilities;
use baton_model::text_id::ChannelId;
use baton_ports::callbacks::CallbackReferences;
use baton_ports::channel::Provider;
use baton_ports::clock::Clock;
use baton_providers::call::{CallConfig, CallConfigError, CallProvider};
use baton_providers::delivery::{BreakerConfig, GateConfig, Rate};
use baton_providers::file::{FileSink, OpenFileError};
use baton_providers::http::HttpProvider;
use baton_providers::smtp::{Security, SmtpConfig, SmtpConfigError, SmtpProvider};
use baton_providers::webhook::{WebhookConfig, WebhookConfigError, WebhookProvider};
use baton_providers::{ProviderConfig as CourierProvider, ProviderCourier, Secret, UnknownProvider};

pub use recipes::RecipeAccount;
pub use trial::standalone_delivery;
pub use trial::{Trial, Tried};

/// How long connecting to a provider may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The attempts a second of each node at a provider whose rate is not configured.
const PER_SECOND: f64 = 1_000.0;

/// Failures in a row after which a provider is left alone for a while.
const FAILURES_MAX: u32 = 5;

/// How long it is left alone.
const OPEN_FOR: Duration = Duration::from_secs(10);

/// Why a provider cannot be used. It names the key and never shows a secret.
#[derive(Debug, thiserror::Error)]
pub enum ProviderError {
    /// A channel's name is none.
    #[error("delivery.channels.{channel}: {reason}")]
    Channel {
        /// As configured.
        channel: String,
        /// What is wrong.
        reason: String,
    },
    /// A key has a value that cannot be.
    #[error("delivery.providers.{name}.{key} {reason}")]
    Key {
        /// The provider.
        name: String,
        /// Its key.
        key: String,
        /// What is wrong and what to write, as it follows the key.
        reason: String,
    },
    /// Somebody asks for one that is not there.
    #[error("delivery.providers.{name} is not configured: {advice}")]
    Absent {
        /// As it was asked for.
        name: String,
        /// What to do, with the providers that are configured.
        advice: String,
    },
    /// A channel names a provider that is not there.
    #[error(transparent)]
    Unknown(#[from] UnknownProvider),
    /// A file cannot be opened.
    #[error("delivery.providers.{name}.path")]
    File {
        /// The provider.
        name: String,
        /// Why.
        #[source]
        source: OpenFileError,
    },
    /// What it needs of this machine is not there.
    #[error("delivery.providers.{name} cannot be used")]
    Machine {
        /// The provider.
        name: String,
        /// Why.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

/// Providers that are configured right. No file is open yet, and no connection.
pub struct Providers {
    transports: Vec<(Transport, Limits, Vec<Secret>)>,
    channels: BTreeMap<ChannelId, Vec<String>>,
    /// Of those with a recipe, by name.
    pub accounts: BTreeMap<String, Arc<RecipeAccount>>,
}

struct Limits {
    gate: GateConfig,
    is_rate_shared: bool,
}

/// How a provider is reached.
enum Transport {
    /// Through a file that has still to be opened.
    File {
        name: String,
        path: PathBuf,
    },
    /// By a recipe, which has still to learn how sends are named.
    Http(Box<HttpProvider>),
    Ready(Arc<dyn Provider>),
}

impl Providers {
    /// Makes everything of them that needs no file and no connection.
    pub fn of(config: &DeliveryConfig) -> Result<Self, ProviderError> {
        let mut accounts = BTreeMap::new();
        let ready = |(name, provider): (&String, &ProviderSection)| -> Result<_, ProviderError> {
            let transport = transport(name, provider, &mut accounts)?;
            let secrets =
                if let Transport::Http(provider) = &transport { provider.secrets() } else { secrets(&provider.kind) };
            Ok((transport, limits(name, provider)?, secrets))
        };
        let channels = config.channels.iter().map(|(channel, served)| match ChannelId::new(channel) {
            Ok(id) => Ok((id, served.providers.clone())),
            Err(error) => Err(ProviderError::Channel { channel: channel.clone(), reason: error.to_string() }),
        });
        let transports = config.providers.iter().map(ready).collect::<Result<_, _>>()?;
        Ok(Self { transports, channels: channels.collect::<Result<_, _>>()?, accounts })
    }

    /// What decisions need to know about them. Only providers with a recipe have such limits.
    pub fn capabilities(&self) -> Capabilities {
        let key_lifetime = |(name, known): (&String, &Arc<RecipeAccount>)| {
            let recipe = &known.account.recipe;
            Some((name.clone(), if recipe.is_idempotent { recipe.idempotency_window? } else { Duration::ZERO }))
        };
        let platforms = self.transports.iter().filter_map(|(transport, ..)| match transport {
            Transport::Http(provider) => Some((provider.name().to_owned(), provider.platforms().to_vec())),
            _ => None,
        });
        Capabilities {
            key_lifetimes: self.accounts.iter().filter_map(key_lifetime).collect(),
            platforms: platforms.collect(),
            channels: self.channels.clone(),
        }
    }

    /// Opens the files, and gives the courier over all of them.
    pub fn courier(
        self,
        clock: Arc<dyn Clock>,
        references: Option<&Arc<dyn CallbackReferences>>,
    ) -> Result<Arc<ProviderCourier>, ProviderError> {
        let mut providers = Vec::new();
        for (transport, Limits { gate, is_rate_shared }, secrets) in self.transports {
            let provider = match transport {
                Transport::Ready(provider) => provider,
                Transport::Http(provider) => Arc::new(provider.with_references(references.cloned())),
                Transport::File { name, path } => match FileSink::open(&name, &path) {
                    Ok(file) => Arc::new(file),
                    Err(source) => return Err(ProviderError::File { name, source }),
                },
            };
            providers.push(CourierProvider { provider, gate, is_rate_shared, secrets });
        }
        Ok(ProviderCourier::new(providers, &self.channels, clock)?)
    }
}

fn limits(name: &str, config: &ProviderSection) -> Result<Limits, ProviderError> {
    let rate = config.per_second.map_or_else(|| Rate::new(PER_SECOND, config.in_flight_max), Rate::strict);
    let rate = rate.map_err(|error| wrong(name, "per_second", format!("is not a valid rate: {error}")))?;
    let breaker = BreakerConfig { failures_max: FAILURES_MAX, open_for: OPEN_FOR };
    Ok(Limits {
        gate: GateConfig { breaker, in_flight_max: config.in_flight_max, rate },
        is_rate_shared: config.per_second.is_some(),
    })
}

/// What a provider is told and nobody else: some repeat it when they complain.
fn secrets(kind: &ProviderKind) -> Vec<Secret> {
    match kind {
        ProviderKind::File { .. } | ProviderKind::Http(_) => Vec::new(),
        // Where the URL is all that a receiver asks for, it is a secret, too.
        ProviderKind::Webhook { url, secret } => vec![secret.clone(), Secret::new(url)],
        ProviderKind::Call { authorization, .. } => {
            // `Bearer …` and what follows it.
            let alone = authorization.iter().filter_map(|secret| secret.expose().split_once(' '));
            let alone: Vec<Secret> = alone.map(|(_, token)| Secret::new(token)).collect();
            authorization.iter().cloned().chain(alone).collect()
        }
        ProviderKind::Smtp { user, password, .. } => {
            let login = |(user, password): (&String, &Secret)| Secret::new(format!("\0{user}\0{}", password.expose()));
            password.iter().cloned().chain(user.iter().zip(password).map(login)).collect()
        }
    }
}

/// An account with a recipe is added to `accounts`.
fn transport(
    name: &str,
    config: &ProviderSection,
    accounts: &mut BTreeMap<String, Arc<RecipeAccount>>,
) -> Result<Transport, ProviderError> {
    let timeout = Duration::from_secs(config.timeout_seconds);
    Ok(Transport::Ready(match &config.kind {
        ProviderKind::File { path } => return Ok(Transport::File { name: name.to_owned(), path: path.clone() }),
        ProviderKind::Http(config) => {
            let (account, provider) = RecipeAccount::of(name, config, timeout)?;
            accounts.insert(name.to_owned(), Arc::new(account));
            return Ok(Transport::Http(Box::new(provider)));
        }
        ProviderKind::Webhook { url, secret } => {
            let config = WebhookConfig {
                name: name.to_owned(),
                url: url.clone(),
                secret: secret.clone(),
                connect_timeout: CONNECT_TIMEOUT,
                timeout,
            };
            Arc::new(WebhookProvider::new(config).map_err(|error| wrong_webhook(name, error))?)
        }
        ProviderKind::Call { hosts, authorization } => {
            let config = CallConfig {
                name: name.to_owned(),
                hosts: hosts.clone(),
                authorization: authorization.clone(),
                connect_timeout: CONNECT_TIMEOUT,
                timeout,
            };
            Arc::new(CallProvider::new(config).map_err(|error| wrong_call(name, error))?)
        }
        ProviderKind::Smtp { host, port, security, user, password, from, hello_name } => {
            let config = SmtpConfig {
                name: name.to_owned(),
                host: host.clone(),
                port: *port,
                security: match security {
                    SmtpSecurity::Tls => Security::Tls,
                    SmtpSecurity::StartTls => Security::StartTls,
                    SmtpSecurity::Plaintext => Security::Plaintext,
                },
                credentials: user.clone().zip(password.clone()),
                from: from.clone(),
                hello_name: hello_name.clone(),
                connect_timeout: CONNECT_TIMEOUT,
                timeout,
            };
            Arc::new(SmtpProvider::new(config).map_err(|error| wrong_relay(name, error))?)
        }
    }))
}

fn wrong(name: &str, key: &str, reason: impl Into<String>) -> ProviderError {
    ProviderError::Key { name: name.to_owned(), key: key.to_owned(), reason: reason.into() }
}

fn wrong_webhook(name: &str, error: WebhookConfigError) -> ProviderError {
    match error {
        // A URL with a login in it is a secret.
        WebhookConfigError::Url { url } if url.contains('@') => {
            wrong(name, "url", "is not a valid URL: expected `https://…`")
        }
        WebhookConfigError::Url { url } if url.contains("://") => {
            wrong(name, "url", format!("is `{url}`: expected a URL that begins with `https://` or `http://`"))
        }
        WebhookConfigError::Url { url } => {
            wrong(name, "url", format!("is `{url}`: add a scheme, as in `https://{url}` or `http://{url}`"))
        }
        WebhookConfigError::Secret => {
            wrong(name, "secret", "is not a valid signing secret: expected `whsec_` followed by base64")
        }
        WebhookConfigError::Client(source) => ProviderError::Machine { name: name.to_owned(), source: source.into() },
    }
}

fn wrong_call(name: &str, error: CallConfigError) -> ProviderError {
    match error {
        CallConfigError::Authorization => wrong(
            name,
            "authorization",
            "contains characters that are not allowed in an HTTP header, such as a line break: remove them",
        ),
        CallConfigError::Client(source) => ProviderError::Machine { name: name.to_owned(), source: source.into() },
    }
}

fn wrong_relay(name: &str, error: SmtpConfigError) -> ProviderError {
    match error {
        SmtpConfigError::From { from } => {
            wrong(name, "from", format!("is `{from}`: expected an email address such as `Shop <hello@shop.example>`"))
        }
        SmtpConfigError::Tls { host, source } => {
            let reason = std::error::Error::source(&source).map_or_else(|| source.to_string(), ToString::to_string);
            wrong(name, "host", format!("is `{host}`, for which TLS cannot be set up: {reason}"))
        }
    }
}

#[cfg(test)]
mod tests;
