//! The rows of a shard's customers in memory, kept up to date with each row that is applied.
//!
//! Invariant: the rows of whoever is cached are those that the replica has applied. What is applied while older rows are on their way is
//! noted, and written on top of them.

use std::collections::HashMap;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::Epoch;
use baton_model::text_id::CustomerId;
use baton_ports::clock::MachineTime;
use baton_storage::records::{CustomerPart, CustomerRows};

use super::Size;
use crate::memory::{CustomerMemory, Share};

/// How often idle customers are looked for.
const SWEEP_EVERY: Duration = Duration::from_secs(10);

/// The cache of one shard.
pub(super) struct Cache {
    entries: Entries,
    /// As many are admitted at most; nobody new while it is 0.
    entries_max: usize,
    /// How many entries have their rows, and what these take.
    cached: usize,
    bytes: usize,
    /// What of the node's memory that was at the last housekeeping tick.
    share: Share,
    /// Entries whose rows were replaced, until a housekeeping tick frees them: then nobody waits for that.
    outdated: Entries,
    /// As of the last housekeeping tick.
    now: MachineTime,
    /// When idle customers were last looked for.
    swept_at: MachineTime,
}

type Entries = HashMap<Box<str>, Entry>;

/// One customer.
pub(super) struct Entry {
    rows: Rows,
    /// When a row of theirs was last applied.
    touched_at: MachineTime,
}

enum Rows {
    /// They are to be read from the store.
    ToRead,
    /// They are on their way. `later` was applied since that began, in order; what comes may have some of it already.
    Awaited {
        from: Source,
        later: Vec<(CustomerPart, Option<Box<[u8]>>)>,
    },
    Cached(CustomerRows),
}

/// Where the rows of a customer come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Store,
    /// From the actor who decided in that epoch.
    HandOff(Epoch),
}

impl Cache {
    /// An empty one, which admits nobody yet.
    pub(super) fn new(memory: Arc<CustomerMemory>) -> Self {
        Self {
            entries: HashMap::new(),
            entries_max: 0,
            cached: 0,
            bytes: 0,
            share: Share::of_standby(memory),
            outdated: HashMap::new(),
            now: MachineTime::default(),
            swept_at: MachineTime::default(),
        }
    }

    /// How many customers there are.
    pub(super) fn size(&self) -> Size {
        Size { cached: self.cached, to_read: self.entries.len() - self.cached, bytes: self.bytes }
    }

    /// Whether rows that are applied are of no use to it.
    pub(super) fn is_closed(&self) -> bool {
        self.entries_max == 0 && self.entries.is_empty()
    }

    /// Whether the node has memory for customers who are not here yet.
    pub(super) fn has_room(&self) -> bool {
        self.share.has_room()
    }

    /// Admits customers from now on until there are so many.
    pub(super) fn admit_up_to(&mut self, entries_max: usize) {
        self.entries_max = entries_max;
    }

    /// Takes a row that is applied. Gives its customer if they are admitted with it: their other rows are to be read.
    pub(super) fn write(&mut self, customer: &str, part: CustomerPart, value: Option<&[u8]>) -> Option<CustomerId> {
        // After an erasure the next leader must read the tombstone, and the deletions that follow admit nobody. After a conversion the
        // base admits the customer again.
        if value.is_none() && matches!(part, CustomerPart::Base | CustomerPart::Section(_)) {
            self.remove(customer);
        }
        let Some(entry) = self.entries.get_mut(customer) else { return value.and_then(|_| self.admit(customer)) };
        entry.touched_at = self.now;
        match &mut entry.rows {
            Rows::ToRead => {}
            Rows::Awaited { later, .. } => later.push((part, value.map(Into::into))),
            Rows::Cached(rows) => {
                let before = rows.bytes();
                let written = rows.write(part, value);
                self.bytes = self.bytes + rows.bytes() - before;
                if written.is_err() {
                    self.remove(customer);
                }
            }
        }
        None
    }

    fn admit(&mut self, customer: &str) -> Option<CustomerId> {
        if self.entries.len() >= self.entries_max {
            return None;
        }
        let id = CustomerId::new(customer).ok()?;
        self.entries.insert(customer.into(), Entry { rows: Rows::ToRead, touched_at: self.now });
        Some(id)
    }

    /// Says that the rows of a customer are being read from the store; `false` if they are not to be.
    pub(super) fn begin_read(&mut self, customer: &str) -> bool {
        match self.entries.get_mut(customer) {
            Some(Entry { rows: rows @ Rows::ToRead, .. }) => {
                *rows = Rows::Awaited { from: Source::Store, later: Vec::new() };
                true
            }
            _ => false,
        }
    }

    /// Awaits the rows of a customer from the actor who decided in that epoch.
    pub(super) fn await_hand_off(&mut self, customer: &str, touched_at: MachineTime, epoch: Epoch) {
        self.remove(customer);
        let rows = Rows::Awaited { from: Source::HandOff(epoch), later: Vec::new() };
        self.entries.insert(customer.into(), Entry { rows, touched_at });
    }

    /// Takes rows that were awaited from there, and removes the customer if there are none. Whoever was removed meanwhile is not there, or
    /// awaits newer ones because they were admitted again.
    pub(super) fn fill(&mut self, customer: &str, source: Source, rows: Option<CustomerRows>) {
        let Some(entry) = self.entries.get_mut(customer) else { return };
        let Rows::Awaited { from, later } = &mut entry.rows else { return };
        if *from != source {
            return;
        }
        let later = mem::take(later);
        let rows = rows.and_then(|mut rows| {
            later.iter().try_for_each(|(part, value)| rows.write(*part, value.as_deref())).ok()?;
            Some(rows)
        });
        if let Some(rows) = rows {
            self.cached += 1;
            self.bytes += rows.bytes();
            entry.rows = Rows::Cached(rows);
        } else {
            self.remove(customer);
        }
    }

    /// Removes whoever is still to be read from the store.
    pub(super) fn cancel_reads(&mut self) {
        let is_to_read = |rows: &Rows| matches!(rows, Rows::ToRead | Rows::Awaited { from: Source::Store, .. });
        self.entries.retain(|_, entry| !is_to_read(&entry.rows));
    }

    /// Removes whoever awaits a hand-off.
    pub(super) fn cancel_hand_off(&mut self) {
        let awaits = |rows: &Rows| matches!(rows, Rows::Awaited { from: Source::HandOff(_), .. });
        self.entries.retain(|_, entry| !awaits(&entry.rows));
    }

    /// Evicts customers who are idle, and those idle for longest while all take too much memory.
    pub(super) fn evict(&mut self, now: MachineTime, idle_max: Duration) {
        self.now = now;
        let to_free = self.share.note(self.bytes);
        if to_free == 0 && now.since(self.swept_at) < SWEEP_EVERY {
            return;
        }
        self.swept_at = now;
        let evicted_from = if to_free > 0 { idle_max.min(self.idle_to_free(to_free)) } else { idle_max };
        let Self { entries, cached, bytes, .. } = self;
        entries.retain(|_, entry| {
            let stays = now.since(entry.touched_at) < evicted_from;
            if !stays && let Rows::Cached(rows) = &entry.rows {
                *cached -= 1;
                *bytes -= rows.bytes();
            }
            stays
        });
    }

    /// For how long those are idle, at least, who take so much.
    fn idle_to_free(&self, bytes: usize) -> Duration {
        let cached = self.entries.values().filter_map(|entry| match &entry.rows {
            Rows::Cached(rows) => Some((entry.touched_at, rows.bytes())),
            Rows::ToRead | Rows::Awaited { .. } => None,
        });
        let mut by_age: Vec<(MachineTime, usize)> = cached.collect();
        by_age.sort_unstable();
        let mut freed = 0;
        let last = by_age.iter().find(|(_, taken)| {
            freed += taken;
            freed >= bytes
        });
        last.map_or(Duration::ZERO, |(touched_at, _)| self.now.since(*touched_at))
    }

    /// Removes a customer, and gives their rows if they were cached.
    pub(super) fn remove(&mut self, customer: &str) -> Option<CustomerRows> {
        let Rows::Cached(rows) = self.entries.remove(customer)?.rows else { return None };
        self.cached -= 1;
        self.bytes -= rows.bytes();
        Some(rows)
    }

    /// Removes everybody.
    pub(super) fn clear(&mut self) {
        self.outdated = mem::take(&mut self.entries);
        self.cached = 0;
        self.bytes = 0;
    }

    /// Gives what is to be freed once nobody waits for the cache.
    pub(super) fn take_outdated(&mut self) -> Entries {
        mem::take(&mut self.outdated)
    }
}
