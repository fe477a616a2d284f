//! Classifies a provider's response with the rules under a recipe's `answers`. The first matching rule applies.

use std::time::Duration;

use baton_model::value::Value;

use crate::expression::RecipeExpression;

/// What a provider's response means for the message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResponseClass {
    /// The provider accepted the message.
    Accepted,
    /// The provider refused the message permanently.
    Refused,
    /// No message to this address will ever be accepted.
    InvalidAddress,
    /// The recipient has opted out at the provider.
    OptedOut,
    /// No message will be accepted until the account is fixed.
    AccountProblem,
    /// The provider wants fewer requests.
    Throttled,
    /// The message was not accepted, because this recipient is getting too many at the moment.
    Postponed,
    /// The message was not accepted, because the provider is failing.
    Retry,
    /// The message may or may not have been accepted.
    Unknown,
}

/// A provider's response, as recipe expressions see it.
#[derive(Debug, Clone)]
pub struct HttpResponse {
    /// Its status.
    pub status: u16,
    /// The headers, by lower-case name.
    pub headers: Value,
    /// The body as JSON, or as a string if it is not JSON.
    pub body: Value,
}

/// The result of the rule that matched a response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResponseVerdict {
    /// What the response means for the message.
    pub class: ResponseClass,
    /// The provider's id of the message, or its reason.
    pub detail: Option<String>,
    /// How long to wait if the response has no `Retry-After`.
    pub after: Option<Duration>,
}

/// A compiled entry of a recipe's `answers`.
#[derive(Debug, Clone)]
pub(crate) struct ResponseRule {
    pub when: RecipeExpression,
    pub class: ResponseClass,
    pub detail: Option<RecipeExpression>,
    pub after: Option<RecipeExpression>,
}

impl ResponseRule {
    /// Returns `None` if the rule does not match. An acceptance without the expected message id does not match, because
    /// the 200 may come from a proxy.
    pub(crate) fn verdict(&self, values: &[&Value]) -> Option<ResponseVerdict> {
        if !self.when.is_true(values) {
            return None;
        }
        let detail = self.detail.as_ref().map(|detail| detail.text(values));
        if self.class == ResponseClass::Accepted && detail == Some(None) {
            return None;
        }
        let seconds = self.after.as_ref().and_then(|after| after.text(values)?.trim().parse().ok());
        let after = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        Some(ResponseVerdict { class: self.class, detail: detail.flatten(), after })
    }
}
