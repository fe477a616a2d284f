//! Double opt-in: a consent that counts only after the recipient of a message has confirmed it.

use crate::taxonomy::ChannelKind;
use crate::text_id::{PurposeId, TopicId};

/// The prefix of the `message_id` and of the `source` of confirmation events.
pub const CONFIRMATION_ID_PREFIX: &str = "double opt-in by ";

/// The prefix of the id of a pending sign-up, which is stored like a customer but has no address in its profile.
pub const SIGN_UP_PREFIX: &str = "baton-sign-up:";

/// The prefix of the `message_id` of the events that give a confirmed subscriber their traits.
pub const SIGN_UP_ID_PREFIX: &str = "sign-up ";

/// How long a pending sign-up is kept, which is a day longer than its link works.
pub const SIGN_UP_DAYS: u32 = 8;

/// What a customer agrees to on the page behind `message.confirm_url`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Confirmation {
    /// The purpose that the customer consents to.
    pub purpose: PurposeId,
    /// A topic that the customer also subscribes to.
    #[serde(default)]
    pub topic: Option<TopicId>,
    /// If `true`, the topic gets a public sign-up form, which starts this journey. The message goes to the address that
    /// was entered. Requires `topic`, an email channel and `entry: {api: true}`.
    #[serde(default)]
    pub form: bool,
    /// If `true`, the form also asks for a first name. It becomes the trait `first_name` of a subscriber who has none.
    #[serde(default)]
    pub ask_name: bool,
    /// The URL of the page that follows the form, in place of Baton's request to check the inbox.
    #[serde(default)]
    pub redirect: Option<String>,
}

/// Returns the trait whose address a confirmation on this channel type verifies; `None` if the type does not support
/// confirmations.
pub fn proven_trait(kind: ChannelKind) -> Option<&'static str> {
    match kind {
        ChannelKind::Email => Some("email"),
        ChannelKind::Sms | ChannelKind::Whatsapp => Some("phone"),
        _ => None,
    }
}

/// Whether an opt-in is about a type of channel. A double opt-in is only about the one on which it was confirmed.
pub fn covers_channel(confirmed_on: Option<ChannelKind>, kind: ChannelKind) -> bool {
    confirmed_on.is_none_or(|confirmed| confirmed == kind.suppression_kind())
}

/// Normalises the spellings that usually reach one inbox: `ada+news@` becomes `ada@`. Gmail also ignores dots.
pub fn normalise_mailbox(email: &str) -> String {
    let (local, domain) = email.rsplit_once('@').unwrap_or((email, ""));
    let local = local.split('+').next().unwrap_or_default();
    if matches!(domain, "gmail.com" | "googlemail.com") {
        format!("{}@gmail.com", local.replace('.', ""))
    } else {
        format!("{local}@{domain}")
    }
}
