//! Deserialises a provider. The keys of all provider types are read into one struct, and the `type` then selects those
//! that apply.
//!
//! A flattened, tagged enum would not work: serde would first buffer the values with guessed types, which turns a
//! password of digits into a number.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use baton_providers::Secret;
use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::delivery::{ProviderKind, ProviderSection, RecipeConfig, SmtpInboundConfig, SmtpOAuthConfig, SmtpSecurity};

/// The default timeout of a delivery attempt.
const TIMEOUT_SECONDS: u64 = 10;

/// The default timeout for an SMTP relay, which may check an email for this long before it responds (RFC 5321
/// §4.5.3.2).
const SMTP_TIMEOUT_SECONDS: u64 = 600;

/// The value of the key `type`.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum ProviderType {
    File,
    Webhook,
    Call,
    Smtp,
    Http,
}

/// Every key that some provider has.
#[derive(Debug, Deserialize)]
struct ProviderKeys {
    r#type: ProviderType,
    in_flight_max: Option<u32>,
    per_second: Option<f64>,
    timeout_seconds: Option<u64>,
    only_to: Option<Vec<String>>,
    path: Option<PathBuf>,
    url: Option<String>,
    secret: Option<Secret>,
    hosts: Option<Vec<String>>,
    authorization: Option<Secret>,
    host: Option<String>,
    port: Option<u16>,
    security: Option<SmtpSecurity>,
    user: Option<String>,
    password: Option<Secret>,
    oauth_token_url: Option<String>,
    oauth_client_id: Option<String>,
    oauth_client_secret: Option<Secret>,
    oauth_refresh_token: Option<Secret>,
    oauth_service_account: Option<Secret>,
    oauth_scope: Option<String>,
    from: Option<String>,
    hello_name: Option<String>,
    ca: Option<PathBuf>,
    return_path: Option<String>,
    webhook_password: Option<Secret>,
    imap_host: Option<String>,
    imap_port: Option<u16>,
    imap_user: Option<String>,
    imap_password: Option<Secret>,
    imap_folder: Option<String>,
    recipe: Option<String>,
    endpoint: Option<String>,
    platforms: Option<Vec<String>>,
    stop_reply: Option<String>,
    start_reply: Option<String>,
    help_reply: Option<String>,
    /// The keys that only a recipe defines. The deserialiser yields only strings, lists and tables, so no type is
    /// guessed.
    #[serde(flatten)]
    others: BTreeMap<String, Value>,
}

impl ProviderKeys {
    /// Builds the provider's configuration. The error is the name of a missing key.
    fn into_provider(self) -> Result<ProviderSection, &'static str> {
        let timeout_seconds = self.timeout_seconds.unwrap_or(match self.r#type {
            ProviderType::Smtp => SMTP_TIMEOUT_SECONDS,
            ProviderType::File | ProviderType::Webhook | ProviderType::Call | ProviderType::Http => TIMEOUT_SECONDS,
        });
        let in_flight_max = self.in_flight_max.unwrap_or(32);
        let per_second = self.per_second;
        let only_to = self.only_to.clone();
        let kind = match self.r#type {
            ProviderType::Http => ProviderKind::Http(self.recipe()?),
            ProviderType::File => ProviderKind::File { path: self.path.ok_or("path")? },
            ProviderType::Webhook => {
                ProviderKind::Webhook { url: self.url.ok_or("url")?, secret: self.secret.ok_or("secret")? }
            }
            ProviderType::Call => {
                ProviderKind::Call { hosts: self.hosts.ok_or("hosts")?, authorization: self.authorization }
            }
            ProviderType::Smtp => ProviderKind::Smtp {
                host: self.host.ok_or("host")?,
                port: self.port.ok_or("port")?,
                security: self.security.unwrap_or_default(),
                user: self.user,
                password: self.password,
                oauth: Box::new(SmtpOAuthConfig {
                    oauth_token_url: self.oauth_token_url,
                    oauth_client_id: self.oauth_client_id,
                    oauth_client_secret: self.oauth_client_secret,
                    oauth_refresh_token: self.oauth_refresh_token,
                    oauth_service_account: self.oauth_service_account,
                    oauth_scope: self.oauth_scope,
                }),
                from: self.from.ok_or("from")?,
                hello_name: self.hello_name,
                ca: self.ca,
                inbound: Box::new(SmtpInboundConfig {
                    return_path: self.return_path,
                    webhook_password: self.webhook_password,
                    imap_host: self.imap_host,
                    imap_port: self.imap_port,
                    imap_user: self.imap_user,
                    imap_password: self.imap_password,
                    imap_folder: self.imap_folder,
                }),
            },
        };
        Ok(ProviderSection { in_flight_max, per_second, timeout_seconds, only_to, kind })
    }

    /// Builds the configuration of a recipe, whose keys may have the same names as those of other provider types.
    fn recipe(self) -> Result<RecipeConfig, &'static str> {
        let Self { recipe, endpoint, hosts, platforms, stop_reply, start_reply, help_reply, .. } = self;
        let path = self.path.map(|path| path.display().to_string());
        let texts = [
            ("path", path),
            ("url", self.url),
            ("host", self.host),
            ("user", self.user),
            ("oauth_token_url", self.oauth_token_url),
            ("oauth_client_id", self.oauth_client_id),
            ("oauth_scope", self.oauth_scope),
            ("from", self.from),
            ("hello_name", self.hello_name),
            ("ca", self.ca.map(|path| path.display().to_string())),
            ("return_path", self.return_path),
            ("imap_host", self.imap_host),
            ("imap_port", self.imap_port.map(|port| port.to_string())),
            ("imap_user", self.imap_user),
            ("imap_folder", self.imap_folder),
        ];
        let secrets = [
            ("secret", self.secret),
            ("authorization", self.authorization),
            ("password", self.password),
            ("oauth_client_secret", self.oauth_client_secret),
            ("oauth_refresh_token", self.oauth_refresh_token),
            ("oauth_service_account", self.oauth_service_account),
            ("webhook_password", self.webhook_password),
            ("imap_password", self.imap_password),
        ];
        let known = texts.map(|(key, text)| (key, text.map(Secret::new))).into_iter().chain(secrets);
        let text = |value: Value| Secret::new(value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        let others = self.others.into_iter().map(|(key, value)| (key, text(value)));
        let keys = known.filter_map(|(key, secret)| Some((key.to_owned(), secret?))).chain(others).collect();
        Ok(RecipeConfig {
            recipe: recipe.ok_or("recipe")?,
            endpoint,
            hosts,
            platforms,
            stop_reply,
            start_reply,
            help_reply,
            keys,
        })
    }
}

impl<'de> Deserialize<'de> for ProviderSection {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // The newtype makes the reader attribute a missing key to this provider.
        deserializer.deserialize_newtype_struct("ProviderSection", ProviderVisitor)
    }
}

struct ProviderVisitor;

impl<'de> Visitor<'de> for ProviderVisitor {
    type Value = ProviderSection;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the keys of a provider")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<ProviderSection, D::Error> {
        ProviderKeys::deserialize(deserializer)?.into_provider().map_err(D::Error::missing_field)
    }
}
