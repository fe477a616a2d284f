//! The counters of a customer: the one part of their state that every decision writes.

use baton_model::history::InputNumber;
use baton_model::ids::DefinitionsVersion;
use jiff::Timestamp;

/// The time and version of a customer's latest decision, and the ranges of their stored rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CustomerHead {
    /// The instant of the newest decision; the next is never before it.
    pub at: Timestamp,
    /// The version of the published documents that the newest decision used.
    pub version: DefinitionsVersion,
    /// The number of the oldest stored input (history row). Equals `next_input` if there is none.
    pub first_input: InputNumber,
    /// The number of the next input.
    pub next_input: InputNumber,
    /// The number of the oldest stored decision record. Equals `next_record` if there is none.
    pub first_record: u64,
    /// The number of the next decision record.
    pub next_record: u64,
    /// The customer's last [activity](crate::HistoryInput::is_activity), if other decisions have followed it.
    pub silent_since: Option<Timestamp>,
}

impl CustomerHead {
    /// The customer's last activity. For a head from below format 8, which lacks it, it is the last decision.
    pub fn last_active(&self) -> Timestamp {
        self.silent_since.unwrap_or(self.at)
    }
}

impl Default for CustomerHead {
    fn default() -> Self {
        Self {
            at: Timestamp::MIN,
            version: DefinitionsVersion(0),
            first_input: InputNumber(1),
            next_input: InputNumber(1),
            first_record: 1,
            next_record: 1,
            silent_since: None,
        }
    }
}
