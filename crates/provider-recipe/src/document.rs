//! The YAML structure of a provider recipe.

use std::collections::BTreeMap;

use baton_model::send::MessageStatus;
use baton_model::taxonomy::ChannelKind;
use baton_model::value::Value;
use baton_rules::OneOrMany;
use serde::Deserialize;

use crate::auth::RecipeAuth;

/// A recipe that is deserialised but not yet compiled.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RecipeDocument {
    pub channel: Option<ChannelKind>,
    #[serde(default)]
    pub needs: Vec<String>,
    /// The optional account settings, with their defaults.
    #[serde(default)]
    pub optional: BTreeMap<String, Value>,
    /// The secret settings, in addition to those that `auth` refers to.
    #[serde(default)]
    pub secrets: Vec<String>,
    /// A boolean, or how long the provider keeps a key.
    #[serde(default)]
    pub idempotent: Value,

    #[serde(default)]
    pub reserved_data: Vec<String>,
    #[serde(default)]
    pub platforms: Vec<String>,
    #[serde(default)]
    pub hosts: Vec<String>,
    pub own_tracking: Option<String>,
    pub request: Option<RequestDocument>,
    /// A recipe for syncs has these instead of `channel` and `request`.
    pub add: Option<RequestDocument>,
    pub remove: Option<RequestDocument>,
    #[serde(default)]
    pub member_keys: Vec<String>,
    #[serde(default)]
    pub both_addresses: bool,
    pub answers: Vec<ResponseRuleDocument>,
    pub outcomes: Option<OutcomesDocument>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RequestDocument {
    pub post: Option<String>,
    pub put: Option<String>,
    pub get: Option<String>,
    pub patch: Option<String>,
    pub delete: Option<String>,
    pub batch: Option<usize>,
    pub auth: Option<RecipeAuth>,
    #[serde(default)]
    pub headers: BTreeMap<String, Value>,
    pub json: Option<Value>,
    pub form: Option<Value>,
    pub files: Option<String>,
}

/// An entry of `answers`: a condition, and one classification. Its value is an expression for the message id or reason,
/// or `true`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResponseRuleDocument {
    pub when: String,
    pub accepted: Option<Value>,
    pub refused: Option<Value>,
    pub address_is_bad: Option<Value>,
    pub opted_out: Option<Value>,
    pub our_fault: Option<Value>,
    pub throttled: Option<Value>,
    pub postponed: Option<Value>,
    pub retry: Option<Value>,
    pub unknown: Option<Value>,
    /// The wait before a retry, in seconds.
    pub after: Option<Value>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OutcomesDocument {
    /// Names of verification methods, or signature schemes as in sources. The compiler reads each from the YAML tree
    /// instead.
    #[serde(rename = "verify")]
    pub _verify: Value,
    pub each: Option<String>,
    pub r#ref: Option<OneOrMany<String>>,
    pub id: Option<String>,
    pub at: Option<String>,
    pub detail: Option<String>,
    /// Expressions for the recipient. The first that has a value applies.
    pub recipient: Option<OneOrMany<String>>,
    pub user_agent: Option<String>,
    pub machine: Option<String>,
    #[serde(default)]
    pub events: Vec<ReportRuleDocument>,
    pub replies: Option<RepliesDocument>,
    pub subscribe_url: Option<String>,
    pub answer: Option<WebhookResponseDocument>,
}

/// An entry of `outcomes.events`. Omitted fields default to those of `outcomes`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReportRuleDocument {
    pub when: String,
    pub is: MessageStatus,
    pub r#ref: Option<OneOrMany<String>>,
    pub id: Option<String>,
    pub at: Option<String>,
    pub detail: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RepliesDocument {
    pub each: Option<OneOrMany<String>>,
    pub when: Option<String>,
    /// A whole email, as text or in base64. If it has a value, the fields below are not read.
    pub raw: Option<String>,
    /// The URL of the content, if the webhook lacks it.
    pub fetch: Option<String>,
    pub from: Option<String>,
    pub id: Option<String>,
    /// Expressions for the text. The first that has a value applies.
    pub text: Option<OneOrMany<String>>,
    /// The HTML, which is read if there is no text.
    pub html: Option<String>,
    /// The names of the files, as a list or one on each line.
    pub attachments: Option<String>,
    pub subject: Option<String>,
    pub payload: Option<OneOrMany<String>>,
    pub email_id: Option<String>,
    pub at: Option<String>,
    /// A condition that is true if the provider has replied to the keyword itself.
    pub confirmed: Option<String>,
    /// The keyword that the provider detected in the text.
    pub keyword: Option<String>,
    /// Detects automatic replies: a condition, or the headers of an email.
    pub automatic: Option<String>,
}

/// The response to send to a webhook request.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WebhookResponseDocument {
    pub content_type: String,
    pub body: String,
}
