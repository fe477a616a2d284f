//! Providers, and which of them carry which channel.

use std::collections::BTreeMap;
use std::path::PathBuf;

use baton_providers::Secret;
use serde::{Deserialize, Serialize};

/// The `delivery` section.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct DeliveryConfig {
    /// The wait before the second attempt of a send; each further one doubles it. Milliseconds.
    pub retry_wait_ms: u64,
    /// The longest wait between two attempts. Milliseconds.
    pub retry_wait_max_ms: u64,
    /// Attempts of a send, after which it is dead and waits for an operator.
    pub attempts_max: u32,
    /// Of the messages of a channel in a day, so many may bounce before it pauses. Percent.
    pub bounces_percent_max: f64,
    /// The same of complaints.
    pub complaints_percent_max: f64,
    /// The country of national phone numbers whose customer has none, such as `DE`.
    pub default_country: Option<String>,
    /// The accounts at providers, by name.
    pub providers: BTreeMap<String, ProviderConfig>,
    /// For channels whose document names no providers: the providers to try, in order, by channel.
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
            default_country: None,
            providers: BTreeMap::new(),
            channels: BTreeMap::new(),
        }
    }
}

/// One account at a provider. `provider_keys.rs` reads it.
#[derive(Debug, Clone, Serialize)]
pub struct ProviderConfig {
    /// Attempts in flight at once.
    pub in_flight_max: u32,
    /// Attempts a second, of the whole cluster. Without it each node makes 1,000 at most.
    pub per_second: Option<f64>,
    /// How long one attempt may take. Seconds.
    pub timeout_seconds: u64,
    /// What it speaks.
    #[serde(flatten)]
    pub kind: ProviderKind,
}

/// What a provider speaks.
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
        /// Where to.
        url: String,
        /// `whsec_…`.
        #[serde(serialize_with = "masked")]
        secret: Secret,
    },
    /// Services that journeys ask.
    Call {
        /// The hosts that may be asked, such as `api.example.com`; those that are asked without TLS as `http://localhost:8080`.
        hosts: Vec<String>,
        /// What the header `authorization` says.
        #[serde(serialize_with = "masked_if_there")]
        authorization: Option<Secret>,
    },
    /// An API, as a recipe says.
    Http(RecipeConfig),
    /// A mail relay.
    Smtp {
        /// Its host name.
        host: String,
        /// Its port.
        port: u16,
        /// How the connection is protected.
        security: SmtpSecurity,
        /// Who logs in, if the relay asks; with `password`.
        user: Option<String>,
        /// And with what.
        #[serde(serialize_with = "masked_if_there")]
        password: Option<Secret>,
        /// The sender's mailbox.
        from: String,
        /// Our name, which EHLO says; that of the machine if there is none.
        hello_name: Option<String>,
    },
}

/// An account at a provider with a recipe.
#[derive(Debug, Clone, Serialize)]
pub struct RecipeConfig {
    /// The name of one that the binary has, or the path of a file.
    pub recipe: String,
    /// A scheme and a host in place of the recipe's.
    pub endpoint: Option<String>,
    /// In place of the recipe's.
    pub hosts: Option<Vec<String>>,
    /// In place of the recipe's.
    pub platforms: Option<Vec<String>>,
    /// What confirms a `STOP`.
    pub stop_reply: Option<String>,
    /// What confirms a `START`.
    pub start_reply: Option<String>,
    /// What answers `HELP`.
    pub help_reply: Option<String>,
    /// What the recipe asks for. Only it knows which of them are secret.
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
pub(super) fn masked_if_there<S: serde::Serializer>(secret: &Option<Secret>, serializer: S) -> Result<S::Ok, S::Error> {
    match secret {
        Some(secret) => masked(secret, serializer),
        None => serializer.serialize_none(),
    }
}

/// The providers of one channel.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ChannelConfig {
    /// To try in this order.
    pub providers: Vec<String>,
}
