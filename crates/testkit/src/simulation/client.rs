//! A simulated client. It sends its events in order, retries each until it is acknowledged, and makes reads in between.

use std::collections::VecDeque;

use baton_model::text_id::{CustomerId, MessageId};

use super::raft::VOTERS;
use crate::seeded::SimRng;

/// A call without a response for this long is abandoned, and its outcome is unknown.
const TIMEOUT_MS: u64 = 200;

/// The longest wait before the next call.
const PAUSE_MS_MAX: usize = 120;

/// One call in this many is a read.
const READS_ONE_IN: usize = 3;

pub(super) struct SimClient {
    /// The events that are not acknowledged yet, in order.
    script: VecDeque<(CustomerId, MessageId)>,
    in_flight: Option<SimCall>,
    next_call_at: u64,
    /// The node to call next. It changes only after a failed call.
    node: usize,
    /// Whether the client continues to read after it has sent all events.
    pub keeps_reading: bool,
    customer_to_read: Option<CustomerId>,
}

/// A call in flight.
pub(super) struct SimCall {
    pub number: u64,
    pub since: u64,
    pub node: usize,
    pub customer: CustomerId,
    pub kind: SimCallKind,
}

/// The request of a call.
pub(super) enum SimCallKind {
    Event(MessageId),
    /// A read that must return these events, because they were acknowledged before it began.
    Read(Vec<MessageId>),
}

impl SimClient {
    pub fn new(script: VecDeque<(CustomerId, MessageId)>) -> Self {
        let reads = script.back().map(|(customer, _)| customer.clone());
        Self { script, in_flight: None, next_call_at: 0, node: 0, keeps_reading: true, customer_to_read: reads }
    }

    /// Creates a client that calls `node` first, and stops when its events are acknowledged.
    pub fn for_node(node: usize, script: VecDeque<(CustomerId, MessageId)>) -> Self {
        Self { node, keeps_reading: false, ..Self::new(script) }
    }

    /// Whether all events are acknowledged, and no call is in flight.
    pub fn is_done(&self) -> bool {
        self.script.is_empty() && self.in_flight.is_none()
    }

    /// Returns the time of the client's next call or timeout.
    pub fn due(&self) -> Option<u64> {
        match &self.in_flight {
            Some(call) => Some(call.since + TIMEOUT_MS),
            None => (self.keeps_reading || !self.script.is_empty()).then_some(self.next_call_at),
        }
    }

    /// Times out the current call, or starts and returns a new one, if either is due. `leader` is a hint for the node
    /// to try after a timeout.
    pub fn step(
        &mut self,
        now: u64,
        number: u64,
        leader: Option<usize>,
        rng: &mut SimRng,
        acknowledged: impl Fn(&CustomerId) -> Vec<MessageId>,
    ) -> Option<&SimCall> {
        if self.in_flight.as_ref().is_some_and(|call| now >= call.since + TIMEOUT_MS) {
            self.try_elsewhere(now, leader, rng);
            return None;
        }
        if self.in_flight.is_some() || now < self.next_call_at {
            return None;
        }
        let (customer, kind) = match self.script.front() {
            Some((customer, message)) if !rng.once_in(READS_ONE_IN) => {
                (customer.clone(), SimCallKind::Event(message.clone()))
            }
            _ => {
                let customer = self.customer_to_read.clone()?;
                let acknowledged = acknowledged(&customer);
                (customer, SimCallKind::Read(acknowledged))
            }
        };
        self.in_flight = Some(SimCall { number, since: now, node: self.node, customer, kind });
        self.in_flight.as_ref()
    }

    /// Handles the response to call `number`. `done` is false if it must be retried. Returns the call, unless it was no
    /// longer in flight.
    pub fn on_response(
        &mut self,
        number: u64,
        done: bool,
        now: u64,
        leader: Option<usize>,
        rng: &mut SimRng,
    ) -> Option<SimCall> {
        let call = self.in_flight.take_if(|call| call.number == number)?;
        if done {
            self.next_call_at = now + rng.below(PAUSE_MS_MAX) as u64;
            if matches!(call.kind, SimCallKind::Event(_)) {
                self.script.pop_front();
            }
        } else {
            self.try_elsewhere(now, leader, rng);
        }
        Some(call)
    }

    fn try_elsewhere(&mut self, now: u64, leader: Option<usize>, rng: &mut SimRng) {
        self.in_flight = None;
        self.node = leader.unwrap_or_else(|| rng.below(VOTERS));
        self.next_call_at = now + rng.below(PAUSE_MS_MAX) as u64;
    }
}
