//! The batches that were still in flight when their epoch (a leader's activation of the shard) ended.
//!
//! Their callers get a response once the outcome is known. No other effect is performed, because the next epoch reads
//! timers and outbound messages from storage.

use std::collections::BTreeMap;

use baton_model::ids::Seq;

use crate::outcome::{CommitStatus, ProposalOutcome};

/// The batches of an ended epoch that await an outcome. Each item `T` represents one waiting caller.
#[derive(Debug)]
pub struct EndedChain<T> {
    in_flight: BTreeMap<Seq, Vec<T>>,
}

impl<T> EndedChain<T> {
    pub(crate) fn new() -> Self {
        Self { in_flight: BTreeMap::new() }
    }

    pub(crate) fn wait_for(&mut self, seq: Seq, items: Vec<T>) {
        self.in_flight.insert(seq, items);
    }

    /// Removes batch `seq`, and returns its items with the status that follows from `outcome`.
    pub fn resolve(&mut self, seq: Seq, outcome: &ProposalOutcome) -> Vec<(T, CommitStatus)> {
        let status = outcome.commit_status(seq);
        let items = self.in_flight.remove(&seq).unwrap_or_default();
        items.into_iter().map(|item| (item, status)).collect()
    }

    /// Returns whether every batch has had its outcome.
    pub fn is_resolved(&self) -> bool {
        self.in_flight.is_empty()
    }
}
