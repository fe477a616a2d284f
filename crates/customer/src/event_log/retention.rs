//! Which events are removed, from memory and disk alike, and what is remembered of them.

use baton_model::history::{EventHistory, InputNumber};
use jiff::Timestamp;

use super::EventLog;
use super::seen::Seen;

/// The most bytes of the events that are kept of a customer, roughly; the oldest are removed first. As much as the most events of an
/// ordinary size, so that few large ones cannot fill the memory of a node.
const WEIGHT_MAX: usize = 8 * 1024 * 1024;

impl EventLog {
    /// Whether there are events below `number` that rules see.
    pub fn has_before(&self, number: InputNumber) -> bool {
        self.summaries().take_while(|event| event.number < number).any(|event| event.counts)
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

    /// Whether the events take nine tenths of the room for them.
    pub fn is_nearly_full(&self) -> bool {
        self.on_disk.len() + self.in_memory.len() >= EventHistory::LEN_MAX / 10 * 9
            || self.on_disk.weight() + self.in_memory.weight() >= WEIGHT_MAX / 10 * 9
    }

    /// What outlives the events below `number` that were taken since then: their message ids.
    pub fn outliving(&self, number: InputNumber, since: Timestamp) -> Vec<Seen> {
        let removed = self.summaries().enumerate().take_while(|(_, event)| event.number < number);
        let outliving = removed.filter(|(_, event)| event.received_at() >= since);
        let event = |place: usize| {
            let event = place.checked_sub(self.on_disk.len()).and_then(|place| self.in_memory.get(place));
            if event.is_none() {
                self.miss();
            }
            event
        };
        outliving.filter_map(|(place, _)| event(place)).map(|event| Seen::from(event.as_ref())).collect()
    }

    /// Removes the events below `number`.
    pub fn remove_before(&mut self, number: InputNumber) {
        self.on_disk.remove_before(number);
        while let Some((summary, event)) = self.in_memory.pop_oldest_if(|oldest| oldest.number < number) {
            self.forget(summary, &event);
        }
    }
}
