//! Builds recipe providers, whose HTTP API is described in YAML, from their configuration.

use std::sync::Arc;
use std::time::Duration;

use baton_config::{RecipeConfig, read_recipe};
use baton_provider_recipe::{AccountError, ProviderAccount, ReplyKeyword};
use baton_providers::http::{HttpProvider, HttpProviderConfig};

use super::{CONNECT_TIMEOUT, ProviderSetupError, key_error};

/// A provider account, and its configured replies to keywords such as STOP.
pub struct RecipeAccount {
    /// The recipe and its credentials.
    pub account: Arc<ProviderAccount>,
    config: RecipeConfig,
}

impl RecipeAccount {
    /// Creates the account and the provider that sends through it.
    pub(super) fn from_config(
        name: &str,
        config: &RecipeConfig,
        timeout: Duration,
    ) -> Result<(Self, HttpProvider), ProviderSetupError> {
        if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            return Err(key_error(
                name,
                "type",
                "is `http`, so the provider's name appears in URLs: use only letters, digits, `-` and `_` in the name",
            ));
        }
        let recipe = read_recipe(&config.recipe).map_err(|reason| key_error(name, "recipe", reason))?;
        let wrong_key = |AccountError { key, reason }| key_error(name, &key, reason);
        let given = config.keys.iter().map(|(key, value)| (key.as_str(), value.expose())).collect();
        let account = Arc::new(ProviderAccount::new(recipe, &given).map_err(wrong_key)?);
        let RecipeConfig { endpoint, hosts, platforms, .. } = config.clone();
        let name = name.to_owned();
        let connect_timeout = CONNECT_TIMEOUT;
        let provider = HttpProvider::new(HttpProviderConfig {
            name,
            account: Arc::clone(&account),
            endpoint,
            hosts,
            platforms,
            connect_timeout,
            timeout,
        });
        Ok((Self { account, config: config.clone() }, provider.map_err(wrong_key)?))
    }

    /// Returns the reply to a keyword, or `None` if the operator configured an empty string.
    pub fn confirmation(&self, keyword: ReplyKeyword) -> Option<&str> {
        let (own, default) = match keyword {
            ReplyKeyword::Stop => (
                &self.config.stop_reply,
                "You are unsubscribed and will get no more messages. Reply START to get them again.",
            ),
            ReplyKeyword::Start => {
                (&self.config.start_reply, "You will get our messages again. Reply STOP to unsubscribe.")
            }
            ReplyKeyword::Help => {
                (&self.config.help_reply, "Reply STOP to unsubscribe, or START to get messages again.")
            }
        };
        Some(own.as_deref().unwrap_or(default)).filter(|text| !text.is_empty())
    }
}
