//! Groups a leader's decisions into batches, and tracks them until they are applied. Each *epoch*, one activation of a
//! shard by a leader, has its own chain of batches.
//!
//! A small batch *lingers* briefly if more decisions may arrive, as with `linger.ms` in a Kafka producer.
//!
//! Invariants:
//! * Batches are numbered from 1 without gaps, and none is proposed twice.
//! * A bounded number of batches is in flight.
//! * Batches take effect in order, even if their outcomes arrive out of order.
//! * A decision without rows waits for the newest batch before it.
//! * The first batch that is not accepted breaks the chain: nothing more is proposed.

use std::collections::VecDeque;
use std::time::Duration;

use baton_model::ids::{DefinitionsVersion, Epoch, Seq};
use bytes::Bytes;
use jiff::Timestamp;

use crate::ended_chain::EndedChain;
use crate::entry::{ApplyOutcome, RowBatch, RowWrite};
use crate::outcome::{CommitStatus, ProposalOutcome};

/// The queued decisions and in-flight batches of one epoch. Each decision has an item `T`, which the caller gets back
/// when the decision is applied.
#[derive(Debug)]
pub struct BatchChain<T> {
    epoch: Epoch,
    limits: BatchLimits,
    waiting: VecDeque<(Vec<RowWrite>, T)>,
    /// When the next batch began to linger, in monotonic time.
    lingers_since: Option<Duration>,
    /// Whether a caller is waiting for a decision in the next batch.
    awaited: bool,
    /// Items that force a batch to be proposed, even an empty one, and wait for it.
    barriers: Vec<T>,
    in_flight: VecDeque<InFlightBatch<T>>,
    proposed: Seq,
    last_applied: Seq,
    broken: bool,
}

/// Limits on the size, number and delay of batches.
#[derive(Debug, Clone, Copy)]
pub struct BatchLimits {
    /// The most batches in flight. Further decisions wait until one takes effect.
    pub in_flight_max: usize,
    /// The most decisions in one batch.
    pub decisions_max: usize,
    /// The most bytes of rows in one batch. A single decision may exceed it.
    pub bytes_max: usize,
    /// Only a batch with fewer decisions than this lingers.
    pub linger_below: usize,
    /// How long a batch lingers.
    pub linger: Duration,
    /// How long a batch lingers if no caller is waiting for its decisions.
    pub linger_unawaited: Duration,
}

/// Whether more decisions can be expected while a batch lingers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecisionArrivals {
    /// Other decisions are in progress.
    Expected,
    /// No decision is in progress, but some may arrive while another batch is in flight.
    Unknown,
    /// No decision can arrive before this batch is applied, so lingering is pointless.
    Blocked,
}

/// The metadata of the next batch.
#[derive(Debug, Clone, Copy)]
pub struct BatchStamp {
    /// The version of the published documents that its decisions used.
    pub definitions_version: DefinitionsVersion,
    /// The shard's current time, as decisions see it.
    pub at: Timestamp,
    /// The current monotonic time, for lingering and timeouts.
    pub machine_now: Duration,
}

/// The caller's next action for the queued decisions.
#[derive(Debug, PartialEq, Eq)]
pub enum ChainAction<T> {
    /// Nothing is queued, too many batches are in flight, or the chain is broken.
    Nothing,
    /// The batch lingers for more decisions. Call again after this time.
    Linger(Duration),
    /// Propose this batch, once, and pass the result to [`BatchChain::record_outcome`].
    Propose(RowBatch),
    /// These items wrote nothing and no batch is in flight, so they take effect now, after
    /// [`BatchChain::last_applied`].
    TakeEffect(Vec<T>),
}

/// The result of the oldest batch in flight.
#[derive(Debug, PartialEq, Eq)]
pub enum SettledBatch<T> {
    /// The batch is applied. Its items take effect, in this order.
    Accepted(Seq, Vec<T>),
    /// The batch was refused, or its outcome is unknown. Stop deciding, and call [`BatchChain::end`].
    Broken(Seq, ProposalOutcome),
}

/// A batch that was proposed and has not taken effect.
#[derive(Debug)]
struct InFlightBatch<T> {
    seq: Seq,
    proposed_at: Duration,
    items: Vec<T>,
    /// Later items that wrote nothing, but depend on this batch or an earlier one.
    dependants: Vec<T>,
    outcome: Option<ProposalOutcome>,
}

impl<T> BatchChain<T> {
    /// Creates the empty chain of an epoch.
    pub fn new(epoch: Epoch, limits: BatchLimits) -> Self {
        Self {
            epoch,
            limits,
            waiting: VecDeque::new(),
            lingers_since: None,
            awaited: false,
            barriers: Vec::new(),
            in_flight: VecDeque::new(),
            proposed: Seq(0),
            last_applied: Seq(0),
            broken: false,
        }
    }

    /// Returns the chain's epoch.
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Returns the last batch that took effect.
    pub fn last_applied(&self) -> Seq {
        self.last_applied
    }

    /// Returns whether nothing is queued or in flight.
    pub fn is_idle(&self) -> bool {
        !self.has_waiting() && self.in_flight.is_empty()
    }

    /// Returns whether an item is queued that is in no batch yet.
    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty() || !self.barriers.is_empty()
    }

    /// Returns the oldest batch, if it has been in flight for at least `timeout`.
    pub fn overdue(&self, now: Duration, timeout: Duration) -> Option<Seq> {
        let oldest = self.in_flight.front()?;
        (now.saturating_sub(oldest.proposed_at) >= timeout).then_some(oldest.seq)
    }

    /// Queues a decision. Even without rows, it waits for earlier decisions.
    pub fn push(&mut self, writes: Vec<RowWrite>, item: T) {
        self.awaited = true;
        self.push_unawaited(writes, item);
    }

    /// Queues a decision that no caller is waiting for. It lingers longer, to share a batch with the next awaited
    /// decision.
    pub fn push_unawaited(&mut self, writes: Vec<RowWrite>, item: T) {
        self.waiting.push_back((writes, item));
    }

    /// Queues an item that takes effect with the next batch, which is proposed even if it is empty.
    pub fn push_barrier(&mut self, item: T) {
        self.barriers.push(item);
    }

    /// Forms the next batch if one is due, and returns the caller's next action.
    pub fn next_action(&mut self, stamp: BatchStamp, arrivals: DecisionArrivals) -> ChainAction<T> {
        loop {
            if !self.has_waiting() || self.broken || self.in_flight.len() >= self.limits.in_flight_max {
                return ChainAction::Nothing;
            }
            let lingers_until = *self.lingers_since.get_or_insert(stamp.machine_now) + self.linger(arrivals);
            if stamp.machine_now < lingers_until {
                return ChainAction::Linger(lingers_until.saturating_sub(stamp.machine_now));
            }
            let (mut items, writes) = self.collect();
            if !writes.is_empty() || !self.barriers.is_empty() {
                items.append(&mut self.barriers);
                return ChainAction::Propose(self.batch(stamp, items, writes));
            }
            match self.in_flight.back_mut() {
                Some(newest) => newest.dependants.append(&mut items),
                None => return ChainAction::TakeEffect(items),
            }
        }
    }

    /// Returns the items of batch `seq`, while it is in flight.
    pub fn items(&self, seq: Seq) -> impl Iterator<Item = &T> {
        self.in_flight.iter().filter(move |batch| batch.seq == seq).flat_map(|batch| &batch.items)
    }

    /// Returns the items of batch `seq` mutably, while it is in flight.
    pub fn items_mut(&mut self, seq: Seq) -> impl Iterator<Item = &mut T> {
        self.in_flight.iter_mut().filter(move |batch| batch.seq == seq).flat_map(|batch| &mut batch.items)
    }

    /// Records the outcome of a batch. Outcomes may arrive in any order, and [`BatchChain::settle`] returns them in
    /// sequence.
    pub fn record_outcome(&mut self, seq: Seq, outcome: ProposalOutcome) {
        if let Some(batch) = self.in_flight.iter_mut().find(|batch| batch.seq == seq) {
            batch.outcome = Some(outcome);
        }
    }

    /// Returns the result of the oldest batch, if its outcome is known. Call it until it returns `None` or the chain is
    /// broken.
    pub fn settle(&mut self) -> Option<SettledBatch<T>> {
        let (seq, outcome) = self.in_flight.front().and_then(|front| Some((front.seq, front.outcome.clone()?)))?;
        if self.broken || outcome != ProposalOutcome::Applied(ApplyOutcome::Accepted) {
            self.broken = true;
            return Some(SettledBatch::Broken(seq, outcome));
        }
        let InFlightBatch { mut items, dependants, .. } = self.in_flight.pop_front()?;
        assert!(seq.0 == self.last_applied.0 + 1, "batches take effect in the order in which they were proposed");
        self.last_applied = seq;
        items.extend(dependants);
        Some(SettledBatch::Accepted(seq, items))
    }

    /// Ends the chain with its epoch. Returns the items whose status is final, and the batches that still await an
    /// outcome.
    pub fn end(self) -> (Vec<(T, CommitStatus)>, EndedChain<T>) {
        let mut resolved = Vec::new();
        let mut ended = EndedChain::new();
        let mut never_proposed = Vec::new();
        for InFlightBatch { seq, items, dependants, outcome, .. } in self.in_flight {
            ended.wait_for(seq, items);
            if let Some(outcome) = outcome {
                resolved.extend(ended.resolve(seq, &outcome));
            }
            never_proposed.extend(dependants);
        }
        never_proposed.extend(self.waiting.into_iter().map(|(_, item)| item));
        never_proposed.extend(self.barriers);
        resolved.extend(never_proposed.into_iter().map(|item| (item, CommitStatus::Retry)));
        (resolved, ended)
    }

    /// Returns how long the next batch lingers in total.
    fn linger(&self, arrivals: DecisionArrivals) -> Duration {
        let is_large = self.waiting.len() >= self.limits.linger_below;
        if is_large || !self.barriers.is_empty() || arrivals == DecisionArrivals::Blocked {
            Duration::ZERO
        } else if !self.awaited {
            self.limits.linger_unawaited
        } else if arrivals == DecisionArrivals::Expected || !self.in_flight.is_empty() {
            self.limits.linger
        } else {
            Duration::ZERO
        }
    }

    /// Takes the next batch's worth of decisions.
    fn collect(&mut self) -> (Vec<T>, Vec<RowWrite>) {
        self.lingers_since = None;
        let candidates = self.waiting.iter().take(self.limits.decisions_max);
        let mut items = Vec::with_capacity(candidates.len());
        let mut bytes = 0;
        // The proposer may add a row of its own.
        let mut writes = Vec::with_capacity(candidates.map(|(rows, _)| rows.len()).sum::<usize>() + 1);
        while let Some((mut rows, item)) = self.waiting.pop_front() {
            bytes += rows.iter().map(row_bytes).sum::<usize>();
            writes.append(&mut rows);
            items.push(item);
            if items.len() >= self.limits.decisions_max || bytes >= self.limits.bytes_max {
                break;
            }
        }
        self.awaited = !self.waiting.is_empty();
        (items, writes)
    }

    fn batch(&mut self, stamp: BatchStamp, items: Vec<T>, writes: Vec<RowWrite>) -> RowBatch {
        let BatchStamp { definitions_version, at, machine_now } = stamp;
        self.proposed = Seq(self.proposed.0 + 1);
        let seq = self.proposed;
        self.in_flight.push_back(InFlightBatch {
            seq,
            proposed_at: machine_now,
            items,
            dependants: Vec::new(),
            outcome: None,
        });
        RowBatch { epoch: self.epoch, seq, definitions_version, at, writes }
    }
}

fn row_bytes(row: &RowWrite) -> usize {
    row.key.len() + row.value.as_ref().map_or(0, Bytes::len)
}

#[cfg(test)]
mod tests;
