//! Counts a load client's acknowledgements, so that a test can wait for it to make progress.

use std::sync::atomic::{AtomicUsize, Ordering};

/// Counts what was acknowledged.
#[derive(Debug, Default)]
pub(crate) struct AckCounter(AtomicUsize);

impl AckCounter {
    pub(super) fn add(&self, acknowledged: usize) {
        self.0.fetch_add(acknowledged, Ordering::Relaxed);
    }

    pub(super) fn acknowledged(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}
