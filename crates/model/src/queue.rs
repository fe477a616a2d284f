//! The queues of a shard's outbox, in which sends (outgoing messages) wait for a delivery attempt. Each channel and
//! category has its own queue, so that they do not delay each other.

use std::collections::BTreeSet;

use crate::send::Category;
use crate::text_id::{ChannelId, JourneyId};

/// Identifies a queue. A more urgent category compares as greater.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum QueueId {
    /// The sends whose rows name no queue, as rows of layout version 1 do.
    Unnamed,
    /// Emails with attachments, which are separate so that their downloads delay no other message.
    Attachments(Category, ChannelId),
    /// The sends of one category on one channel.
    Named(Category, ChannelId),
}

/// A set of queues, empty by default.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QueueSet {
    /// Every queue, including those that are not known yet.
    All,
    /// Only the listed queues.
    Only(BTreeSet<QueueId>),
}

impl Default for QueueSet {
    fn default() -> Self {
        Self::Only(BTreeSet::new())
    }
}

impl QueueSet {
    /// Returns whether the set contains `queue`.
    pub fn contains(&self, queue: &QueueId) -> bool {
        match self {
            Self::All => true,
            Self::Only(queues) => queues.contains(queue),
        }
    }

    /// Returns whether the set is empty.
    pub fn is_empty(&self) -> bool {
        matches!(self, Self::Only(queues) if queues.is_empty())
    }

    /// Adds a queue.
    pub fn insert(&mut self, queue: QueueId) {
        if let Self::Only(queues) = self {
            queues.insert(queue);
        }
    }

    /// Returns the union of both sets.
    #[must_use]
    pub fn union(&self, others: &Self) -> Self {
        match (self, others) {
            (Self::Only(these), Self::Only(others)) => Self::Only(these | others),
            _ => Self::All,
        }
    }
}

/// The properties of a send that determine which providers can deliver it, and how urgently.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeliveryRoute {
    /// Transactional sends are admitted first.
    pub category: Category,
    /// The channel.
    pub channel: ChannelId,
    /// The sending journey. A provider can hold one journey, and journeys take turns. `None` for a test message.
    pub journey: Option<JourneyId>,
    /// The providers to try, in order; empty means those that the configuration gives the channel.
    pub providers: Vec<String>,
    /// The platform of the device, for a push message.
    pub platform: Option<String>,
    /// Whether a provider has temporarily rejected this send before. Such a send is preferred for probing whether a
    /// paused provider has recovered, so that failed probes are not recorded in other customers' histories.
    pub was_rejected_temporarily: bool,
    /// The provider at which this send last timed out. The others are tried first.
    pub avoided: Option<String>,
}

impl DeliveryRoute {
    /// Creates the route of a message that is sent at once: a test, a reply to a keyword, or a request for a catalog
    /// item.
    pub fn urgent(channel: ChannelId, providers: Vec<String>) -> Self {
        Self {
            category: Category::Transactional,
            channel,
            journey: None,
            providers,
            platform: None,
            was_rejected_temporarily: false,
            avoided: None,
        }
    }
}
