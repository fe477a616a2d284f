//! Per-customer state for statistics. No decision depends on it.

use std::collections::BTreeMap;

use baton_model::history::StoredEvent;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId};
use baton_model::text_id::{CorrelationKey, MeasureId, SegmentId};
use jiff::Timestamp;
use xxhash_rust::xxh3::xxh3_64;

/// The part of the enrolments section that only statistics read.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AnalyticsState {
    /// For each enrolment, the journey's `compare` segments that the customer was in at entry, oldest first. Enrolments
    /// without any are absent.
    pub cohorts: Vec<(EnrolmentId, Vec<SegmentId>)>,
    /// For each `Measure` document and key, the running duration, or a marker that its first event has been counted.
    pub stopwatches: BTreeMap<(MeasureId, Option<CorrelationKey>), Stopwatch>,
    /// The links that were clicked in each message, oldest first.
    pub clicks: Vec<(SendId, String)>,
    /// The orders that a refund may take back, in the order in which they occurred.
    pub orders: Vec<CountedOrder>,
}

/// An order that was added to statistics. Its refunds are counted under the same documents and for the same messages,
/// whatever has changed since.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountedOrder {
    /// The hash of its message id.
    pub message_id_hash: u64,
    /// When it occurred.
    pub occurred_at: Timestamp,
    /// The documents under which it was counted.
    pub version: DefinitionsVersion,
    /// The messages that it has credited.
    pub touches: Vec<SendId>,
}

impl CountedOrder {
    pub(crate) fn new(order: &StoredEvent, version: DefinitionsVersion, touches: Vec<SendId>) -> Self {
        Self { message_id_hash: message_id_hash(order), occurred_at: order.occurred_at, version, touches }
    }
}

/// The start of a duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stopwatch {
    /// When its event occurred.
    pub started_at: Timestamp,
    /// Whether the measured event has followed.
    pub is_completed: bool,
}

impl AnalyticsState {
    /// The most cohorts. The oldest of an ended enrolment is evicted first.
    pub const COHORTS_MAX: usize = 200;
    /// The most stopwatches. The oldest with a key is evicted first.
    pub const STOPWATCHES_MAX: usize = 500;
    /// The most clicks. A further click on an evicted link is counted again.
    pub const CLICKS_MAX: usize = 50;
    /// The most orders. The oldest is evicted first, and its refunds are then counted under the newest documents.
    pub const ORDERS_MAX: usize = 100;

    /// The compared segments that an enrolment began in.
    pub fn segments_of(&self, enrolment: EnrolmentId) -> &[SegmentId] {
        self.cohorts.iter().find(|(id, _)| *id == enrolment).map_or(&[], |(_, segments)| segments)
    }

    /// Whether a click on that link of a message was counted.
    pub fn has_clicked(&self, send: SendId, link: &str) -> bool {
        self.clicks.iter().any(|(id, known)| *id == send && known == link)
    }

    /// The documents under which an order was counted, if that is known.
    pub(crate) fn version_of(&self, order: &StoredEvent) -> Option<DefinitionsVersion> {
        self.entries_of(order).next().map(|known| known.version)
    }

    /// The messages that an order has credited, if that is known.
    pub(crate) fn touches_of(&self, order: &StoredEvent) -> Option<Vec<SendId>> {
        self.version_of(order)?;
        Some(self.entries_of(order).flat_map(|known| &known.touches).copied().collect())
    }

    /// After a merge, an order has an entry for each id under which it was counted.
    fn entries_of(&self, order: &StoredEvent) -> impl Iterator<Item = &CountedOrder> {
        let identity = (message_id_hash(order), order.occurred_at);
        self.orders.iter().filter(move |known| (known.message_id_hash, known.occurred_at) == identity)
    }

    /// Remembers an order. Of two entries for the same order, the earlier one applies.
    pub(crate) fn add_order(&mut self, order: CountedOrder) {
        let position = self.orders.partition_point(|known| known.occurred_at <= order.occurred_at);
        self.orders.insert(position, order);
        if self.orders.len() > Self::ORDERS_MAX {
            self.orders.remove(0);
        }
    }

    /// Adds what a merged customer had, as far as there is room. Of two stopwatches for the same thing, this customer's
    /// stays.
    pub(crate) fn absorb(&mut self, theirs: &Self) {
        self.cohorts.extend(theirs.cohorts.iter().take(Self::COHORTS_MAX.saturating_sub(self.cohorts.len())).cloned());
        self.clicks.extend(theirs.clicks.iter().take(Self::CLICKS_MAX.saturating_sub(self.clicks.len())).cloned());
        for (key, stopwatch) in
            theirs.stopwatches.iter().take(Self::STOPWATCHES_MAX.saturating_sub(self.stopwatches.len()))
        {
            self.stopwatches.entry(key.clone()).or_insert(*stopwatch);
        }
        for order in &theirs.orders {
            self.add_order(order.clone());
        }
    }
}

fn message_id_hash(event: &StoredEvent) -> u64 {
    xxh3_64(event.message_id.as_str().as_bytes())
}
