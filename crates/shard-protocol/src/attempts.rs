//! Tracks a node's delivery attempts for the sends (outbound messages) of one shard, until each outcome is applied.
//!
//! An attempt is in flight, then ended, then reported to its customer. It is removed when the customer's decision about
//! the outcome is applied. If the report fails, the attempt returns to the ended stage.
//!
//! A provider can respond at any time. By then leadership may have changed, the send may have left the outbox and
//! returned, or the customer may be busy. Attempts are therefore tracked independently of all three, for the lifetime
//! of the process.
//!
//! Invariants: a send gets no new attempt until the outcome of its previous one is applied, and an outcome is reported
//! until it is applied.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use baton_model::ids::SendId;
use baton_model::queue::QueueId;

/// One node's attempts for the sends of one shard. `E` is the outcome of an attempt.
#[derive(Debug)]
pub struct AttemptTracker<E> {
    /// The stage of each attempt, and the outbox queue whose limit it counts towards.
    stages: BTreeMap<SendId, (QueueId, Stage<E>)>,
}

/// The progress of one attempt.
#[derive(Debug)]
enum Stage<E> {
    /// The attempt waits for the customer's decision to permit it, or for the provider.
    InFlight,
    /// The attempt has ended, and its outcome must be reported to the customer.
    Ended(E),
    /// The outcome was reported, but is not known to be applied yet.
    Reported(E),
}

impl<E> Default for AttemptTracker<E> {
    fn default() -> Self {
        Self { stages: BTreeMap::new() }
    }
}

impl<E: Clone> AttemptTracker<E> {
    /// Begins an attempt that counts towards `queue`. Returns `false` if the send already has one.
    #[must_use = "there may be one already"]
    pub fn begin(&mut self, send: SendId, queue: QueueId) -> bool {
        match self.stages.entry(send) {
            Entry::Vacant(entry) => {
                entry.insert((queue, Stage::InFlight));
                true
            }
            Entry::Occupied(_) => false,
        }
    }

    /// Removes an attempt in flight that has no outcome to record. An ended attempt is kept.
    pub fn cancel(&mut self, send: SendId) {
        if let Entry::Occupied(entry) = self.stages.entry(send)
            && matches!(entry.get().1, Stage::InFlight)
        {
            entry.remove();
        }
    }

    /// Records the outcome of an attempt.
    pub fn end(&mut self, send: SendId, outcome: E) {
        let queue = self.stages.remove(&send).map_or(QueueId::Unnamed, |(queue, _)| queue);
        self.stages.insert(send, (queue, Stage::Ended(outcome)));
    }

    /// Returns the send's unreported outcome, if any, and marks it as reported. Follow up with [`Self::report_applied`]
    /// or [`Self::report_failed`].
    pub fn begin_report(&mut self, send: SendId) -> Option<E> {
        let (_, stage) = self.stages.get_mut(&send)?;
        let Stage::Ended(outcome) = stage else { return None };
        let outcome = outcome.clone();
        *stage = Stage::Reported(outcome.clone());
        Some(outcome)
    }

    /// Removes a reported attempt once the customer's decision about it is applied, and returns its outcome.
    pub fn report_applied(&mut self, send: SendId) -> Option<E> {
        match self.stages.entry(send) {
            Entry::Occupied(entry) if matches!(entry.get().1, Stage::Reported(_)) => match entry.remove().1 {
                Stage::Reported(outcome) => Some(outcome),
                Stage::InFlight | Stage::Ended(_) => None,
            },
            _ => None,
        }
    }

    /// Marks an outcome as unreported again, because its report may not have been applied. `change` can update the
    /// outcome first.
    pub fn report_failed(&mut self, send: SendId, change: impl FnOnce(&mut E)) {
        if let Some((_, stage)) = self.stages.get_mut(&send)
            && let Stage::Reported(outcome) = stage
        {
            let mut outcome = outcome.clone();
            change(&mut outcome);
            *stage = Stage::Ended(outcome);
        }
    }

    /// Returns the outcomes that must be reported.
    pub fn unreported(&self) -> impl Iterator<Item = (SendId, &E)> {
        self.stages.iter().filter_map(|(send, (_, stage))| match stage {
            Stage::Ended(outcome) => Some((*send, outcome)),
            Stage::InFlight | Stage::Reported(_) => None,
        })
    }

    /// Returns every attempt, with its outcome if it has ended.
    pub fn all(&self) -> impl Iterator<Item = (SendId, Option<&E>)> {
        self.stages.iter().map(|(send, (_, stage))| match stage {
            Stage::InFlight => (*send, None),
            Stage::Ended(outcome) | Stage::Reported(outcome) => (*send, Some(outcome)),
        })
    }

    /// Returns whether the send has an attempt whose outcome is not applied.
    pub fn contains(&self, send: SendId) -> bool {
        self.stages.contains_key(&send)
    }

    /// Returns the number of attempts that count towards `queue`.
    pub fn count(&self, queue: &QueueId) -> usize {
        self.stages.values().filter(|(attempt_queue, _)| attempt_queue == queue).count()
    }

    /// Like [`Self::count`], but without the [`Self::unreported`] attempts.
    pub fn count_except_unreported(&self, queue: &QueueId) -> usize {
        self.stages
            .values()
            .filter(|(attempt_queue, stage)| !matches!(stage, Stage::Ended(_)) && attempt_queue == queue)
            .count()
    }

    /// Returns whether no attempt is tracked.
    pub fn is_empty(&self) -> bool {
        self.stages.is_empty()
    }
}

#[cfg(test)]
mod tests;
