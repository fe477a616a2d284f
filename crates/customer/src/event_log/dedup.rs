//! Message ids that are kept for deduplication after their events are removed. A busy customer's events can be removed
//! while a duplicate may still arrive.

use std::collections::{BTreeMap, VecDeque};

use baton_model::history::{InputNumber, StoredEvent};
use baton_model::text_id::MessageId;
use jiff::Timestamp;

/// A message id whose event was removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DedupEntry {
    /// The row number that the event had in the customer's history.
    pub number: InputNumber,
    /// The id that the client gave the event.
    pub message_id: MessageId,
    /// When the event was received.
    pub received_at: Timestamp,
}

impl From<&StoredEvent> for DedupEntry {
    fn from(event: &StoredEvent) -> Self {
        Self { number: event.number, message_id: event.message_id.clone(), received_at: event.received_at }
    }
}

/// The ids of one customer, in the order of their numbers.
#[derive(Debug, Clone, Default)]
pub(crate) struct DedupIndex {
    by_arrival: VecDeque<DedupEntry>,
    by_id: BTreeMap<MessageId, Timestamp>,
}

impl DedupIndex {
    /// The most ids; the oldest are removed first. They need a few megabytes, and cover seven days at one event every
    /// 15 seconds.
    const LEN_MAX: usize = 40_000;

    /// Appends an entry, which must be newer than all others.
    pub fn insert(&mut self, entry: DedupEntry) {
        self.by_id.insert(entry.message_id.clone(), entry.received_at);
        self.by_arrival.push_back(entry);
    }

    /// The ids, in order.
    pub fn iter(&self) -> impl Iterator<Item = &DedupEntry> {
        self.by_arrival.iter()
    }

    /// Returns the number of ids.
    pub fn len(&self) -> usize {
        self.by_arrival.len()
    }

    /// Returns when the event with this id was received.
    pub fn received_at(&self, id: &MessageId) -> Option<Timestamp> {
        self.by_id.get(id).copied()
    }

    /// Returns the numbers of up to `count_max` entries to remove: those received before `since`, and the oldest above
    /// the limit.
    pub fn surplus(&self, since: Timestamp, count_max: usize) -> Vec<InputNumber> {
        let above = self.by_arrival.len().saturating_sub(Self::LEN_MAX);
        let oldest = self.by_arrival.iter().take(count_max).enumerate();
        let surplus = oldest.take_while(|(index, entry)| *index < above || entry.received_at < since);
        surplus.map(|(_, entry)| entry.number).collect()
    }

    /// Removes the oldest `count` entries.
    pub fn remove_oldest(&mut self, count: usize) {
        for entry in self.by_arrival.drain(..count) {
            if self.by_id.get(&entry.message_id) == Some(&entry.received_at) {
                self.by_id.remove(&entry.message_id);
            }
        }
    }
}
