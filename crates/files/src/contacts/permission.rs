//! Recognises columns that look like permission, although no mapping knows them. An import waits until the user has
//! said what such a column means.

use super::ContactStatus;
use crate::names::{fold, words};

/// A header with one of these parts is about being contacted.
#[rustfmt::skip]
const SUBJECTS: [&str; 20] = [
    "mail", "subscri", "optin", "optedin", "consent", "marketing", "newsletter", "permission", "promo", "advertis",
    "tocontact", "cancontact", "contactable", "communicat", "confirmed", "gdpr", "werbung", "einwillig", "abonn",
    "nieuwsbrief",
];

/// Under a header with one of these parts, a yes or a date marks those who must get nothing.
#[rustfmt::skip]
const REFUSALS: [&str; 18] = [
    "unsub", "optout", "optedout", "donot", "dontcontact", "dnc", "blacklist", "blocklist", "blocked", "suppress",
    "bounce", "complain", "spam", "disabled", "abgemeld", "widerspruch", "désinscri", "désabonn",
];

/// In the header of a topic's column, these words have the same effect.
#[rustfmt::skip]
const LEAVING_WORDS: [&str; 18] = [
    "no", "without", "exclude", "excluded", "stop", "stopped", "mute", "muted", "pause", "paused", "remove", "removed",
    "left", "cancelled", "canceled", "declined", "kein", "keine",
];

/// Under a header that has only these words, a yes is an agreement.
#[rustfmt::skip]
const AGREEMENT_WORDS: [&str; 52] = [
    "accept", "accepted", "accepts", "agreed", "allow", "allowed", "allows", "at", "can", "communications", "confirmed",
    "consent", "consented", "contact", "contactable", "date", "e", "email", "emails", "enabled", "for", "gdpr", "given",
    "has", "in", "is", "list", "mail", "mailing", "marketing", "newsletter", "newsletters", "ok", "opt", "opted",
    "optin", "permission", "preference", "promotions", "receive", "send", "sms", "state", "status", "subscribe",
    "subscribed", "subscriber", "subscription", "text", "to", "wants", "whatsapp",
];

/// How a column may say no.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PermissionHint {
    /// By anything but a yes or a date, as in `marketing_opt_in`.
    Agreement,
    /// By anything but a no or an empty cell, as in `email_disabled`.
    Refusal,
    /// By a word such as `unsubscribed`, among values that are about something else.
    Words,
    /// By a yes or by a no, as in `newsletter_paused`, because the header's words are not known.
    Unclear,
    /// For some topics only, as in `subscription_preferences`.
    Topics,
}

/// A cell, as far as it bears on permission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PermissionValue {
    Empty,
    Answer(bool),
    Status(ContactStatus),
    Date,
    Number,
    Address,
    Other,
}

impl PermissionHint {
    /// Judges a column by its header and by some of its values.
    pub(super) fn of(header: &str, values: &[PermissionValue]) -> Option<Self> {
        let folded = fold(header);
        let words = words(header);
        let has = |parts: &[&str]| parts.iter().any(|part| folded.contains(part));
        let has_word = |wanted: &[&str]| words.iter().any(|word| wanted.contains(&word.as_str()));
        let is_data = values.contains(&PermissionValue::Address) || values.contains(&PermissionValue::Number);
        let has_answers = !is_data
            && values.iter().any(|value| matches!(value, PermissionValue::Answer(_) | PermissionValue::Status(_)));
        let is_agreement = words.iter().all(|word| AGREEMENT_WORDS.contains(&word.as_str()));
        let has_subject = has(&SUBJECTS) || has_word(&["sms", "whatsapp"]);
        if values.is_empty() || has_word(&["verified", "soft", "url", "link", "token", "id", "call", "track", "push"]) {
            None
        } else if is_about_preferences(header) && !is_agreement && !values.contains(&PermissionValue::Date) {
            Some(Self::Topics)
        } else if has(&REFUSALS) {
            let is_negated = has_word(&["not", "never"]) && !has(&["donot"]);
            Some(if is_negated { Self::Unclear } else { Self::Refusal })
        } else if has_subject
            && is_agreement
            && (has_answers || (!is_data && (words.len() > 1 || has(&["consent", "permission", "marketing"]))))
        {
            Some(Self::Agreement)
        } else if has_subject && has_answers {
            Some(Self::Unclear)
        } else {
            values.iter().any(|value| value.is_opt_out()).then_some(Self::Words)
        }
    }
}

impl PermissionValue {
    pub(super) fn is_agreement(self) -> bool {
        matches!(self, Self::Answer(true) | Self::Status(ContactStatus::Subscribed) | Self::Date)
    }

    pub(super) fn is_opt_out(self) -> bool {
        matches!(self, Self::Status(status) if status.cause().is_some())
    }
}

/// Whether a header is about the topics that a contact has chosen.
pub(super) fn is_about_preferences(header: &str) -> bool {
    let folded = fold(header);
    let has = |part: &&str| folded.contains(part);
    ["preferences", "subscriptiongroup", "subscriptions", "consents", "optins", "optouts"].iter().any(has)
        || (has(&"preference") && SUBJECTS.iter().any(has))
        || words(header).iter().any(|word| ["topic", "topics", "prefs"].contains(&word.as_str()))
}

/// Whether a column has yes or no, and a header that names one of the topics.
pub(super) fn answers_topic(header: &str, values: &[PermissionValue], topics: &[String]) -> bool {
    let header_words = words(header);
    let is_named = |topic: &String| {
        let topic_words = words(topic);
        fold(topic) == fold(header) || header_words.windows(topic_words.len().max(1)).any(|it| it == topic_words)
    };
    values.iter().any(|value| matches!(value, PermissionValue::Answer(_))) && topics.iter().any(is_named)
}

/// Whether a yes under this header leaves a topic, as in `Offers opt-out`.
pub(super) fn is_about_leaving(header: &str) -> bool {
    let words = words(header);
    let folded = fold(header);
    let is_negated = words.iter().any(|word| word == "not" || word == "never") && !folded.contains("donot");
    // These may just as well be in the name of a topic.
    let mut parts = REFUSALS.iter().filter(|part| !["bounce", "spam", "dnc"].contains(part));
    !is_negated
        && (parts.any(|part| folded.contains(part)) || words.iter().any(|word| LEAVING_WORDS.contains(&word.as_str())))
}
