//! Double opt-in: a consent that counts only after the recipient of a message has confirmed it.

use crate::taxonomy::ChannelKind;
use crate::text_id::{PurposeId, TopicId};

/// The prefix of the `message_id` of confirmation events. A repeat of such an event is a duplicate, however late it
/// arrives.
pub const CONFIRMATION_ID_PREFIX: &str = "double opt-in by ";

/// The prefix of the id of a pending sign-up, which is stored like a customer but has no address in its profile.
pub const SIGN_UP_PREFIX: &str = "baton-sign-up:";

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
