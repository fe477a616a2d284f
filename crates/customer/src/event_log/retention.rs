//! Limits the size of a customer's event log, and keeps the ids of removed events for deduplication.

use baton_model::history::{EventHistory, InputNumber};
use jiff::Timestamp;

use super::EventLog;
use super::dedup::DedupEntry;

/// The approximate limit on the bytes of a customer's events. It is about the size of a full history of ordinary
/// events, and keeps large events from filling a node's memory. The oldest are removed first.
const WEIGHT_MAX: usize = 8 * 1024 * 1024;

impl EventLog {
    /// Whether there are events below `number` that rules see.
    pub fn has_before(&self, number: InputNumber) -> bool {
        self.summaries().take_while(|event| event.number < number).any(|event| event.is_visible_to_rules)
    }

    /// The number below which events are to be removed so that no more than [`EventHistory::LEN_MAX`] and
    /// [`WEIGHT_MAX`] remain; `None` if there is room.
    pub fn overflow(&self) -> Option<InputNumber> {
        if !self.is_nearly_full() {
            return None;
        }
        let mut remaining = self.on_disk.len() + self.in_memory.len();
        let mut remaining_weight = self.on_disk.weight() + self.in_memory.weight();
        let mut end = None;
        for event in self.summaries() {
            if remaining <= EventHistory::LEN_MAX && remaining_weight <= WEIGHT_MAX {
                break;
            }
            remaining -= 1;
            remaining_weight -= event.weight();
            end = Some(InputNumber(event.number.0 + 1));
        }
        end
    }

    /// Whether the events have reached 90% of the count or size limit.
    pub fn is_nearly_full(&self) -> bool {
        self.on_disk.len() + self.in_memory.len() >= EventHistory::LEN_MAX / 10 * 9
            || self.on_disk.weight() + self.in_memory.weight() >= WEIGHT_MAX / 10 * 9
    }

    /// Returns the message ids to keep when the events below `number` are removed: those received at or after `since`.
    pub fn dedup_entries_before(&self, number: InputNumber, since: Timestamp) -> Vec<DedupEntry> {
        let removed = self.summaries().enumerate().take_while(|(_, event)| event.number < number);
        let outliving = removed.filter(|(_, event)| event.received_at() >= since);
        let event = |index: usize| {
            let event = index.checked_sub(self.on_disk.len()).and_then(|index| self.in_memory.get(index));
            if event.is_none() {
                self.miss();
            }
            event
        };
        outliving.filter_map(|(index, _)| event(index)).map(|event| DedupEntry::from(event.as_ref())).collect()
    }

    /// Removes the events below `number`.
    pub fn remove_before(&mut self, number: InputNumber) {
        self.on_disk.remove_before(number);
        while let Some((summary, event)) = self.in_memory.pop_oldest_if(|oldest| oldest.number < number) {
            self.remove_from_history(summary, &event);
        }
    }
}
