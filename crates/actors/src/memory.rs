//! Accounts for the memory of a node's customers, across all shards.
//!
//! The numbers are estimates: each customer estimates their size, and each shard periodically reports its total. Above
//! the limit, every shard evicts the same fraction, starting with the customers that would expire next. Warm
//! standbys (the caches of followers) get only the memory that active customers leave.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A node's memory limit for customers, and the bytes that active and standby customers use.
#[derive(Debug)]
pub struct CustomerMemory {
    bytes_max: usize,
    active: AtomicUsize,
    standby: AtomicUsize,
}

impl CustomerMemory {
    /// Creates an account with a limit of `bytes_max`.
    pub fn new(bytes_max: usize) -> Self {
        Self { bytes_max, active: AtomicUsize::new(0), standby: AtomicUsize::new(0) }
    }
}

/// One shard's part of the [`CustomerMemory`]. Dropping it releases that part.
#[derive(Debug)]
pub(crate) struct MemoryShare {
    memory: Arc<CustomerMemory>,
    bytes: usize,
    for_standby: bool,
}

impl MemoryShare {
    /// Creates an empty share for a shard's active customers.
    pub(crate) fn new(memory: Arc<CustomerMemory>) -> Self {
        Self { memory, bytes: 0, for_standby: false }
    }

    /// Creates an empty share for a shard's warm standby.
    pub(crate) fn for_standby(memory: Arc<CustomerMemory>) -> Self {
        Self { memory, bytes: 0, for_standby: true }
    }

    /// Records the shard's current usage, and returns how many bytes it must evict.
    pub(crate) fn report_usage(&mut self, bytes: usize) -> usize {
        let CustomerMemory { bytes_max, active, standby } = &*self.memory;
        let (used, reserved) = if self.for_standby { (standby, active.load(Ordering::Relaxed)) } else { (active, 0) };
        used.fetch_sub(self.bytes, Ordering::Relaxed);
        let used = used.fetch_add(bytes, Ordering::Relaxed) + bytes;
        self.bytes = bytes;
        let excess = (reserved + used).saturating_sub(*bytes_max).min(used);
        // Each shard evicts the same fraction. Dividing twice avoids multiplying byte counts, which could overflow.
        if excess == 0 { 0 } else { bytes.div_ceil(used.div_ceil(excess)) }
    }

    /// Returns whether a warm standby may cache more customers. An eighth of the limit must be free, because otherwise
    /// each new customer would evict another.
    pub(crate) fn has_room(&self) -> bool {
        let CustomerMemory { bytes_max, active, standby } = &*self.memory;
        active.load(Ordering::Relaxed) + standby.load(Ordering::Relaxed) < bytes_max - bytes_max / 8
    }
}

impl Drop for MemoryShare {
    fn drop(&mut self) {
        self.report_usage(0);
    }
}

/// One customer's part of their shard's memory total. Dropping it subtracts that part.
#[derive(Debug)]
pub(crate) struct CustomerFootprint {
    bytes: Cell<usize>,
    shard_total: Rc<Cell<usize>>,
}

impl CustomerFootprint {
    /// Creates an empty footprint that counts towards the total in `shard`.
    pub(crate) fn new(shard: Rc<Cell<usize>>) -> Self {
        Self { bytes: Cell::new(0), shard_total: shard }
    }

    /// Returns the customer's estimated size.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.get()
    }

    /// Sets the customer's size, and adjusts the shard's total.
    pub(crate) fn set(&self, bytes: usize) {
        self.shard_total.set(self.shard_total.get() - self.bytes.replace(bytes) + bytes);
    }
}

impl Drop for CustomerFootprint {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_evicted_within_the_limit() {
        let memory = Arc::new(CustomerMemory::new(1_000));
        let mut one = MemoryShare::new(Arc::clone(&memory));
        let mut other = MemoryShare::new(memory);
        assert_eq!((one.report_usage(600), other.report_usage(400)), (0, 0));
    }

    #[test]
    fn standby_customers_are_evicted_before_active_ones() {
        let memory = Arc::new(CustomerMemory::new(1_000));
        let mut active = MemoryShare::new(Arc::clone(&memory));
        let mut standby = MemoryShare::for_standby(memory);
        assert_eq!((active.report_usage(600), standby.report_usage(400)), (0, 0));
        assert_eq!((active.report_usage(900), standby.report_usage(400)), (0, 200), "the next report evicts the rest");
        assert_eq!((active.report_usage(1_500), standby.report_usage(400)), (500, 400));
        assert_eq!((active.report_usage(1_000), standby.report_usage(0)), (0, 0));
    }

    #[test]
    fn a_standby_has_no_room_near_the_limit() {
        let memory = Arc::new(CustomerMemory::new(1_000));
        let mut active = MemoryShare::new(Arc::clone(&memory));
        let mut standby = MemoryShare::for_standby(memory);
        active.report_usage(800);
        assert!(standby.has_room());
        standby.report_usage(100);
        assert!(!standby.has_room());
        active.report_usage(1_000);
        assert_eq!((standby.report_usage(100), standby.report_usage(0), standby.has_room()), (100, 0, false));
    }

    #[test]
    fn shards_evict_proportionally_and_a_dropped_share_frees_memory() {
        let memory = Arc::new(CustomerMemory::new(1_000));
        let mut one = MemoryShare::new(Arc::clone(&memory));
        let mut other = MemoryShare::new(memory);
        one.report_usage(1_500);
        assert_eq!(other.report_usage(500), 250);
        assert_eq!(one.report_usage(1_500), 750);
        drop(other);
        assert_eq!(one.report_usage(1_000), 0);
    }
}
