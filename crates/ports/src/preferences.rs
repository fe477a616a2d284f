//! What customers themselves say about the topics that they get: links in their messages, and the page behind them.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::ids::SendId;
use baton_model::suppression::CanonicalAddress;
use baton_model::text_id::{CustomerId, TopicId};
use futures::future::BoxFuture;

/// Makes the links of messages.
pub trait UnsubscribeLinks: Send + Sync {
    /// Where the customer unsubscribes from the topic of a send, which went to `address`, and sees all other topics. The same for each
    /// attempt; `None` if no such page is configured.
    fn link(
        &self,
        customer: &CustomerId,
        topic: &TopicId,
        send: SendId,
        address: Option<&CanonicalAddress>,
    ) -> Option<String>;

    /// Where the customer gives that answer to the question of a send; `None` if no such page is configured.
    fn answer_link(&self, customer: &CustomerId, send: SendId, answer: u8) -> Option<String>;
}

/// Answers whoever follows a link. A link is the part of its address that names the customer and the topic, as it came.
pub trait Preferences: Send + Sync {
    /// What the customer gets.
    fn read(&self, link: String) -> BoxFuture<'_, Result<Choices, PreferencesError>>;

    /// Does what the customer wants, and says what they get from now on. Asked again, it changes nothing.
    fn change(&self, link: String, wish: Wish) -> BoxFuture<'_, Result<Choices, PreferencesError>>;
}

/// What a customer wants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wish {
    /// No more of the link's topic, said in their mail program.
    OneClick,
    /// The same, said on the page.
    Unsubscribe,
    /// No more of any topic.
    UnsubscribeFromAll,
    /// These topics, or not. Others stay as they are.
    Choose(BTreeMap<TopicId, bool>),
}

/// What a customer gets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Choices {
    /// The topic of the message whose link was followed.
    pub topic: TopicChoice,
    /// Every published topic, by name.
    pub topics: Vec<TopicChoice>,
    /// Why the customer got that message, if its journey says so.
    pub why: Option<String>,
}

/// A topic, and whether a customer gets it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicChoice {
    /// Which.
    pub id: TopicId,
    /// How customers read it.
    pub name: String,
    /// What it is; empty if nobody wrote it.
    pub description: String,
    /// Whether the customer gets it.
    pub subscribed: bool,
}

/// Why a link was not answered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PreferencesError {
    /// This cluster did not make it, or it was changed or cut on its way.
    #[error("this link is invalid or was not issued by this cluster")]
    Link,
    /// Nobody can answer now. The wish may have been taken; saying it again does no harm.
    #[error("{reason}")]
    Unavailable {
        /// Why, for whoever runs the node.
        reason: String,
        /// When it makes sense to try again.
        after: Duration,
    },
}
