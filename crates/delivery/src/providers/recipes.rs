//! Providers with a recipe, from their configuration.

use std::sync::Arc;
use std::time::Duration;

use baton_config::{RecipeConfig, read_recipe};
use baton_provider_recipe::{Account, AccountError, Keyword};
use baton_providers::http::{HttpConfig, HttpProvider};

use super::{CONNECT_TIMEOUT, ProviderError, wrong};

/// An account, and what it answers to keywords.
pub struct RecipeAccount {
    /// The recipe and its credentials.
    pub account: Arc<Account>,
    config: RecipeConfig,
}

impl RecipeAccount {
    /// The account of a provider, and what asks it.
    pub(super) fn of(
        name: &str,
        config: &RecipeConfig,
        timeout: Duration,
    ) -> Result<(Self, HttpProvider), ProviderError> {
        if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            return Err(wrong(
                name,
                "type",
                "is `http`, so the provider's name appears in URLs: use only letters, digits, `-` and `_` in the name",
            ));
        }
        let recipe = read_recipe(&config.recipe).map_err(|reason| wrong(name, "recipe", reason))?;
        let wrong_key = |AccountError { key, reason }| wrong(name, &key, reason);
        let given = config.keys.iter().map(|(key, value)| (key.as_str(), value.expose())).collect();
        let account = Arc::new(Account::new(recipe, &given).map_err(wrong_key)?);
        let RecipeConfig { endpoint, hosts, platforms, .. } = config.clone();
        let name = name.to_owned();
        let connect_timeout = CONNECT_TIMEOUT;
        let provider = HttpProvider::new(HttpConfig {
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

    /// What answers a keyword; nothing if the operator has written an empty text.
    pub fn confirmation(&self, keyword: Keyword) -> Option<&str> {
        let (own, default) = match keyword {
            Keyword::Stop => (
                &self.config.stop_reply,
                "You are unsubscribed and will get no more messages. Reply START to get them again.",
            ),
            Keyword::Start => (&self.config.start_reply, "You will get our messages again. Reply STOP to unsubscribe."),
            Keyword::Help => (&self.config.help_reply, "Reply STOP to unsubscribe, or START to get messages again."),
        };
        Some(own.as_deref().unwrap_or(default)).filter(|text| !text.is_empty())
    }
}
