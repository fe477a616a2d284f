//! The cache of a warm standby: customers' rows that a follower keeps in memory, so that it can take over as leader
//! without reading them.
//!
//! Invariant: a cached customer's rows equal those that the replica has applied. Writes that are applied while the
//! older rows are being fetched are buffered, and replayed on top of them.

use std::collections::HashMap;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::Epoch;
use baton_model::text_id::CustomerId;
use baton_ports::clock::MachineTime;
use baton_storage::records::{CustomerPart, CustomerRows};

use super::StandbySize;
use crate::memory::{CustomerMemory, MemoryShare};

/// How often the cache is checked for idle customers.
const SWEEP_EVERY: Duration = Duration::from_secs(10);

/// The cache of one shard.
pub(super) struct StandbyCache {
    entries: Entries,
    /// No customer is admitted while there are this many entries.
    entries_max: usize,
    /// The number of entries that have their rows. `bytes` is their estimated size.
    cached: usize,
    bytes: usize,
    /// The usage that was reported to the node at the last housekeeping tick.
    share: MemoryShare,
    /// Cleared entries. The next housekeeping tick frees them outside the lock, so that applying rows does not wait for
    /// that.
    outdated: Entries,
    /// The time of the last housekeeping tick.
    now: MachineTime,
    /// When the cache was last checked for idle customers.
    swept_at: MachineTime,
}

type Entries = HashMap<Box<str>, StandbyEntry>;

/// The cache entry of one customer.
pub(super) struct StandbyEntry {
    rows: RowsState,
    /// When one of the customer's rows was last applied.
    touched_at: MachineTime,
}

/// Whether a customer's rows have arrived.
enum RowsState {
    /// A read from the store is queued.
    ToRead,
    /// The rows are being fetched. `later` has the writes applied since then, in order, with `None` for a deletion. The
    /// fetched rows may already include some of them.
    Awaited {
        from: RowsSource,
        later: Vec<(CustomerPart, Option<Box<[u8]>>)>,
    },
    Cached(CustomerRows),
}

/// Where the rows of a customer come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RowsSource {
    Store,
    /// The customer's state in memory, from when this node led the shard in the given epoch.
    HandOff(Epoch),
}

impl StandbyCache {
    /// Creates an empty cache that admits no customers yet.
    pub(super) fn new(memory: Arc<CustomerMemory>) -> Self {
        Self {
            entries: HashMap::new(),
            entries_max: 0,
            cached: 0,
            bytes: 0,
            share: MemoryShare::for_standby(memory),
            outdated: HashMap::new(),
            now: MachineTime::default(),
            swept_at: MachineTime::default(),
        }
    }

    pub(super) fn size(&self) -> StandbySize {
        StandbySize { cached: self.cached, to_read: self.entries.len() - self.cached, bytes: self.bytes }
    }

    /// Returns whether the cache is empty and admits no customers, so that applied rows can be ignored.
    pub(super) fn is_closed(&self) -> bool {
        self.entries_max == 0 && self.entries.is_empty()
    }

    /// Returns whether the node has memory for more customers.
    pub(super) fn has_room(&self) -> bool {
        self.share.has_room()
    }

    /// Sets the number of entries up to which customers are admitted.
    pub(super) fn admit_up_to(&mut self, entries_max: usize) {
        self.entries_max = entries_max;
    }

    /// Applies one row of an admitted customer, or deletes it if `value` is `None`.
    pub(super) fn write(&mut self, customer: &str, part: CustomerPart, value: Option<&[u8]>) {
        // State rows are deleted by an erasure or a format conversion. After an erasure the next leader must read the
        // tombstone (the row that marks the id as erased) from the store.
        if value.is_none() && matches!(part, CustomerPart::Base | CustomerPart::Section(_)) {
            self.remove(customer);
        }
        let Some(entry) = self.entries.get_mut(customer) else { return };
        entry.touched_at = self.now;
        match &mut entry.rows {
            RowsState::ToRead => {}
            RowsState::Awaited { later, .. } => later.push((part, value.map(Into::into))),
            RowsState::Cached(rows) => {
                let before = rows.bytes();
                let written = rows.write(part, value);
                self.bytes = self.bytes + rows.bytes() - before;
                if written.is_err() {
                    self.remove(customer);
                }
            }
        }
    }

    /// Returns whether the customer is absent, and the cache can take another one.
    pub(super) fn can_admit(&self, customer: &str) -> bool {
        self.entries.len() < self.entries_max && !self.entries.contains_key(customer)
    }

    /// Adds a customer whose rows the caller must then read.
    pub(super) fn admit(&mut self, id: &CustomerId) {
        self.entries.insert(id.as_str().into(), StandbyEntry { rows: RowsState::ToRead, touched_at: self.now });
    }

    /// Marks the customer's rows as being read from the store. Returns `false` if the read is no longer needed.
    pub(super) fn begin_read(&mut self, customer: &str) -> bool {
        match self.entries.get_mut(customer) {
            Some(StandbyEntry { rows: rows @ RowsState::ToRead, .. }) => {
                *rows = RowsState::Awaited { from: RowsSource::Store, later: Vec::new() };
                true
            }
            _ => false,
        }
    }

    /// Expects the customer's rows to be handed off when this node's leadership in `epoch` ends.
    pub(super) fn await_hand_off(&mut self, customer: &str, touched_at: MachineTime, epoch: Epoch) {
        self.remove(customer);
        let rows = RowsState::Awaited { from: RowsSource::HandOff(epoch), later: Vec::new() };
        self.entries.insert(customer.into(), StandbyEntry { rows, touched_at });
    }

    /// Stores fetched rows, or removes the customer if `rows` is `None`. Does nothing unless rows from `source` are
    /// awaited, because the customer may have been removed, or admitted again, meanwhile.
    pub(super) fn fill(&mut self, customer: &str, source: RowsSource, rows: Option<CustomerRows>) {
        let Some(entry) = self.entries.get_mut(customer) else { return };
        let RowsState::Awaited { from, later } = &mut entry.rows else { return };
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
            entry.rows = RowsState::Cached(rows);
        } else {
            self.remove(customer);
        }
    }

    /// Removes the customers whose read from the store has not finished.
    pub(super) fn cancel_reads(&mut self) {
        let is_to_read =
            |rows: &RowsState| matches!(rows, RowsState::ToRead | RowsState::Awaited { from: RowsSource::Store, .. });
        self.entries.retain(|_, entry| !is_to_read(&entry.rows));
    }

    /// Removes the customers whose hand-off has not arrived.
    pub(super) fn cancel_hand_off(&mut self) {
        let awaits = |rows: &RowsState| matches!(rows, RowsState::Awaited { from: RowsSource::HandOff(_), .. });
        self.entries.retain(|_, entry| !awaits(&entry.rows));
    }

    /// Evicts customers who have been idle for `idle_max`. Above the memory limit, it also evicts those idle for
    /// longest.
    pub(super) fn evict(&mut self, now: MachineTime, idle_max: Duration) {
        self.now = now;
        let to_free = self.share.report_usage(self.bytes);
        if to_free == 0 && now.since(self.swept_at) < SWEEP_EVERY {
            return;
        }
        self.swept_at = now;
        let evicted_from = if to_free > 0 { idle_max.min(self.idle_threshold(to_free)) } else { idle_max };
        let Self { entries, cached, bytes, .. } = self;
        entries.retain(|_, entry| {
            let stays = now.since(entry.touched_at) < evicted_from;
            if !stays && let RowsState::Cached(rows) = &entry.rows {
                *cached -= 1;
                *bytes -= rows.bytes();
            }
            stays
        });
    }

    /// Returns the idle time from which customers must be evicted to free `bytes`.
    fn idle_threshold(&self, bytes: usize) -> Duration {
        let cached = self.entries.values().filter_map(|entry| match &entry.rows {
            RowsState::Cached(rows) => Some((entry.touched_at, rows.bytes())),
            RowsState::ToRead | RowsState::Awaited { .. } => None,
        });
        let mut by_age: Vec<(MachineTime, usize)> = cached.collect();
        by_age.sort_unstable();
        let mut freed = 0;
        let last = by_age.iter().find(|(_, size)| {
            freed += size;
            freed >= bytes
        });
        last.map_or(Duration::ZERO, |(touched_at, _)| self.now.since(*touched_at))
    }

    /// Removes a customer, and returns their rows if those were cached.
    pub(super) fn remove(&mut self, customer: &str) -> Option<CustomerRows> {
        let RowsState::Cached(rows) = self.entries.remove(customer)?.rows else { return None };
        self.cached -= 1;
        self.bytes -= rows.bytes();
        Some(rows)
    }

    /// Removes all customers.
    pub(super) fn clear(&mut self) {
        self.outdated = mem::take(&mut self.entries);
        self.cached = 0;
        self.bytes = 0;
    }

    /// Returns the cleared entries, for the caller to drop after releasing the lock.
    pub(super) fn take_outdated(&mut self) -> Entries {
        mem::take(&mut self.outdated)
    }
}
