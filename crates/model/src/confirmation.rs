//! Double opt-in: a consent that counts only after the recipient of a message has confirmed it.

use crate::taxonomy::ChannelKind;
use crate::text_id::{PurposeId, TopicId};

/// What the message ids of a confirmation's events begin with. However late they come again, they are duplicates.
pub const EVENT_ID: &str = "double opt-in by ";

/// What a customer agrees to on the page behind `message.confirm_url`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Confirmation {
    /// The purpose that the customer consents to.
    pub purpose: PurposeId,
    /// A topic that the customer also subscribes to.
    #[serde(default)]
    pub topic: Option<TopicId>,
}

/// The trait with the address that a confirmation proves; `None` for a type of channel that cannot carry one.
pub fn proven_trait(kind: ChannelKind) -> Option<&'static str> {
    match kind {
        ChannelKind::Email => Some("email"),
        ChannelKind::Sms | ChannelKind::Whatsapp => Some("phone"),
        _ => None,
    }
}
