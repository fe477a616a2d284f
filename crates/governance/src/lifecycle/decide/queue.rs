//! The order in which a customer's sends (one for each message and channel) go through the policy checks: by priority,
//! then by creation time, then by id. The sends of a message with `strategy: all` stay together, in the order of its
//! channels.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use baton_model::ids::{ClusterId, SendId};
use baton_model::send::OutboundMessage;
use jiff::Timestamp;

use crate::message::{ChannelStrategy, MessageSpec};

/// A priority queue of the sends that are waiting to be checked.
#[derive(Debug)]
pub(super) struct SendQueue {
    cluster: ClusterId,
    waiting: BTreeMap<SortKey, OutboundMessage>,
}

/// A send's position in the queue. The fields are compared in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SortKey {
    priority: Reverse<u8>,
    decided_at: Timestamp,
    /// The id of the first channel's send if the message goes to all its channels, or else the send's own id.
    group: SendId,
    channel_index: usize,
    id: SendId,
}

impl SendQueue {
    /// Creates an empty queue. `cluster` is needed to derive send ids.
    pub fn new(cluster: ClusterId) -> Self {
        Self { cluster, waiting: BTreeMap::new() }
    }

    /// Adds a send. A send that is already queued keeps its position.
    pub fn push(&mut self, send: OutboundMessage, message: Option<&MessageSpec<'_>>) {
        self.waiting.insert(self.sort_key(&send, message), send);
    }

    /// Removes and returns the send to check next.
    pub fn pop(&mut self) -> Option<OutboundMessage> {
        self.waiting.pop_first().map(|(_, send)| send)
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    fn sort_key(&self, send: &OutboundMessage, message: Option<&MessageSpec<'_>>) -> SortKey {
        let channels =
            message.filter(|message| message.strategy == ChannelStrategy::All).map_or(&[][..], |all| all.channels);
        let id_on = |channel| SendId::derive(self.cluster, send.enrolment, &send.kind.step, send.visit, channel);
        let group = channels.first().map_or(send.id, id_on);
        let channel_index = channels.iter().position(|channel| *channel == send.kind.channel).unwrap_or(0);
        SortKey {
            priority: Reverse(send.kind.priority),
            decided_at: send.decided_at,
            group,
            channel_index,
            id: send.id,
        }
    }
}
