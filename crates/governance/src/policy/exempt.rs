//! The `exempt` field, which excludes some messages from a policy check.

use baton_model::send::{Category, OutboundMessage};
use baton_model::text_id::{ChannelId, JourneyId, TopicId};
use serde::Deserialize;

/// Messages that a check does not apply to. A message is exempt if it matches any entry of any list.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[schemars(rename = "Exemptions")]
pub struct Exempt {
    /// Exempts the messages of these journeys.
    pub journeys: Vec<JourneyId>,
    /// Exempts messages with these topics.
    pub topics: Vec<TopicId>,
    /// Exempts messages on these channels.
    pub channels: Vec<ChannelId>,
    /// Exempts messages with these roles.
    pub roles: Vec<String>,
    /// Exempts messages in these categories.
    pub categories: Vec<Category>,
}

impl Exempt {
    /// Returns whether the message is exempt.
    pub(crate) fn covers(&self, send: &OutboundMessage) -> bool {
        self.journeys.contains(&send.kind.journey)
            || self.channels.contains(&send.kind.channel)
            || self.categories.contains(&send.kind.category)
            || send.kind.topic.as_ref().is_some_and(|topic| self.topics.contains(topic))
            || send.kind.role.as_ref().is_some_and(|role| self.roles.contains(role))
    }
}
