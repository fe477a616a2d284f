//! The attributes of a send (an outbound message) that follow from its journey step and channel.

use super::Category;
use crate::ids::DefinitionsVersion;
use crate::permission::ContactIntent;
use crate::text_id::{ChannelId, JourneyId, PurposeId, StepId, TemplateId, TopicId};

/// The attributes common to all sends of one message step on one channel. Sends share one copy, because a node keeps
/// millions of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SendAttributes {
    /// The journey.
    pub journey: JourneyId,
    /// The version of the documents from which the step is taken.
    pub version: DefinitionsVersion,
    /// The later version from which the template is taken, if it was corrected.
    pub corrected_in: Option<DefinitionsVersion>,
    /// The message step.
    pub step: StepId,
    /// The channel.
    pub channel: ChannelId,
    /// The template from which the message is rendered.
    pub template: TemplateId,
    /// The category, which determines the checks that apply.
    pub category: Category,
    /// From 0 to 100. The higher priority wins when messages compete under a frequency cap.
    pub priority: u8,
    /// The subscription topic.
    pub topic: Option<TopicId>,
    /// The consent purpose.
    pub purpose: Option<PurposeId>,
    /// The message's role, such as `urgent`.
    pub role: Option<String>,
}

impl SendAttributes {
    /// The role of every message whose step sets `to`, and so names a recipient other than the customer.
    pub const OTHER_RECIPIENT: &str = "to:other";

    /// Returns the version of the documents from which the template is taken.
    pub fn template_version(&self) -> DefinitionsVersion {
        self.corrected_in.unwrap_or(self.version)
    }

    /// Returns whether the message is a support agent's reply.
    pub fn is_reply(&self) -> bool {
        self.journey.as_str() == crate::conversation::AGENT_REPLY_ID
    }

    /// Returns the attributes that determine which permissions the message needs.
    pub fn contact_intent(&self) -> ContactIntent {
        ContactIntent { category: self.category, purpose: self.purpose.clone(), topic: self.topic.clone() }
    }

    /// Returns whether the customer is the recipient. If not, what happens to the message says nothing about them.
    pub fn is_to_customer(&self) -> bool {
        self.role.as_deref() != Some(Self::OTHER_RECIPIENT)
    }
}
