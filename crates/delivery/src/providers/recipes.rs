//! Builds recipe providers, whose HTTP API is described in YAML, from their configuration.

use std::sync::Arc;
use std::time::Duration;

use baton_config::{RecipeConfig, read_recipe};
use baton_provider_recipe::{AccountError, ProviderAccount, ReplyKeyword};
use baton_providers::http::{HttpProvider, HttpProviderConfig};

use super::{CONNECT_TIMEOUT, ProviderSetupError, check_name_in_urls, key_error};

/// A provider account, and its configured replies to keywords such as STOP.
pub struct RecipeAccount {
    /// The recipe and its credentials.
    pub account: Arc<ProviderAccount>,
    /// Fetches the content of replies, if the provider's webhook lacks it.
    pub fetcher: Option<HttpProvider>,
    config: RecipeConfig,
}

impl RecipeAccount {
    /// Creates the account and the provider that sends through it.
    pub(super) fn from_config(
        name: &str,
        config: &RecipeConfig,
        timeout: Duration,
    ) -> Result<(Self, HttpProvider), ProviderSetupError> {
        check_name_in_urls(name, "`http`")?;
        let recipe = read_recipe(&config.recipe).map_err(|error| key_error(name, "recipe", error.to_string()))?;
        let wrong_key = |AccountError { key, reason }| key_error(name, &key, reason);
        let given = config.keys.iter().map(|(key, value)| (key.as_str(), value.expose())).collect();
        let account = Arc::new(ProviderAccount::new(recipe, &given).map_err(wrong_key)?);
        let provider = || {
            let RecipeConfig { endpoint, hosts, platforms, .. } = config.clone();
            let provider = HttpProvider::new(HttpProviderConfig {
                name: name.to_owned(),
                account: Arc::clone(&account),
                endpoint,
                hosts,
                platforms,
                connect_timeout: CONNECT_TIMEOUT,
                timeout,
            });
            provider.map_err(wrong_key)
        };
        let fetcher = account.fetches_replies().then(provider).transpose()?;
        let sender = provider()?;
        Ok((Self { account, fetcher, config: config.clone() }, sender))
    }

    /// Returns the reply to a keyword, or `None` if it has none, or the operator configured an empty string.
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
            ReplyKeyword::StopMarketing | ReplyKeyword::ResumeMarketing => return None,
        };
        Some(own.as_deref().unwrap_or(default)).filter(|text| !text.is_empty())
    }
}
