//! The `scope` of a frequency cap or a minimum gap, which selects the messages that are counted together.

use baton_model::send::{Category, OutboundMessage};
use baton_model::text_id::{ChannelId, TopicId};
use serde::Deserialize;

/// Which of a customer's messages a frequency cap or a gap considers together.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(
    untagged,
    expecting = "invalid scope: expected `global`, `channel`, `category`, `topic`, `{channel: <id>}` or `{topic: <id>}`"
)]
#[schemars(rename = "Scope")]
pub(crate) enum MessageScope {
    Same(ScopeGrouping),
    Only(ScopeFilter),
}

/// What the messages of a scope have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline)]
pub(crate) enum ScopeGrouping {
    /// All messages.
    Global,
    /// The messages of each channel separately.
    Channel,
    /// The messages of each category separately.
    Category,
    /// The messages of each topic separately.
    Topic,
}

/// The one channel or topic that a scope is restricted to.
// The schema allows a missing id, because the parser reads `{topic: null}` as `topic`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline)]
pub(crate) enum ScopeFilter {
    /// Only the messages on this channel.
    Channel(#[schemars(with = "Option<ChannelId>")] ChannelId),
    /// Only the messages with this topic.
    Topic(#[schemars(with = "Option<TopicId>")] TopicId),
}

impl Default for MessageScope {
    fn default() -> Self {
        Self::Same(ScopeGrouping::Global)
    }
}

impl MessageScope {
    /// Returns whether the message is within the scope.
    pub fn applies_to(&self, send: &OutboundMessage) -> bool {
        match self {
            Self::Same(_) => true,
            Self::Only(ScopeFilter::Channel(channel)) => send.kind.channel == *channel,
            Self::Only(ScopeFilter::Topic(topic)) => send.kind.topic.as_ref() == Some(topic),
        }
    }

    /// Returns whether `other` is counted together with `send`, which must be within the scope.
    pub fn groups_together(&self, send: &OutboundMessage, other: &OutboundMessage) -> bool {
        match self {
            Self::Same(ScopeGrouping::Global) => true,
            Self::Same(ScopeGrouping::Channel) => other.kind.channel == send.kind.channel,
            Self::Same(ScopeGrouping::Category) => other.kind.category == send.kind.category,
            Self::Same(ScopeGrouping::Topic) => other.kind.topic == send.kind.topic,
            Self::Only(_) => self.applies_to(other),
        }
    }

    /// Describes the messages that are counted together with `send`, as a suffix for `messages`: ` by email`,
    /// ` about offers`.
    pub fn describe(&self, send: &OutboundMessage) -> String {
        let by = |channel: &ChannelId| format!(" by {channel}");
        let about = |topic: &TopicId| format!(" about {topic}");
        match self {
            Self::Same(ScopeGrouping::Global | ScopeGrouping::Category) => String::new(),
            Self::Same(ScopeGrouping::Channel) => by(&send.kind.channel),
            Self::Same(ScopeGrouping::Topic) => send.kind.topic.as_ref().map_or_default(about),
            Self::Only(ScopeFilter::Channel(channel)) => by(channel),
            Self::Only(ScopeFilter::Topic(topic)) => about(topic),
        }
    }
}

/// Returns whether messages of `category` count towards caps and gaps: marketing always, service only if the policy
/// lists it in `extra_categories`, and transactional never.
pub(crate) fn is_category_counted(category: Category, extra_categories: &[Category]) -> bool {
    match category {
        Category::Marketing => true,
        Category::Service => extra_categories.contains(&Category::Service),
        Category::Transactional => false,
    }
}
