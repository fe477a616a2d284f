//! Preserves the order of each customer's events within one ingest stream.
//!
//! If an event must be retried or its outcome is unknown, its customer is blocked until the client resends that event.
//! Otherwise the customer's later events would overtake it.

use std::collections::BTreeMap;

use baton_model::text_id::{CustomerId, MessageId};
use baton_ports::events::{EventOutcome, IngestEvent};

/// The most blocked customers per stream. Beyond this the stream ends, because the client keeps sending to a cluster
/// that accepts nothing. The client resends the unaccepted events on a new stream.
pub(super) const BLOCKED_CUSTOMERS_MAX: usize = 10_000;

/// Maps each blocked customer to the `message_id` of the event that the client must resend.
#[derive(Debug, Default)]
pub(super) struct BlockedCustomers {
    awaited: BTreeMap<CustomerId, MessageId>,
}

impl BlockedCustomers {
    /// Returns whether the event may be ingested now. The awaited event unblocks its customer.
    pub(super) fn try_admit(&mut self, event: &IngestEvent) -> bool {
        match self.awaited.get(&event.customer) {
            None => true,
            Some(awaited) if *awaited == event.event.message_id => {
                self.awaited.remove(&event.customer);
                true
            }
            Some(_) => false,
        }
    }

    /// Blocks the customer if this event must be resent. An already blocked customer keeps waiting for the earlier
    /// event.
    pub(super) fn record_result(&mut self, customer: &CustomerId, message_id: &MessageId, result: &EventOutcome) {
        match result {
            EventOutcome::Retry { .. } | EventOutcome::Unknown => {
                self.awaited.entry(customer.clone()).or_insert_with(|| message_id.clone());
            }
            EventOutcome::Accepted(_) | EventOutcome::Duplicate(_) | EventOutcome::Rejected { .. } => {}
        }
    }

    pub(super) fn exceeds_limit(&self) -> bool {
        self.awaited.len() > BLOCKED_CUSTOMERS_MAX
    }
}
