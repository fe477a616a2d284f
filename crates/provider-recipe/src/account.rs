//! A provider account: a recipe, which describes the provider's HTTP API, with the operator's settings and credentials.

use std::collections::BTreeMap;

use baton_journey::suggestions::{closest_name, one_of};
use baton_model::value::{Fields, Value};

use crate::recipe::{AccountKeySpec, Recipe};
use crate::request::HttpRequest;
use crate::responses::{HttpResponse, ResponseVerdict};
use crate::variables::RESPONSE_VARIABLES;

/// One account at a provider. It does not implement `Debug`, because it contains secrets.
pub struct ProviderAccount {
    /// The description of the provider's API.
    pub recipe: Recipe,
    values: Fields,
}

/// A setting of an account is invalid. The error never quotes its value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{key} {reason}")]
pub struct AccountError {
    /// The name of the setting.
    pub key: String,
    /// The problem and its fix, worded to follow the key in a sentence.
    pub reason: String,
}

impl AccountError {
    /// Creates an error for the setting `key`.
    pub fn new(key: &str, reason: impl Into<String>) -> Self {
        Self { key: key.to_owned(), reason: reason.into() }
    }
}

impl ProviderAccount {
    /// Validates the `given` settings against the recipe, and creates the account.
    pub fn new(recipe: Recipe, given: &BTreeMap<&str, &str>) -> Result<Self, AccountError> {
        let known: Vec<&str> = recipe.keys.keys().map(String::as_str).collect();
        if let Some(key) = given.keys().find(|key| !known.contains(key)) {
            let meant = closest_name(key, &known).map_or_else(|| one_of(&known), |meant| format!("`{meant}`"));
            return Err(AccountError::new(key, format!("is not a key of this provider's recipe: expected {meant}")));
        }
        let value = |(name, key): (&String, &AccountKeySpec)| match (
            given.get(name.as_str()).filter(|text| !text.trim().is_empty()),
            key,
        ) {
            (Some(text), _) => Ok((name.clone(), Value::from(*text))),
            (None, AccountKeySpec::Optional(default)) => Ok((name.clone(), default.clone())),
            (None, AccountKeySpec::Required) => Err(AccountError::new(name, "is missing: the recipe requires it")),
        };
        let values = recipe.keys.iter().map(value).collect::<Result<_, _>>()?;
        let account = Self { recipe, values };
        account.check_webhook_secrets()?;
        Ok(account)
    }

    /// Returns the value of a setting.
    pub fn value(&self, key: &str) -> Option<&str> {
        self.values.get(key)?.as_str()
    }

    /// Returns the values of the secret settings.
    pub fn secrets(&self) -> impl Iterator<Item = &str> {
        self.recipe.secrets.iter().filter_map(|key| self.value(key))
    }

    /// Builds the request from a message's [`variables`](crate::variables).
    pub fn request(&self, message: &Fields) -> Result<HttpRequest, crate::RenderRequestError> {
        let removal =
            self.recipe.list.as_ref().filter(|_| message.get("action").and_then(Value::as_str) == Some("remove"));
        removal
            .map_or(&self.recipe.request, |list| &list.remove)
            .render(&self.recipe.variables.iter().map(|name| self.variable(name, message)).collect::<Vec<_>>())
    }

    /// Classifies the response to the request for `message`. Returns `None` if no rule matches.
    pub fn verdict(&self, response: &HttpResponse, message: &Fields) -> Option<ResponseVerdict> {
        let status = Value::Int(response.status.into());
        let mut values =
            vec![&status, &response.headers, &response.body, message.get("device").unwrap_or(&Value::Null)];
        let of_request = self.recipe.variables.iter().filter(|name| !RESPONSE_VARIABLES.contains(&name.as_str()));
        values.extend(of_request.map(|name| self.variable(name, message)));
        self.recipe.response_rules.iter().find_map(|line| line.verdict(&values))
    }

    fn variable<'v>(&'v self, name: &str, message: &'v Fields) -> &'v Value {
        message.get(name).or_else(|| self.values.get(name)).unwrap_or(&Value::Null)
    }
}
