//! A recipe with what the operator gives for it.

use std::collections::BTreeMap;

use baton_journey::suggestions::{closest_name, one_of};
use baton_model::value::{Fields, Value};

use crate::answers::{HttpAnswer, Verdict};
use crate::recipe::{Key, Recipe};
use crate::request::HttpRequest;
use crate::variables::OF_ANSWERS;

/// One account at a provider. It has no `Debug`, for the sake of its secrets.
pub struct Account {
    /// How it is asked.
    pub recipe: Recipe,
    values: Fields,
}

/// A key of an account is wrong. No value is repeated.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{key} {reason}")]
pub struct AccountError {
    /// Which.
    pub key: String,
    /// What is wrong and what to write, as it follows the key.
    pub reason: String,
}

impl AccountError {
    /// That key is wrong in that way.
    pub fn new(key: &str, reason: impl Into<String>) -> Self {
        Self { key: key.to_owned(), reason: reason.into() }
    }
}

impl Account {
    /// The account with these keys.
    pub fn new(recipe: Recipe, given: &BTreeMap<&str, &str>) -> Result<Self, AccountError> {
        let known: Vec<&str> = recipe.keys.keys().map(String::as_str).collect();
        if let Some(key) = given.keys().find(|key| !known.contains(key)) {
            let meant = closest_name(key, &known).map_or_else(|| one_of(&known), |meant| format!("`{meant}`"));
            return Err(AccountError::new(key, format!("is not a key of this provider's recipe: expected {meant}")));
        }
        let value =
            |(name, key): (&String, &Key)| match (given.get(name.as_str()).filter(|text| !text.trim().is_empty()), key)
            {
                (Some(text), _) => Ok((name.clone(), Value::from(*text))),
                (None, Key::Optional(default)) => Ok((name.clone(), default.clone())),
                (None, Key::Needed) => Err(AccountError::new(name, "is missing: the recipe requires it")),
            };
        let values = recipe.keys.iter().map(value).collect::<Result<_, _>>()?;
        let account = Self { recipe, values };
        account.check_proofs()?;
        Ok(account)
    }

    /// What a key says.
    pub fn value(&self, key: &str) -> Option<&str> {
        self.values.get(key)?.as_str()
    }

    /// What nobody may read.
    pub fn secrets(&self) -> impl Iterator<Item = &str> {
        self.recipe.secrets.iter().filter_map(|key| self.value(key))
    }

    /// The request for a message, whose fields are its [`variables`](crate::variables); the error says what the message lacks.
    pub fn request(&self, message: &Fields) -> Result<HttpRequest, String> {
        let removal =
            self.recipe.list.as_ref().filter(|_| message.get("action").and_then(Value::as_str) == Some("remove"));
        removal
            .map_or(&self.recipe.request, |list| &list.remove)
            .fill(&self.recipe.variables.iter().map(|name| self.variable(name, message)).collect::<Vec<_>>())
    }

    /// What the answer to the request for that message means; `None` if no line takes it.
    pub fn verdict(&self, answer: &HttpAnswer, message: &Fields) -> Option<Verdict> {
        let status = Value::Int(answer.status.into());
        let mut values = vec![&status, &answer.headers, &answer.body, message.get("device").unwrap_or(&Value::Null)];
        let of_request = self.recipe.variables.iter().filter(|name| !OF_ANSWERS.contains(&name.as_str()));
        values.extend(of_request.map(|name| self.variable(name, message)));
        self.recipe.answers.iter().find_map(|line| line.verdict(&values))
    }

    fn variable<'v>(&'v self, name: &str, message: &'v Fields) -> &'v Value {
        message.get(name).or_else(|| self.values.get(name)).unwrap_or(&Value::Null)
    }
}
