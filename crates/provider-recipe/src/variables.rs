//! What the expressions of a recipe can name.

use baton_model::taxonomy::ChannelKind;

const OF_ALL: [&str; 7] = ["id", "uuid", "category", "to", "ref", "ref_parts", "callback"];

/// The variable with the copies, custom headers and attachments of an email.
pub(crate) const EXTRAS: &str = "extras";

const OF_MAILS: [&str; 14] = [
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

const OF_NOTES: [&str; 9] =
    ["to_digits", "title", "body", "body_escaped", "is_gsm", "data", "data_texts", "held", "device"];

/// Those of `add` and `remove`.
pub(crate) const OF_LISTS: [&str; 7] = ["id", "uuid", "list", "key_name", "action", "members", "sha256"];

/// Those of `answers`, which also see the variables of the request that have other names.
pub(crate) const OF_ANSWERS: [&str; 4] = ["status", "headers", "body", "device"];

/// Those of `outcomes`. `ref` is that of the callback address.
pub(crate) const OF_WEBHOOKS: [&str; 4] = ["body", "headers", "ref", "item"];

/// Those of `confirmed`. `word` is the text of the reply in small letters.
pub(crate) const OF_KEYWORDS: [&str; 5] = ["body", "headers", "ref", "item", "word"];

/// What a request can name of a message on such a channel.
pub fn variables(channel: ChannelKind) -> impl Iterator<Item = &'static str> {
    let own: &[&str] = if channel == ChannelKind::Email { &OF_MAILS } else { &OF_NOTES };
    OF_ALL.into_iter().chain(own.iter().copied())
}
