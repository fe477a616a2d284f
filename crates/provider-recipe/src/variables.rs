//! The variables that are available in each section of a recipe.

use baton_model::taxonomy::ChannelKind;

const COMMON_VARIABLES: [&str; 9] =
    ["id", "uuid", "category", "to", "ref", "ref_parts", "callback", "deadline", "seconds_to_deadline"];

/// The variable with the copies, custom headers and attachments of an email.
pub(crate) const EXTRAS: &str = "extras";

const EMAIL_VARIABLES: [&str; 14] = [
    EXTRAS,
    "to_lowercase",
    "from",
    "from_address",
    "from_name",
    "from_ascii",
    "from_is_default",
    "reply_to",
    "reply_to_address",
    "subject",
    "text",
    "text_as_html",
    "html",
    "unsubscribe_url",
];

const SHORT_MESSAGE_VARIABLES: [&str; 10] =
    ["to_digits", "title", "body", "body_escaped", "is_gsm", "is_test_send", "data", "data_texts", "held", "device"];

/// The variables of `add` and `remove`.
pub(crate) const LIST_VARIABLES: [&str; 7] = ["id", "uuid", "list", "key_name", "action", "members", "sha256"];

/// The variables of `answers`, which also sees those request variables that these do not shadow.
pub(crate) const RESPONSE_VARIABLES: [&str; 4] = ["status", "headers", "body", "device"];

/// The variables of `outcomes`. `ref` comes from the callback URL.
pub(crate) const WEBHOOK_VARIABLES: [&str; 4] = ["body", "headers", "ref", "item"];

/// The variables of `confirmed`. `word` is the text of the reply in lower case.
pub(crate) const KEYWORD_VARIABLES: [&str; 5] = ["body", "headers", "ref", "item", "word"];

/// Returns the message variables that a request for this channel type can use.
pub fn variables(channel: ChannelKind) -> impl Iterator<Item = &'static str> {
    let own: &[&str] = if channel == ChannelKind::Email { &EMAIL_VARIABLES } else { &SHORT_MESSAGE_VARIABLES };
    COMMON_VARIABLES.into_iter().chain(own.iter().copied())
}
