//! Which messages a cap or a gap puts together.

use baton_model::send::{Category, OutboundMessage};
use baton_model::text_id::{ChannelId, TopicId};
use serde::Deserialize;

/// Which of a customer's messages a frequency cap or a gap considers together.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(
    untagged,
    expecting = "invalid scope: expected `global`, `channel`, `category`, `topic`, `{channel: <id>}` or `{topic: <id>}`"
)]
pub(crate) enum Scope {
    Same(Same),
    Only(Only),
}

/// What the messages of a scope have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline)]
pub(crate) enum Same {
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
pub(crate) enum Only {
    /// Only the messages on this channel.
    Channel(#[schemars(with = "Option<ChannelId>")] ChannelId),
    /// Only the messages with this topic.
    Topic(#[schemars(with = "Option<TopicId>")] TopicId),
}

impl Default for Scope {
    fn default() -> Self {
        Self::Same(Same::Global)
    }
}

impl Scope {
    /// Whether a message is concerned at all.
    pub fn concerns(&self, send: &OutboundMessage) -> bool {
        match self {
            Self::Same(_) => true,
            Self::Only(Only::Channel(channel)) => send.kind.channel == *channel,
            Self::Only(Only::Topic(topic)) => send.kind.topic.as_ref() == Some(topic),
        }
    }

    /// Whether `other` is put together with `send`, which is concerned.
    pub fn joins(&self, send: &OutboundMessage, other: &OutboundMessage) -> bool {
        match self {
            Self::Same(Same::Global) => true,
            Self::Same(Same::Channel) => other.kind.channel == send.kind.channel,
            Self::Same(Same::Category) => other.kind.category == send.kind.category,
            Self::Same(Same::Topic) => other.kind.topic == send.kind.topic,
            Self::Only(_) => self.concerns(other),
        }
    }

    /// Which messages are put together with `send`, to be read behind `messages`: ` by email`, ` about offers`.
    pub fn words(&self, send: &OutboundMessage) -> String {
        let by = |channel: &ChannelId| format!(" by {channel}");
        let about = |topic: &TopicId| format!(" about {topic}");
        match self {
            Self::Same(Same::Global | Same::Category) => String::new(),
            Self::Same(Same::Channel) => by(&send.kind.channel),
            Self::Same(Same::Topic) => send.kind.topic.as_ref().map(about).unwrap_or_default(),
            Self::Only(Only::Channel(channel)) => by(channel),
            Self::Only(Only::Topic(topic)) => about(topic),
        }
    }
}

/// Whether a message counts towards the caps and gaps of others: marketing always, service only if the policy says so,
/// transactional never.
pub(crate) fn counts(category: Category, also: &[Category]) -> bool {
    match category {
        Category::Marketing => true,
        Category::Service => also.contains(&Category::Service),
        Category::Transactional => false,
    }
}
