//! The batches of one epoch, as its leader proposes them and hears of them.
//!
//! A small batch lingers for a moment if more decisions may come, as those of a Kafka producer do for `linger.ms`.
//!
//! Invariants: batches are numbered from 1 without gaps; a bounded number is in flight; they take effect in the order of
//! their numbers, in whatever order they are heard of; a decision without rows waits for the newest batch before it; no
//! batch is proposed twice. The first that is not taken breaks the chain: nothing is proposed after it.

use std::collections::VecDeque;
use std::time::Duration;

use baton_model::ids::{DefinitionsVersion, Epoch, Seq};
use bytes::Bytes;
use jiff::Timestamp;

use crate::entry::{Applied, Batch, RowWrite};
use crate::outcome::{Outcome, Told};
use crate::past::Past;

/// Decisions on their way to the log, in one epoch. `T` is what is to be done when one of them is applied.
#[derive(Debug)]
pub struct Chain<T> {
    epoch: Epoch,
    bounds: Bounds,
    waiting: VecDeque<(Vec<RowWrite>, T)>,
    /// Since when the next batch lingers, in machine time.
    lingers_since: Option<Duration>,
    /// Somebody waits to hear of it.
    awaited: bool,
    /// Each waits for a batch that is proposed after it came, an empty one if need be.
    barriers: Vec<T>,
    in_flight: VecDeque<InFlight<T>>,
    proposed: Seq,
    taken: Seq,
    broken: bool,
}

/// How much is proposed at once.
#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    /// Batches in flight; more decisions wait for the next one to be heard of.
    pub in_flight_max: usize,
    /// Decisions in one batch.
    pub decisions_max: usize,
    /// Bytes of rows in one batch; a single decision may exceed it.
    pub bytes_max: usize,
    /// A batch of fewer decisions lingers for more; one of so many is proposed at once.
    pub linger_below: usize,
    /// How long a batch lingers.
    pub linger: Duration,
    /// How long it lingers if nobody waits to hear of its decisions.
    pub linger_unawaited: Duration,
}

/// Whether more decisions come while a batch lingers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrivals {
    /// Some are being made.
    Expected,
    /// None are, as far as is known. While another batch is in flight some may come all the same.
    Unknown,
    /// None before this batch is applied: lingering would be in vain.
    Blocked,
}

/// What a batch carries besides its rows.
#[derive(Debug, Clone, Copy)]
pub struct Stamp {
    /// The documents under which its decisions were made.
    pub definitions_version: DefinitionsVersion,
    /// Shard time.
    pub at: Timestamp,
    /// Machine time, to know when it is overdue.
    pub since: Duration,
}

/// What to do with what waits.
#[derive(Debug, PartialEq, Eq)]
pub enum Next<T> {
    /// Nothing waits, or no other batch may be in flight.
    Nothing,
    /// The batch lingers for more decisions: ask again after this time.
    Linger(Duration),
    /// Propose this batch, once, and tell [`Chain::heard`] what came of it.
    Propose(Batch),
    /// These wrote nothing and depend on nothing in flight: they take effect now, after batch [`Chain::taken`].
    TakeEffect(Vec<T>),
}

/// A batch whose turn it is to be done with.
#[derive(Debug, PartialEq, Eq)]
pub enum Settled<T> {
    /// It is applied: these take effect, in this order.
    Taken(Seq, Vec<T>),
    /// It was not taken, or nobody knows: stop deciding, and [`Chain::end`].
    Broken(Seq, Outcome),
}

/// A batch that was proposed and has not taken effect.
#[derive(Debug)]
struct InFlight<T> {
    seq: Seq,
    since: Duration,
    own: Vec<T>,
    /// Wrote nothing, and depend on this batch or an earlier one.
    riders: Vec<T>,
    outcome: Option<Outcome>,
}

impl<T> Chain<T> {
    /// The chain of an epoch, without a batch yet.
    pub fn new(epoch: Epoch, bounds: Bounds) -> Self {
        Self {
            epoch,
            bounds,
            waiting: VecDeque::new(),
            lingers_since: None,
            awaited: false,
            barriers: Vec::new(),
            in_flight: VecDeque::new(),
            proposed: Seq(0),
            taken: Seq(0),
            broken: false,
        }
    }

    /// Its epoch.
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The last batch that took effect.
    pub fn taken(&self) -> Seq {
        self.taken
    }

    /// Whether nothing waits and nothing is in flight.
    pub fn is_quiet(&self) -> bool {
        !self.has_waiting() && self.in_flight.is_empty()
    }

    /// Whether something waits that is in no batch yet.
    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty() || !self.barriers.is_empty()
    }

    /// The oldest batch, if it has been in flight for `longest` or more at `now`.
    pub fn overdue(&self, now: Duration, longest: Duration) -> Option<Seq> {
        let oldest = self.in_flight.front()?;
        (now.saturating_sub(oldest.since) >= longest).then_some(oldest.seq)
    }

    /// Takes a decision. Without rows it still waits for what came before it.
    pub fn push(&mut self, writes: Vec<RowWrite>, item: T) {
        self.awaited = true;
        self.push_unawaited(writes, item);
    }

    /// The same for one of which nobody waits to hear: it is proposed with the next that somebody waits for.
    pub fn push_unawaited(&mut self, writes: Vec<RowWrite>, item: T) {
        self.waiting.push_back((writes, item));
    }

    /// Has the item take effect with a batch that is proposed after this call, an empty one if need be.
    pub fn push_barrier(&mut self, item: T) {
        self.barriers.push(item);
    }

    /// What to do with what waits.
    pub fn next(&mut self, stamp: Stamp, arrivals: Arrivals) -> Next<T> {
        loop {
            if !self.has_waiting() || self.broken || self.in_flight.len() >= self.bounds.in_flight_max {
                return Next::Nothing;
            }
            let lingers_until = *self.lingers_since.get_or_insert(stamp.since) + self.linger(arrivals);
            if stamp.since < lingers_until {
                return Next::Linger(lingers_until.saturating_sub(stamp.since));
            }
            let (mut own, writes) = self.collect();
            if !writes.is_empty() || !self.barriers.is_empty() {
                own.append(&mut self.barriers);
                return Next::Propose(self.batch(stamp, own, writes));
            }
            match self.in_flight.back_mut() {
                Some(newest) => newest.riders.append(&mut own),
                None => return Next::TakeEffect(own),
            }
        }
    }

    /// What waits for batch `seq` to be applied, while that is in flight.
    pub fn items(&self, seq: Seq) -> impl Iterator<Item = &T> {
        self.in_flight.iter().filter(move |batch| batch.seq == seq).flat_map(|batch| &batch.own)
    }

    /// The same, to be changed.
    pub fn items_mut(&mut self, seq: Seq) -> impl Iterator<Item = &mut T> {
        self.in_flight.iter_mut().filter(move |batch| batch.seq == seq).flat_map(|batch| &mut batch.own)
    }

    /// A batch was heard of. Batches are heard of in any order; see [`Chain::settle`].
    pub fn heard(&mut self, seq: Seq, outcome: Outcome) {
        if let Some(batch) = self.in_flight.iter_mut().find(|batch| batch.seq == seq) {
            batch.outcome = Some(outcome);
        }
    }

    /// The next batch whose turn it is, if it was heard of. Ask until there is none.
    pub fn settle(&mut self) -> Option<Settled<T>> {
        let (seq, outcome) = self.in_flight.front().and_then(|front| Some((front.seq, front.outcome.clone()?)))?;
        if self.broken || outcome != Outcome::Applied(Applied::Taken) {
            self.broken = true;
            return Some(Settled::Broken(seq, outcome));
        }
        let InFlight { mut own, riders, .. } = self.in_flight.pop_front()?;
        assert!(seq.0 == self.taken.0 + 1, "batches take effect in the order in which they were proposed");
        self.taken = seq;
        own.extend(riders);
        Some(Settled::Taken(seq, own))
    }

    /// Ends the chain with its epoch. Gives what can be told now, and what is still to be heard of.
    pub fn end(self) -> (Vec<(T, Told)>, Past<T>) {
        let mut told = Vec::new();
        let mut past = Past::new();
        let mut never_proposed = Vec::new();
        for InFlight { seq, own, riders, outcome, .. } in self.in_flight {
            past.wait_for(seq, own);
            if let Some(outcome) = outcome {
                told.extend(past.heard(seq, &outcome));
            }
            never_proposed.extend(riders);
        }
        never_proposed.extend(self.waiting.into_iter().map(|(_, item)| item));
        never_proposed.extend(self.barriers);
        told.extend(never_proposed.into_iter().map(|item| (item, Told::Retry)));
        (told, past)
    }

    /// How long the next batch lingers in all.
    fn linger(&self, arrivals: Arrivals) -> Duration {
        let is_large = self.waiting.len() >= self.bounds.linger_below;
        if is_large || !self.barriers.is_empty() || arrivals == Arrivals::Blocked {
            Duration::ZERO
        } else if !self.awaited {
            self.bounds.linger_unawaited
        } else if arrivals == Arrivals::Expected || !self.in_flight.is_empty() {
            self.bounds.linger
        } else {
            Duration::ZERO
        }
    }

    /// Takes the next batch's worth of decisions.
    fn collect(&mut self) -> (Vec<T>, Vec<RowWrite>) {
        self.lingers_since = None;
        let candidates = self.waiting.iter().take(self.bounds.decisions_max);
        let mut own = Vec::with_capacity(candidates.len());
        let mut bytes = 0;
        // The proposer may add a row of its own.
        let mut writes = Vec::with_capacity(candidates.map(|(rows, _)| rows.len()).sum::<usize>() + 1);
        while let Some((mut rows, item)) = self.waiting.pop_front() {
            bytes += rows.iter().map(row_bytes).sum::<usize>();
            writes.append(&mut rows);
            own.push(item);
            if own.len() >= self.bounds.decisions_max || bytes >= self.bounds.bytes_max {
                break;
            }
        }
        self.awaited = !self.waiting.is_empty();
        (own, writes)
    }

    fn batch(&mut self, stamp: Stamp, own: Vec<T>, writes: Vec<RowWrite>) -> Batch {
        let Stamp { definitions_version, at, since } = stamp;
        self.proposed = Seq(self.proposed.0 + 1);
        let seq = self.proposed;
        self.in_flight.push_back(InFlight { seq, since, own, riders: Vec::new(), outcome: None });
        Batch { epoch: self.epoch, seq, definitions_version, at, writes }
    }
}

fn row_bytes(row: &RowWrite) -> usize {
    row.key.len() + row.value.as_ref().map_or(0, Bytes::len)
}

#[cfg(test)]
mod tests;
