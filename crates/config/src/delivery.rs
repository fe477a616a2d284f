//! The `delivery` section: providers, and which of them deliver each channel.

use std::collections::BTreeMap;
use std::path::PathBuf;

use baton_providers::Secret;
use baton_providers::mail_login::MailOAuthConfig;
use serde::{Deserialize, Serialize};

/// The `delivery` section.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct DeliveryConfig {
    /// The wait before the second attempt of a send. It doubles with each further attempt.
    pub retry_wait_ms: u64,
    /// The longest wait between two attempts.
    pub retry_wait_max_ms: u64,
    /// The number of attempts after which a send becomes a dead letter and waits for an operator.
    pub attempts_max: u32,
    /// The percentage of a channel's messages in a day that may bounce before the channel is paused.
    pub bounces_percent_max: f64,
    /// The same limit for complaints.
    pub complaints_percent_max: f64,
    /// The percentage of a journey's recent messages that a provider may fail to deliver before it gets no more.
    pub undelivered_percent_max: f64,
    /// The country of national phone numbers whose customer has none, such as `DE`.
    pub default_country: Option<String>,
    /// The accounts at providers, by name.
    pub providers: BTreeMap<String, ProviderSection>,
    /// For channels whose document names no providers: the providers to try, in order, by channel. `*` stands for
    /// all other channels.
    pub channels: BTreeMap<String, ChannelConfig>,
}

impl Default for DeliveryConfig {
    fn default() -> Self {
        Self {
            retry_wait_ms: 1_000,
            retry_wait_max_ms: 3_600_000,
            attempts_max: 80,
            bounces_percent_max: 10.0,
            complaints_percent_max: 0.5,
            undelivered_percent_max: 50.0,
            default_country: None,
            providers: BTreeMap::new(),
            channels: BTreeMap::new(),
        }
    }
}

/// One account at a provider. `provider_keys.rs` reads it.
#[derive(Debug, Clone, Serialize)]
pub struct ProviderSection {
    /// Attempts in flight at once.
    pub in_flight_max: u32,
    /// Attempts per second across the cluster. Without it, each node makes at most 1,000.
    pub per_second: Option<f64>,
    /// How long one attempt may take.
    pub timeout_seconds: u64,
    /// The only addresses and email domains that it may send to.
    pub only_to: Option<Vec<String>>,
    /// The provider's type and its settings.
    #[serde(flatten)]
    pub kind: ProviderKind,
}

/// The type of a provider, with the settings of that type.
#[derive(Debug, Clone, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum ProviderKind {
    /// One JSON line per attempt in a file; for people and tests.
    File {
        /// The file.
        path: PathBuf,
    },
    /// HTTP POST, signed per Standard Webhooks.
    Webhook {
        /// The URL to post to.
        url: String,
        /// The signing secret, `whsec_…`.
        #[serde(serialize_with = "masked")]
        secret: Secret,
    },
    /// HTTP services that journeys call.
    Call {
        /// The hosts that may be called, such as `api.example.com`. A host without TLS is written as
        /// `http://localhost:8080`.
        hosts: Vec<String>,
        /// The value of the `authorization` header.
        #[serde(serialize_with = "masked_if_set")]
        authorization: Option<Secret>,
    },
    /// An HTTP API that a recipe describes.
    Http(RecipeConfig),
    /// An SMTP relay.
    Smtp {
        /// Its host name.
        host: String,
        /// Its port.
        port: u16,
        /// How the connection is protected.
        security: SmtpSecurity,
        /// The user name, if the relay requires a login.
        user: Option<String>,
        /// The password of `user`.
        #[serde(serialize_with = "masked_if_set")]
        password: Option<Secret>,
        /// How to get tokens for a login without a password.
        #[serde(flatten)]
        oauth: Box<SmtpOAuthConfig>,
        /// The sender's mailbox.
        from: String,
        /// The name to send in EHLO. Defaults to the machine's host name.
        hello_name: Option<String>,
        /// A PEM file with further CAs to trust, for the relay and the mailbox.
        ca: Option<PathBuf>,
        /// How bounces, complaints and replies come back.
        #[serde(flatten)]
        inbound: Box<SmtpInboundConfig>,
    },
}

/// How an SMTP provider gets OAuth 2.0 tokens, for its relay and its mailbox.
#[derive(Debug, Clone, Default, Serialize)]
pub struct SmtpOAuthConfig {
    /// The token endpoint.
    pub oauth_token_url: Option<String>,
    /// The client's id.
    pub oauth_client_id: Option<String>,
    /// The client's secret.
    #[serde(serialize_with = "masked_if_set")]
    pub oauth_client_secret: Option<Secret>,
    /// The refresh token of a user who has authorised the client.
    #[serde(serialize_with = "masked_if_set")]
    pub oauth_refresh_token: Option<Secret>,
    /// The JSON key of a Google service account, instead of a client.
    #[serde(serialize_with = "masked_if_set")]
    pub oauth_service_account: Option<Secret>,
    /// The scope to request.
    pub oauth_scope: Option<String>,
}

impl SmtpOAuthConfig {
    /// Returns the keys, or `None` if none of them is set.
    pub fn keys(&self) -> Option<MailOAuthConfig<'_>> {
        let keys = MailOAuthConfig {
            token_url: self.oauth_token_url.as_deref(),
            client_id: self.oauth_client_id.as_deref(),
            client_secret: self.oauth_client_secret.as_ref(),
            refresh_token: self.oauth_refresh_token.as_ref(),
            service_account: self.oauth_service_account.as_ref(),
            scope: self.oauth_scope.as_deref(),
        };
        let has_text = keys.token_url.or(keys.client_id).or(keys.scope).is_some();
        let has_secret = keys.client_secret.or(keys.refresh_token).or(keys.service_account).is_some();
        (has_text || has_secret).then_some(keys)
    }
}

/// The ways in which the answers to an SMTP provider's emails reach Baton.
#[derive(Debug, Clone, Default, Serialize)]
pub struct SmtpInboundConfig {
    /// The address for bounces. By default, they go to the sender.
    pub return_path: Option<String>,
    /// The password with which a mail server posts emails to the provider's webhook.
    #[serde(serialize_with = "masked_if_set")]
    pub webhook_password: Option<Secret>,
    /// The IMAP server of a mailbox to read.
    pub imap_host: Option<String>,
    /// Its port, by default 993.
    pub imap_port: Option<u16>,
    /// The mailbox's user, by default the relay's.
    pub imap_user: Option<String>,
    /// The password of that user. Without it, the mailbox uses OAuth if that is configured, or the relay's password.
    #[serde(serialize_with = "masked_if_set")]
    pub imap_password: Option<Secret>,
    /// The folder, by default `INBOX`.
    pub imap_folder: Option<String>,
}

/// An account at a provider with a recipe.
#[derive(Debug, Clone, Serialize)]
pub struct RecipeConfig {
    /// The name of a built-in recipe, or the path of a file.
    pub recipe: String,
    /// Overrides the recipe's scheme and host.
    pub endpoint: Option<String>,
    /// Overrides the recipe's hosts.
    pub hosts: Option<Vec<String>>,
    /// Overrides the recipe's platforms.
    pub platforms: Option<Vec<String>>,
    /// The reply that confirms a `STOP`.
    pub stop_reply: Option<String>,
    /// The reply that confirms a `START`.
    pub start_reply: Option<String>,
    /// The reply to `HELP`.
    pub help_reply: Option<String>,
    /// The settings that the recipe defines. All are masked, because only the recipe knows which are secret.
    #[serde(flatten, serialize_with = "all_masked")]
    pub keys: BTreeMap<String, Secret>,
}

/// How the connection to a relay is protected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, Default)]
#[serde(rename_all = "snake_case")]
pub enum SmtpSecurity {
    /// TLS from the first byte.
    Tls,
    /// STARTTLS, required.
    #[default]
    StartTls,
    /// None; for a relay on this machine.
    Plaintext,
}

pub(super) fn masked<S: serde::Serializer>(_: &Secret, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str("(hidden)")
}

fn all_masked<S: serde::Serializer>(secrets: &BTreeMap<String, Secret>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(secrets.keys().map(|key| (key, "(hidden)")))
}

#[expect(clippy::ref_option, reason = "serde passes the field by reference")]
pub(super) fn masked_if_set<S: serde::Serializer>(secret: &Option<Secret>, serializer: S) -> Result<S::Ok, S::Error> {
    match secret {
        Some(secret) => masked(secret, serializer),
        None => serializer.serialize_none(),
    }
}

/// The providers of one channel.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ChannelConfig {
    /// The providers to try, in order.
    pub providers: Vec<String>,
}
