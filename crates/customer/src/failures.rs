//! Tracks failed decisions. Repeated failures *park* the customer: their decisions are suspended until the next
//! publish, or until an operator resumes them.
//!
//! This is a separate section of the stored state, so it survives a change of leader. Few customers have it.

use std::sync::Arc;

use baton_model::ids::DefinitionsVersion;
use jiff::{SignedDuration, Timestamp};

use crate::{HistoryInput, HistoryRow};

/// The number of failures that parks a customer. One may be an unusual event, and two its retry under another id.
const FAILURES_MAX: usize = 3;

/// Only failures within this period count. Rare ones do no harm.
const FAILURE_WINDOW: SignedDuration = SignedDuration::from_mins(1);

/// A customer's recent failed decisions.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DecisionFailures {
    /// The latest failures, all under one version of the documents, and too few to park the customer.
    pub recent: Vec<DecisionFailure>,
    /// Set if failures have parked the customer.
    pub parked: Option<ParkedState>,
}

/// One failed decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DecisionFailure {
    /// When it failed.
    pub at: Timestamp,
    /// The version of the published documents that the decision used.
    pub version: DefinitionsVersion,
}

/// When and why a customer was parked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParkedState {
    /// When the customer was parked.
    pub since: Timestamp,
    /// The version under which the decisions failed. Any other version unparks the customer.
    pub version: DefinitionsVersion,
    /// The newest of the dead letters that parked the customer.
    pub dead_letter: String,
}

impl DecisionFailures {
    /// Counts a `SetAside` input as a failure, and clears all failures on `Resumed`.
    pub(crate) fn observe_input(failures: &mut Arc<Self>, row: &HistoryRow) {
        match &row.input {
            HistoryInput::SetAside { dead_letter, .. } => Arc::make_mut(failures).record_failure(row, dead_letter),
            HistoryInput::Resumed { .. } if **failures != Self::default() => *failures = Arc::default(),
            _ => {}
        }
    }

    /// Returns the details if the customer is parked under this version of the published documents.
    pub(crate) fn parked_under(&self, version: DefinitionsVersion) -> Option<&ParkedState> {
        self.parked.as_ref().filter(|parked| parked.version == version)
    }

    fn record_failure(&mut self, row: &HistoryRow, dead_letter: &str) {
        if self.parked_under(row.version).is_some() {
            // An operator's attempt to resume failed too, so the customer stays parked.
            return;
        }
        let is_recent = |at: Timestamp| row.at.duration_since(at) <= FAILURE_WINDOW;
        self.recent.retain(|failure| failure.version == row.version && is_recent(failure.at));
        self.recent.push(DecisionFailure { at: row.at, version: row.version });
        self.parked = None;
        if self.recent.len() >= FAILURES_MAX {
            self.recent.clear();
            let dead_letter = dead_letter.to_owned();
            self.parked = Some(ParkedState { since: row.at, version: row.version, dead_letter });
        }
    }
}

#[cfg(test)]
mod tests;
