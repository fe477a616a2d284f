//! A customer's orders, refunds and conversions, from which their [contribution](crate::contribution) to statistics
//! follows.
//!
//! Whether an event reaches a goal, and what it is worth there, is evaluated once, under the documents that accepted
//! the event. Everything that depends on other events is derived, and stored as it was last counted.

use std::sync::Arc;

use baton_model::decision::EnrolmentRef;
use baton_model::history::StoredEvent;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId};
use baton_model::text_id::CorrelationKey;
use baton_stats::UnvaluedReason;
use jiff::Timestamp;
use xxhash_rust::xxh3::xxh3_64;

/// The bit that marks the hash of an undated event.
const UNDATED: u64 = 1 << 63;

/// The conversions and refunds of the history, each in the order in which they occurred.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ConversionLog {
    /// The digest of the `Revenue` document whose orders are all here.
    pub revenue: Option<u64>,
    /// The conversions before this instant have lost their goals, and what they have contributed is final.
    pub final_before: Option<Timestamp>,
    /// The orders, and the other events that have reached a goal.
    pub conversions: Vec<Arc<Conversion>>,
    /// The refunds, including those whose order has not arrived.
    pub refunds: Vec<Refund>,
}

/// Identifies an event or a delivery report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EventStamp {
    /// When it occurred.
    pub at: Timestamp,
    /// A hash of what its sender has stated, which is the same if it was sent under two ids. Its highest bit is set if
    /// that includes no time.
    pub hash: u64,
}

/// An order, or something else that has reached a goal.
#[derive(Debug, Clone, PartialEq)]
pub struct Conversion {
    /// The event or report.
    pub event: EventStamp,
    /// When it arrived.
    pub received_at: Timestamp,
    /// The documents under which it was accepted.
    pub version: DefinitionsVersion,
    /// Set if it is an order.
    pub order: Option<Order>,
    /// The enrolments for which it counts as something, the latest entry first.
    pub goals: Vec<ReachedGoal>,
    /// What its refunds have taken back.
    pub refunded: Refunded,
    /// A merge has found another copy of it. It is removed as soon as it has been taken back.
    pub is_repeated: bool,
}

/// An event as the `Revenue` document reads it.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Order {
    /// The hash of the key by which it counts once.
    pub key: Option<u64>,
    /// The hash of the key that it shares with its refunds.
    pub refund_key: Option<u64>,
    /// Its amount in its own currency.
    pub amount: Option<f64>,
    /// Its value in the currency of reports.
    pub value: Option<f64>,
}

/// An event that refunds an order.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Refund {
    /// The event.
    pub event: EventStamp,
    /// The hash of the key that it shares with its order.
    pub key: Option<u64>,
    /// Its amount in the currency of the order. Unless that is known, it refunds the whole order.
    pub amount: ConversionValue,
}

/// The effect of all refunds of an order.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Refunded {
    /// The part of the order that they take back, from 0 to 1.
    pub share: f64,
    /// How many of them should have had an amount.
    pub unvalued: u32,
}

/// What a conversion is worth to one goal.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum ConversionValue {
    /// The document defines no value.
    Undefined,
    /// A finite amount.
    Known(f64),
    /// It should have had a value.
    Unknown(UnvaluedReason),
}

/// A conversion in the window of one enrolment.
#[derive(Debug, Clone, PartialEq)]
pub struct ReachedGoal {
    /// The enrolment.
    pub enrolled: EnrolmentRef,
    /// The start of its window.
    pub since: Timestamp,
    /// Its key, unless the goal is revenue.
    pub key: Option<CorrelationKey>,
    /// Whether the goal is revenue, for which every order and refund counts.
    pub is_revenue: bool,
    /// The value before refunds.
    pub value: ConversionValue,
    /// It is false if the enrolment has reached its goal through something that is not in the log.
    pub may_be_first: bool,
    /// The enrolment's messages before the conversion, with the times at which they were sent.
    pub touches: Vec<(Timestamp, SendId)>,
    /// How it was last counted.
    pub role: GoalRole,
}

/// What a conversion counts as for an enrolment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GoalRole {
    /// Nothing.
    Uncounted,
    /// The conversion with which the enrolment reaches its goal.
    First,
    /// A further order, which only adds its value.
    Further,
}

/// A conversion in the window of an experiment's unit or participant.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Observation {
    /// Its [`Conversion::event`].
    pub event: EventStamp,
    /// The value before refunds.
    pub value: ConversionValue,
    /// Whether refunds reduce the value.
    pub is_revenue: bool,
    /// The refunded share with which it was last counted, or `None` if it has not been counted yet.
    pub counted: Option<f64>,
}

impl EventStamp {
    pub(crate) fn for_event(event: &StoredEvent) -> Self {
        let stated_time = event.client_timestamp.as_deref().unwrap_or_default();
        let mut bytes = [event.message_id.as_str(), event.name.as_str(), stated_time].join("\0").into_bytes();
        event.properties.put(&mut bytes);
        let stamp = Self::undated(event.occurred_at, &bytes);
        if event.client_timestamp.is_some() { Self { hash: stamp.hash & !UNDATED, ..stamp } } else { stamp }
    }

    /// Creates the stamp of something that has occurred when it arrived.
    pub(crate) fn undated(at: Timestamp, identity: &[u8]) -> Self {
        Self { at, hash: xxh3_64(identity) | UNDATED }
    }

    /// Returns its place in the order of time. Dated events of one instant are ordered by their hashes, so that their
    /// arrival does not matter. Undated ones follow, and keep the order of their arrival.
    pub(crate) fn place(self) -> (Timestamp, u64) {
        (self.at, self.hash.min(UNDATED))
    }

    pub(crate) fn is_dated(self) -> bool {
        self.hash < UNDATED
    }
}

impl ConversionValue {
    /// The amount, if it is known.
    pub fn known(self) -> Option<f64> {
        if let Self::Known(amount) = self { Some(amount) } else { None }
    }
}

impl ConversionLog {
    /// Adds a conversion after those that occurred no later.
    pub(crate) fn insert(&mut self, conversion: Arc<Conversion>) {
        let position = self.conversions.partition_point(|known| known.event.place() <= conversion.event.place());
        self.conversions.insert(position, conversion);
    }

    /// Adds a refund after those that occurred no later.
    pub(crate) fn insert_refund(&mut self, refund: Refund) {
        self.refunds.insert(self.refunds.partition_point(|known| known.event.at <= refund.event.at), refund);
    }

    /// Returns the conversion with this stamp. Of two copies, it is the one that counts.
    pub(crate) fn get(&self, event: EventStamp) -> Option<&Conversion> {
        let from = self.conversions.partition_point(|known| known.event.at < event.at);
        let same_time = self.conversions[from..].iter().take_while(|known| known.event.at == event.at);
        same_time.filter(|known| known.event == event).min_by_key(|known| known.is_repeated).map(|known| &**known)
    }

    /// Returns the position of an event's conversion, under whichever id and at whatever time it was recorded.
    pub(crate) fn position(&self, hash: u64) -> Option<usize> {
        self.conversions.iter().position(|known| known.event.hash == hash && !known.is_repeated)
    }

    /// Returns the position of the order that counts for a key.
    pub(crate) fn position_of_order(&self, key: Option<u64>) -> Option<usize> {
        key?;
        self.conversions.iter().position(|known| !known.is_repeated && known.order.is_some_and(|it| it.key == key))
    }

    /// Returns the earliest conversion that can be the first of an enrolment, whose window begins at `since`.
    pub(crate) fn first_for(&self, enrolment: EnrolmentId, since: Timestamp) -> Option<&Conversion> {
        let earlier = self.conversions.partition_point(|known| known.event.at.as_second() < since.as_second());
        let may_be_first = |goal: &ReachedGoal| goal.may_be_first && goal.enrolled.enrolment == enrolment;
        self.conversions[earlier..].iter().map(|known| &**known).find(|known| known.goals.iter().any(may_be_first))
    }

    /// Adds the log of a merged customer. Of two orders with the same key, the one that arrived first counts.
    pub(crate) fn absorb(&mut self, theirs: &Self) {
        if self.revenue != theirs.revenue {
            self.revenue = None;
        }
        self.final_before = self.final_before.max(theirs.final_before);
        let mut added = Vec::new();
        for mut conversion in theirs.conversions.iter().cloned() {
            let same_key = self.position_of_order(conversion.order.and_then(|order| order.key));
            if let Some(position) = self.position(conversion.event.hash).or(same_key) {
                let ours = &mut self.conversions[position];
                let keeps_ours = ours.event.hash == conversion.event.hash || ours.received_at <= conversion.received_at;
                Arc::make_mut(if keeps_ours { &mut conversion } else { ours }).is_repeated = true;
            }
            added.push(conversion);
        }
        self.conversions.extend(added);
        self.conversions.sort_by_key(|known| known.event.place());
        let is_new = |refund: &&Refund| self.refunds.iter().all(|known| known.event.hash != refund.event.hash);
        let added: Vec<_> = theirs.refunds.iter().filter(is_new).copied().collect();
        self.refunds.extend(added);
        self.refunds.sort_by_key(|known| known.event.at);
    }
}
