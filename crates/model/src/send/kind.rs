//! The part of a send that follows from its step and channel.

use super::Category;
use crate::ids::DefinitionsVersion;
use crate::permission::Contact;
use crate::text_id::{ChannelId, JourneyId, PurposeId, StepId, TemplateId, TopicId};

/// What all sends of a message step on one channel have in common. A node keeps millions of sends, so they share it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SendKind {
    /// The journey.
    pub journey: JourneyId,
    /// The version of the documents under which the enrolment runs.
    pub version: DefinitionsVersion,
    /// The message step.
    pub step: StepId,
    /// Where it goes.
    pub channel: ChannelId,
    /// What it is rendered from.
    pub template: TemplateId,
    /// Which checks apply.
    pub category: Category,
    /// 0–100; higher wins arbitration.
    pub priority: u8,
    /// The topic it belongs to.
    pub topic: Option<TopicId>,
    /// The purpose it serves.
    pub purpose: Option<PurposeId>,
    /// The message's role, such as `urgent`.
    pub role: Option<String>,
}

impl SendKind {
    /// The role of every message whose step has `to`.
    pub const OTHER_RECIPIENT: &str = "to:other";

    /// Whether an agent has written it in a conversation.
    pub fn is_reply(&self) -> bool {
        self.journey.as_str() == crate::conversation::REPLY
    }

    /// What it needs permission for.
    pub fn contact(&self) -> Contact {
        Contact { category: self.category, purpose: self.purpose.clone(), topic: self.topic.clone() }
    }

    /// Whether the customer is the recipient. If not, what happens to the message says nothing about them.
    pub fn is_to_customer(&self) -> bool {
        self.role.as_deref() != Some(Self::OTHER_RECIPIENT)
    }
}
