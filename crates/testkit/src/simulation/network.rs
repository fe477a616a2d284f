//! The simulated network between nodes, clients and the provider. It reorders, duplicates and loses messages.

use baton_customer::AttemptOutcome;
use baton_model::text_id::{CustomerId, MessageId};

use super::output::{SimAttempt, SimEventStatus};
use super::raft::{SimRaftMessage, VOTERS};
use crate::seeded::SimRng;

/// On a faulty network, one message in this many is lost, and one in this many is duplicated.
const LOST_ONE_IN: usize = 14;

/// A message in flight.
#[derive(Debug, Clone)]
pub(super) enum SimMessage {
    Raft {
        group: usize,
        from: usize,
        to: usize,
        message: SimRaftMessage,
    },
    Event {
        call: u64,
        group: usize,
        node: usize,
        customer: CustomerId,
        message: MessageId,
    },
    Read {
        call: u64,
        group: usize,
        node: usize,
        customer: CustomerId,
    },
    EventResponse {
        call: u64,
        status: SimEventStatus,
    },
    /// The events that a read returned, or `None` if the node refused it.
    ReadResponse {
        call: u64,
        seen: Option<Vec<MessageId>>,
    },
    Attempt {
        group: usize,
        node: usize,
        boot: u64,
        attempt: SimAttempt,
    },
    AttemptEnded {
        group: usize,
        node: usize,
        boot: u64,
        attempt: SimAttempt,
        outcome: AttemptOutcome,
    },
}

#[derive(Default)]
pub(super) struct SimNetwork {
    in_flight: Vec<SimMessage>,
    /// Cut links, by sender and receiver.
    pub cut: [[bool; VOTERS]; VOTERS],
    pub faulty: bool,
}

impl SimNetwork {
    /// Creates a network that loses and duplicates messages.
    pub fn faulty() -> Self {
        Self { faulty: true, ..Self::default() }
    }

    /// Sends a message. Delivery attempts and their outcomes arrive exactly once, because the outcome already models
    /// network failures.
    pub fn send(&mut self, message: SimMessage, rng: &mut SimRng) {
        let is_reliable = matches!(message, SimMessage::Attempt { .. } | SimMessage::AttemptEnded { .. });
        let cut = matches!(message, SimMessage::Raft { from, to, .. } if self.cut[from][to]);
        if cut || (self.faulty && !is_reliable && rng.once_in(LOST_ONE_IN)) {
            return;
        }
        if self.faulty && !is_reliable && rng.once_in(LOST_ONE_IN) {
            self.in_flight.push(message.clone());
        }
        self.in_flight.push(message);
    }

    /// Removes and returns a random message. Returns `None` if there is none, or if its receiver `sleeps`.
    pub fn take_random(&mut self, rng: &mut SimRng, sleeps: impl Fn(usize) -> bool) -> Option<SimMessage> {
        let index = rng.below(self.in_flight.len().max(1));
        let to = match self.in_flight.get(index)? {
            SimMessage::Raft { to, .. } => Some(*to),
            SimMessage::Event { node, .. } | SimMessage::Read { node, .. } | SimMessage::AttemptEnded { node, .. } => {
                Some(*node)
            }
            SimMessage::EventResponse { .. } | SimMessage::ReadResponse { .. } | SimMessage::Attempt { .. } => None,
        };
        if to.is_some_and(sleeps) {
            return None;
        }
        Some(self.in_flight.swap_remove(index))
    }
}
