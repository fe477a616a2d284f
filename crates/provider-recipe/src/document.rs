//! A recipe as its author writes it.

use std::collections::BTreeMap;

use baton_model::send::MessageStatus;
use baton_model::taxonomy::ChannelKind;
use baton_model::value::Value;
use baton_rules::OneOrMany;
use serde::Deserialize;

use crate::auth::Auth;

/// A recipe of the right form.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RecipeDocument {
    pub channel: Option<ChannelKind>,
    #[serde(default)]
    pub needs: Vec<String>,
    /// Keys that may be left out, with what holds then.
    #[serde(default)]
    pub optional: BTreeMap<String, Value>,
    /// Beside those that `auth` names.
    #[serde(default)]
    pub secrets: Vec<String>,
    /// A boolean, or how long the provider keeps a key.
    #[serde(default)]
    pub idempotent: Value,
    #[serde(default)]
    pub needs_country_code: bool,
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
    pub answers: Vec<AnswerDocument>,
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
    pub auth: Option<Auth>,
    #[serde(default)]
    pub headers: BTreeMap<String, Value>,
    pub json: Option<Value>,
    pub form: Option<Value>,
    pub files: Option<String>,
}

/// `when`, and one meaning with what is kept of the answer: an expression, or `true`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AnswerDocument {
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
    /// Seconds.
    pub after: Option<Value>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OutcomesDocument {
    /// Names, and schemes as sources write them: they are read from the tree, one by one.
    #[serde(rename = "verify")]
    pub _verify: Value,
    pub each: Option<String>,
    pub r#ref: Option<OneOrMany<String>>,
    pub id: Option<String>,
    pub at: Option<String>,
    pub detail: Option<String>,
    /// The first that has a value.
    pub recipient: Option<OneOrMany<String>>,
    pub user_agent: Option<String>,
    pub machine: Option<String>,
    #[serde(default)]
    pub events: Vec<EventDocument>,
    pub replies: Option<RepliesDocument>,
    pub subscribe_url: Option<String>,
    pub answer: Option<ReceiptDocument>,
}

/// What it leaves out is as `outcomes` says.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct EventDocument {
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
    pub each: Option<String>,
    pub when: Option<String>,
    pub from: String,
    pub id: Option<String>,
    /// The first that has a value.
    pub text: Option<OneOrMany<String>>,
    pub subject: Option<String>,
    pub payload: Option<String>,
    pub email_id: Option<String>,
    pub at: Option<String>,
    /// The provider has answered the keyword itself.
    pub confirmed: Option<String>,
    /// The provider's own verdict on the text.
    pub keyword: Option<String>,
    /// A condition, or the headers of a mail.
    pub automatic: Option<String>,
}

/// What a webhook is answered.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReceiptDocument {
    pub content_type: String,
    pub body: String,
}
