//! Builds the providers from a node's configuration.

mod logins;
mod recipes;
mod relays;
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
use baton_providers::delivery::{BreakerConfig, GateConfig, ProviderRate};
use baton_providers::file::{FileSink, OpenFileError};
use baton_providers::http::HttpProvider;
use baton_providers::smtp::{RETURN_PATH_USER_MAX, SmtpConfig, SmtpConfigError, SmtpProvider, SmtpTlsMode};
use baton_providers::webhook::{WebhookConfig, WebhookConfigError, WebhookProvider};
use baton_providers::{AllowedRecipients, ProviderCourier, ProviderRegistration, Secret, UnknownProviderError};

use logins::LoginKeys;
pub use recipes::RecipeAccount;
pub use relays::RelayInbound;
pub use trial::standalone_delivery;
pub use trial::{ProviderTrial, ProviderTrialResult};

/// How long connecting to a provider may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The attempts per second and node for a provider without a configured rate.
const PER_SECOND_DEFAULT: f64 = 1_000.0;

/// The number of consecutive failures that open a provider's circuit breaker.
const FAILURES_MAX: u32 = 5;

/// How long the circuit breaker stays open.
const OPEN_FOR: Duration = Duration::from_secs(10);

/// Why a provider cannot be used. It names the key and never shows a secret.
#[derive(Debug, thiserror::Error)]
pub enum ProviderSetupError {
    /// A channel's name is invalid.
    #[error("delivery.channels.{channel}: {reason}")]
    Channel {
        /// The configured name.
        channel: String,
        /// What is wrong.
        reason: String,
    },
    /// A key has an invalid value.
    #[error("delivery.providers.{name}.{key} {reason}")]
    Key {
        /// The provider.
        name: String,
        /// Its key.
        key: String,
        /// The problem and its fix, worded to follow the key in a sentence.
        reason: String,
    },
    /// The requested provider is not configured.
    #[error("delivery.providers.{name} is not configured: {advice}")]
    NotConfigured {
        /// The requested name.
        name: String,
        /// A suggested fix, which lists the configured providers.
        advice: String,
    },
    /// A channel refers to a provider that is not configured.
    #[error(transparent)]
    Unknown(#[from] UnknownProviderError),
    /// A file cannot be opened.
    #[error("delivery.providers.{name}.path")]
    File {
        /// The provider.
        name: String,
        /// The underlying error.
        #[source]
        source: OpenFileError,
    },
    /// This machine lacks something that the provider needs.
    #[error("delivery.providers.{name} cannot be used")]
    Machine {
        /// The provider.
        name: String,
        /// The underlying error.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

/// Providers with a validated configuration. No file or connection is open yet.
pub struct ConfiguredProviders {
    transports: Vec<(Transport, Limits, Vec<Secret>)>,
    channels: BTreeMap<ChannelId, Vec<String>>,
    /// The accounts of recipe providers, by provider name.
    pub accounts: BTreeMap<String, Arc<RecipeAccount>>,
    /// How each SMTP provider receives bounces and replies, by provider name.
    pub relays: BTreeMap<String, RelayInbound>,
}

struct Limits {
    gate: GateConfig,
    is_rate_shared: bool,
    only_to: Option<AllowedRecipients>,
}

/// How a provider is reached.
enum Transport {
    /// A file that is not open yet.
    File {
        name: String,
        path: PathBuf,
    },
    /// A recipe provider that has no source of send references yet.
    Http(Box<HttpProvider>),
    /// An SMTP provider that has none yet either.
    Smtp(Box<SmtpProvider>),
    Ready(Arc<dyn Provider>),
}

impl ConfiguredProviders {
    /// Validates the configuration and builds the providers, without opening their files or connections.
    pub fn from_config(config: &DeliveryConfig) -> Result<Self, ProviderSetupError> {
        let mut accounts = BTreeMap::new();
        let mut relays = BTreeMap::new();
        let ready = |(name, provider): (&String, &ProviderSection)| -> Result<_, ProviderSetupError> {
            let transport = transport(name, provider, &mut accounts, &mut relays)?;
            let secrets =
                if let Transport::Http(provider) = &transport { provider.secrets() } else { secrets(&provider.kind) };
            Ok((transport, limits(name, provider)?, secrets))
        };
        let channels = config.channels.iter().map(|(channel, served)| match ChannelId::new(channel) {
            Ok(id) => Ok((id, served.providers.clone())),
            Err(error) => Err(ProviderSetupError::Channel { channel: channel.clone(), reason: error.to_string() }),
        });
        let transports = config.providers.iter().map(ready).collect::<Result<_, _>>()?;
        Ok(Self { transports, channels: channels.collect::<Result<_, _>>()?, accounts, relays })
    }

    /// Returns the provider limits that decisions take into account. Only recipe providers have any.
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

    /// Opens the files, and creates a courier for all providers.
    pub fn into_courier(
        self,
        clock: Arc<dyn Clock>,
        references: Option<&Arc<dyn CallbackReferences>>,
    ) -> Result<Arc<ProviderCourier>, ProviderSetupError> {
        let mut providers = Vec::new();
        for (transport, Limits { gate, is_rate_shared, only_to }, secrets) in self.transports {
            let provider = match transport {
                Transport::Ready(provider) => provider,
                Transport::Http(provider) => Arc::new(provider.with_references(references.cloned())),
                Transport::Smtp(provider) => Arc::new(provider.with_references(references.cloned())),
                Transport::File { name, path } => match FileSink::open(&name, &path) {
                    Ok(file) => Arc::new(file),
                    Err(source) => return Err(ProviderSetupError::File { name, source }),
                },
            };
            providers.push(ProviderRegistration { provider, gate, is_rate_shared, secrets, only_to });
        }
        Ok(ProviderCourier::new(providers, &self.channels, clock)?)
    }
}

fn limits(name: &str, config: &ProviderSection) -> Result<Limits, ProviderSetupError> {
    let rate = config
        .per_second
        .map_or_else(|| ProviderRate::new(PER_SECOND_DEFAULT, config.in_flight_max), ProviderRate::strict);
    let rate = rate.map_err(|error| key_error(name, "per_second", format!("is not a valid rate: {error}")))?;
    if config.only_to.is_some() && matches!(config.kind, ProviderKind::Call { .. }) {
        return Err(key_error(name, "only_to", "does not apply to calls: limit them with `hosts`".to_owned()));
    }
    if config.only_to.iter().flatten().any(|entry| entry.contains('*')) {
        return Err(key_error(name, "only_to", "has a wildcard: list each domain, such as `shop.example`".to_owned()));
    }
    let breaker = BreakerConfig { failures_max: FAILURES_MAX, open_for: OPEN_FOR };
    Ok(Limits {
        gate: GateConfig { breaker, in_flight_max: config.in_flight_max, rate },
        is_rate_shared: config.per_second.is_some(),
        only_to: config.only_to.as_deref().map(AllowedRecipients::new),
    })
}

/// Returns the credentials to redact, because some providers echo them in errors.
fn secrets(kind: &ProviderKind) -> Vec<Secret> {
    match kind {
        ProviderKind::File { .. } | ProviderKind::Http(_) => Vec::new(),
        // The URL is a secret too, because some receivers require nothing else.
        ProviderKind::Webhook { url, secret } => vec![secret.clone(), Secret::new(url)],
        ProviderKind::Call { authorization, .. } => {
            // Redact both `Bearer TOKEN` and the token alone.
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

/// Builds one provider, and adds it to `accounts` if it has a recipe, or to `relays` if it uses SMTP.
fn transport(
    name: &str,
    config: &ProviderSection,
    accounts: &mut BTreeMap<String, Arc<RecipeAccount>>,
    relays: &mut BTreeMap<String, RelayInbound>,
) -> Result<Transport, ProviderSetupError> {
    let timeout = Duration::from_secs(config.timeout_seconds);
    Ok(Transport::Ready(match &config.kind {
        ProviderKind::File { path } => return Ok(Transport::File { name: name.to_owned(), path: path.clone() }),
        ProviderKind::Http(config) => {
            let (account, provider) = RecipeAccount::from_config(name, config, timeout)?;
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
            Arc::new(WebhookProvider::new(config).map_err(|error| webhook_config_error(name, error))?)
        }
        ProviderKind::Call { hosts, authorization } => {
            let config = CallConfig {
                name: name.to_owned(),
                hosts: hosts.clone(),
                authorization: authorization.clone(),
                connect_timeout: CONNECT_TIMEOUT,
                timeout,
            };
            Arc::new(CallProvider::new(config).map_err(|error| call_config_error(name, error))?)
        }
        ProviderKind::Smtp { host, port, security, user, password, oauth, from, hello_name, ca, inbound } => {
            let logins = LoginKeys { user: user.as_deref(), password: password.as_ref(), oauth: oauth.keys() };
            relays.insert(name.to_owned(), RelayInbound::from_config(name, inbound, logins, ca.as_deref())?);
            let config = SmtpConfig {
                name: name.to_owned(),
                host: host.clone(),
                port: *port,
                security: match security {
                    SmtpSecurity::Tls => SmtpTlsMode::Tls,
                    SmtpSecurity::StartTls => SmtpTlsMode::StartTls,
                    SmtpSecurity::Plaintext => SmtpTlsMode::Plaintext,
                },
                credentials: logins.for_relay(name, inbound)?,
                from: from.clone(),
                hello_name: hello_name.clone(),
                return_path: inbound.return_path.clone(),
                ca: ca.clone(),
                connect_timeout: CONNECT_TIMEOUT,
                timeout,
            };
            let provider = SmtpProvider::new(config).map_err(|error| smtp_config_error(name, error))?;
            return Ok(Transport::Smtp(Box::new(provider)));
        }
    }))
}

/// Checks the name of a provider that has a webhook. `kind` describes the provider.
fn check_name_in_urls(name: &str, kind: &str) -> Result<(), ProviderSetupError> {
    if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
        let reason = format!(
            "is {kind}, so the provider's name appears in URLs: use only letters, digits, `-` and `_` in the name"
        );
        return Err(key_error(name, "type", reason));
    }
    Ok(())
}

fn key_error(name: &str, key: &str, reason: impl Into<String>) -> ProviderSetupError {
    ProviderSetupError::Key { name: name.to_owned(), key: key.to_owned(), reason: reason.into() }
}

fn webhook_config_error(name: &str, error: WebhookConfigError) -> ProviderSetupError {
    match error {
        // A URL with a login in it is a secret.
        WebhookConfigError::Url { url } if url.contains('@') => {
            key_error(name, "url", "is not a valid URL: expected `https://…`")
        }
        WebhookConfigError::Url { url } if url.contains("://") => {
            key_error(name, "url", format!("is `{url}`: expected a URL that begins with `https://` or `http://`"))
        }
        WebhookConfigError::Url { url } => {
            key_error(name, "url", format!("is `{url}`: add a scheme, as in `https://{url}` or `http://{url}`"))
        }
        WebhookConfigError::Secret => {
            key_error(name, "secret", "is not a valid signing secret: expected `whsec_` followed by base64")
        }
        WebhookConfigError::Client(source) => {
            ProviderSetupError::Machine { name: name.to_owned(), source: source.into() }
        }
    }
}

fn call_config_error(name: &str, error: CallConfigError) -> ProviderSetupError {
    match error {
        CallConfigError::Authorization => key_error(
            name,
            "authorization",
            "contains characters that are not allowed in an HTTP header, such as a line break: remove them",
        ),
        CallConfigError::Client(source) => ProviderSetupError::Machine { name: name.to_owned(), source: source.into() },
    }
}

fn smtp_config_error(name: &str, error: SmtpConfigError) -> ProviderSetupError {
    match error {
        SmtpConfigError::From { from } => key_error(
            name,
            "from",
            format!("is `{from}`: expected an email address such as `Shop <hello@shop.example>`"),
        ),
        SmtpConfigError::ReturnPath => key_error(
            name,
            "return_path",
            format!(
                "must be an address with at most {RETURN_PATH_USER_MAX} characters before the `@`, such as \
                 `bounces@shop.example`, because each email adds `+` and its reference"
            ),
        ),
        SmtpConfigError::Ca(reason) => key_error(name, "ca", format!("cannot be read: {reason}")),
        SmtpConfigError::Tls { host, source } => {
            key_error(name, "host", format!("is `{host}`, for which TLS cannot be set up: {source}"))
        }
    }
}

#[cfg(test)]
mod tests;
