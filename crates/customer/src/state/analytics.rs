//! Per-customer state for statistics. No decision depends on it.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::history::StoredEvent;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId};
use baton_model::text_id::{CorrelationKey, MeasureId, SegmentId};
use jiff::Timestamp;
use xxhash_rust::xxh3::xxh3_64;

use crate::{ConversionLog, EventStamp};

/// A measure, and the key of one of its subjects.
pub type MeasureKey = (MeasureId, Option<CorrelationKey>);

/// The part of the enrolments section that only statistics read.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AnalyticsState {
    /// For each enrolment, the journey's `compare` segments that the customer was in at entry, oldest first. Enrolments
    /// without any are absent.
    pub cohorts: Vec<(EnrolmentId, Vec<SegmentId>)>,
    /// For each measure and key, what the events before its timeline have left: the running duration, or a marker that
    /// the first event has been counted.
    pub stopwatches: BTreeMap<MeasureKey, Stopwatch>,
    /// For each measure and key, the events whose effect a late event can still change.
    pub timelines: BTreeMap<MeasureKey, Arc<MeasureTimeline>>,
    /// The links that were clicked in each message, oldest first.
    pub clicks: Vec<(SendId, String)>,
    /// The orders, refunds and conversions of the history.
    pub conversions: Arc<ConversionLog>,
    /// The orders that were counted in data format 10, in the order in which they occurred.
    pub orders: Vec<CountedOrder>,
}

/// The events of one measure and key.
#[derive(Debug, Clone, PartialEq)]
pub struct MeasureTimeline {
    /// The edition of the measure under which they are counted.
    pub edition: DefinitionsVersion,
    /// The events, in the order in which they occurred.
    pub events: Vec<MeasuredEvent>,
}

/// An event as a measure reads it.
#[derive(Debug, Clone, PartialEq)]
pub struct MeasuredEvent {
    /// The event.
    pub event: EventStamp,
    /// Whether it starts a duration.
    pub is_start: bool,
    /// Its group and its value, if it is an observation. The value of a duration follows from its start instead.
    pub observed: Option<(String, f64)>,
}

/// What data format 10 stores about an order that was added to statistics.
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
    /// The most events in all timelines. The effect of the oldest becomes final first.
    pub const MEASURED_EVENTS_MAX: usize = 2_000;
    /// The most clicks. A further click on an evicted link is counted again.
    pub const CLICKS_MAX: usize = 50;
    /// The most orders that data format 10 stores.
    const ORDERS_MAX: usize = 100;

    /// The compared segments that an enrolment began in.
    pub fn segments_of(&self, enrolment: EnrolmentId) -> &[SegmentId] {
        self.cohorts.iter().find(|(id, _)| *id == enrolment).map_or(&[], |(_, segments)| segments)
    }

    /// Whether a click on that link of a message was counted.
    pub fn has_clicked(&self, send: SendId, link: &str) -> bool {
        self.clicks.iter().any(|(id, known)| *id == send && known == link)
    }

    /// Returns how an order was counted in data format 10. After a merge, it has an entry for each id.
    pub(crate) fn counted_order(&self, order: &StoredEvent) -> Option<CountedOrder> {
        let identity = (message_id_hash(order), order.occurred_at);
        let entries = self.orders.iter().filter(|known| (known.message_id_hash, known.occurred_at) == identity);
        entries.cloned().reduce(|first, more| CountedOrder { touches: [first.touches, more.touches].concat(), ..first })
    }

    /// Whether [`Self::orders`] is in use, and has not had to evict any.
    pub(crate) fn lists_all_orders(&self) -> bool {
        (1..Self::ORDERS_MAX).contains(&self.orders.len())
    }

    /// Remembers an order. Of two entries for the same order, the earlier one applies.
    pub(crate) fn add_order(&mut self, order: CountedOrder) {
        let position = self.orders.partition_point(|known| known.occurred_at <= order.occurred_at);
        self.orders.insert(position, order);
        if self.orders.len() > Self::ORDERS_MAX {
            self.orders.remove(0);
        }
    }

    /// Adds the cohorts, clicks and counted orders of a merged customer, as far as there is room.
    pub(crate) fn absorb(&mut self, theirs: &Self) {
        self.cohorts.extend(theirs.cohorts.iter().take(Self::COHORTS_MAX.saturating_sub(self.cohorts.len())).cloned());
        self.clicks.extend(theirs.clicks.iter().take(Self::CLICKS_MAX.saturating_sub(self.clicks.len())).cloned());
        for order in &theirs.orders {
            self.add_order(order.clone());
        }
    }
}

fn message_id_hash(event: &StoredEvent) -> u64 {
    xxh3_64(event.message_id.as_str().as_bytes())
}
