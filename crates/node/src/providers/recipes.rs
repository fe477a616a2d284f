//! Providers with a recipe, from their configuration.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use baton_channels::http::{HttpConfig, HttpProvider};
use baton_journey::nearest::{nearest, one_of};
use baton_journey::source::Source;
use baton_recipe::{Account, AccountError, Keyword, Recipe, built_in};

use super::{CONNECT_TIMEOUT, ProviderError, wrong};
use crate::config::RecipeConfig;

/// An account, and what it answers to keywords.
pub(crate) struct RecipeAccount {
    pub(crate) account: Arc<Account>,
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
                "is `http`, whose name stands in URLs: call the provider by letters, digits, `-` and `_`",
            ));
        }
        let recipe = recipe(&config.recipe).map_err(|reason| wrong(name, "recipe", reason))?;
        let wrong_key = |AccountError { key, reason }| wrong(name, &key, reason);
        let given = config.keys.iter().map(|(key, value)| (key.as_str(), value.expose())).collect();
        let account = Arc::new(Account::new(recipe, &given).map_err(wrong_key)?);
        let RecipeConfig { endpoint, hosts, platforms, .. } = config.clone();
        let (name, connect_timeout) = (name.to_owned(), CONNECT_TIMEOUT);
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

    /// What can have no effect in the recipe of a provider. A recipe that cannot be read is an error elsewhere.
    pub(crate) fn warnings(config: &RecipeConfig) -> Vec<&'static str> {
        recipe(&config.recipe).map(|recipe| recipe.warnings()).unwrap_or_default()
    }

    /// What answers a keyword; nothing if the operator has written an empty text.
    pub(crate) fn confirmation(&self, keyword: Keyword) -> Option<&str> {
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

/// The recipe of that name, or in that file.
pub(super) fn recipe(written: &str) -> Result<Recipe, String> {
    let text = match built_in().into_iter().find(|(name, _)| name.eq_ignore_ascii_case(written)) {
        Some((_, text)) => text.to_owned(),
        None if written.contains(['/', '.']) => {
            file(written).map_err(|error| format!("names {written}, which cannot be read: {error}"))?
        }
        None => {
            let names = built_in().map(|(name, _)| name);
            let meant = nearest(written, &names).map_or_else(|| one_of(&names), |meant| format!("`{meant}`"));
            return Err(format!("is `{written}`: write {meant}, or the path of a file"));
        }
    };
    let faults = |errors: Vec<_>| errors.iter().fold("is wrong:".to_owned(), |all, error| format!("{all}\n{error}"));
    Recipe::read(written, &text).map_err(faults)
}

fn file(path: &str) -> std::io::Result<String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(Source::BYTES_MAX as u64).read_to_end(&mut bytes)?;
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    text.ok_or_else(|| std::io::Error::other("it is not UTF-8; save it with that encoding"))
}
