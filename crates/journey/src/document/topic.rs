//! The fields of a `Topic` document, as its author writes them.

use std::collections::BTreeMap;

use baton_model::brand::TopicTranslation;
use baton_model::profile::Subscription;
use baton_model::text_id::{ChannelId, PurposeId, TopicId};

/// The maximum number of characters in a name. A longer one would fill the screen of a phone.
pub(crate) const NAME_MAX: usize = 100;
/// The most characters of a description.
pub(crate) const DESCRIPTION_MAX: usize = 500;

/// A subject that customers subscribe to or unsubscribe from, such as a newsletter. Marketing and service messages with
/// a topic are only sent to its subscribers.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Topic")]
pub struct TopicDocument {
    /// The topic's id, unique among topics.
    pub id: TopicId,
    /// The subscription of a customer who has not made a choice.
    pub default: DefaultSubscription,
    /// The purpose that a customer must have consented to, for the marketing journeys that name none themselves.
    #[serde(default)]
    pub purpose: Option<PurposeId>,
    /// The channels that the topic's messages can use. By default they can use any. If they are of several types,
    /// customers can choose among those on the preferences page.
    #[serde(default)]
    pub channels: Vec<ChannelId>,
    /// The name that customers see on the preferences page.
    #[serde(default)]
    #[schemars(length(min = 1, max = NAME_MAX))]
    pub name: Option<String>,
    /// The description that customers see below the name on the preferences page.
    #[serde(default)]
    #[schemars(length(min = 1, max = DESCRIPTION_MAX))]
    pub description: Option<String>,
    /// Translations of the name and description by language code, such as `de` or `fr-CA`.
    #[serde(default)]
    pub languages: BTreeMap<String, TopicTranslation>,
    /// If `true`, the preferences page does not list the topic, so customers cannot subscribe to it there. They can
    /// still unsubscribe from its messages.
    #[serde(default)]
    pub hidden: bool,
}

/// Whether a topic is opt-out or opt-in.
#[derive(Debug, Clone, Copy, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DefaultSubscription {
    /// Customers receive the topic until they unsubscribe.
    Subscribed,
    /// Customers only receive the topic after they subscribe.
    Unsubscribed,
}

impl From<DefaultSubscription> for Subscription {
    fn from(default: DefaultSubscription) -> Self {
        match default {
            DefaultSubscription::Subscribed => Self::Subscribed,
            DefaultSubscription::Unsubscribed => Self::Unsubscribed,
        }
    }
}
