//! Feeds a customer's events to the incremental state of rules, and decides when that state is stored.
//!
//! It is stored with every *checkpoint*, the position in the history from which loading a customer reads inputs. The
//! load adds the events since then to the state again.

use baton_model::history::{EventHistory, InputNumber, StoredEvent};
use baton_rules::{ExpiredMatches, RuleHistory, RuleState, RuleStateWrite, TrackedHistory};

use super::EventLog;
use crate::{CustomerHead, SectionSet};

/// The most inputs between two checkpoints.
pub const CHECKPOINT_INPUTS: u64 = 32;

/// The checkpoint interval while the state of rules has at most [`SMALL_STATE_BYTES`]. Each input
/// since the checkpoint costs one read when the customer is loaded.
const FREQUENT_CHECKPOINT_INPUTS: u64 = 8;
const SMALL_STATE_BYTES: usize = 8 << 10;

impl RuleHistory for EventLog {
    fn tracked(&self) -> Option<&dyn TrackedHistory> {
        Some(self)
    }
}

impl TrackedHistory for EventLog {
    fn state(&self) -> &RuleState {
        &self.rules
    }

    fn expired(&self) -> Option<&ExpiredMatches> {
        Some(&self.expired_matches)
    }

    fn newest(&self) -> InputNumber {
        self.in_memory.iter().next_back().map_or_else(|| self.on_disk.newest(), |(newest, _)| newest.number)
    }

    fn after(&self, number: InputNumber) -> Option<Vec<&StoredEvent>> {
        if !self.on_disk.is_empty() && self.on_disk.newest() > number {
            return None;
        }
        let later = self.in_memory.iter().rev().take_while(|(summary, _)| summary.number > number);
        let mut events: Vec<_> =
            later.filter(|(summary, _)| summary.is_visible_to_rules).map(|(_, it)| &**it.read(|_| {})).collect();
        events.reverse();
        Some(events)
    }

    fn all(&self) -> Option<&EventHistory> {
        self.history()
    }
}

impl EventLog {
    /// Whether all events are in memory, and so few that new rules can read them at once.
    pub fn is_short(&self) -> bool {
        self.on_disk.is_empty() && self.in_memory.len() as u64 <= CHECKPOINT_INPUTS
    }

    /// Returns the sections of the rule state that a decision must write. `has_expired_events` forces a save, because
    /// data derived from expired events must be removed from disk too.
    pub fn save_rules(&mut self, before: &CustomerHead, after: &CustomerHead, has_expired_events: bool) -> SectionSet {
        let crosses_multiple_of = |interval| before.next_input.0 / interval != after.next_input.0 / interval;
        let is_due = crosses_multiple_of(CHECKPOINT_INPUTS)
            || (crosses_multiple_of(FREQUENT_CHECKPOINT_INPUTS) && self.rules.memory() <= SMALL_STATE_BYTES);
        if after.next_input.0 < FREQUENT_CHECKPOINT_INPUTS || !(is_due || has_expired_events || self.rules.is_urgent())
        {
            return SectionSet::default();
        }
        self.rules.trim(after.at);
        let checkpoint = if is_due { SectionSet::CHECKPOINT } else { SectionSet::default() };
        checkpoint.with(match self.rules.save() {
            RuleStateWrite::Nothing => SectionSet::default(),
            RuleStateWrite::Position => SectionSet::RULES_POSITION,
            RuleStateWrite::Tracks => SectionSet::RULES,
        })
    }
}
