//! What the customers of a node take in memory, all shards together, and how much they may.
//!
//! Nobody counts bytes exactly: each customer says what it takes, roughly, and each shard tells the sum of its own now and then. When
//! it is too much, every shard evicts its share, the customers without a command for longest first. Warm standbys have what the active
//! customers do not take.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The bound of a node.
#[derive(Debug)]
pub struct CustomerMemory {
    bytes_max: usize,
    active: AtomicUsize,
    standby: AtomicUsize,
}

impl CustomerMemory {
    /// Room for so many bytes of customers.
    pub fn new(bytes_max: usize) -> Self {
        Self { bytes_max, active: AtomicUsize::new(0), standby: AtomicUsize::new(0) }
    }
}

/// What one shard has of it; given back when this is dropped.
#[derive(Debug)]
pub(crate) struct Share {
    memory: Arc<CustomerMemory>,
    bytes: usize,
    of_standby: bool,
}

impl Share {
    /// Nothing yet, for active customers.
    pub(crate) fn new(memory: Arc<CustomerMemory>) -> Self {
        Self { memory, bytes: 0, of_standby: false }
    }

    /// The same for the customers of a warm standby.
    pub(crate) fn of_standby(memory: Arc<CustomerMemory>) -> Self {
        Self { memory, bytes: 0, of_standby: true }
    }

    /// Notes what the shard's customers take now. Returns how much of it must go.
    pub(crate) fn note(&mut self, bytes: usize) -> usize {
        let CustomerMemory { bytes_max, active, standby } = &*self.memory;
        let (used, before) = if self.of_standby { (standby, active.load(Ordering::Relaxed)) } else { (active, 0) };
        used.fetch_sub(self.bytes, Ordering::Relaxed);
        let used = used.fetch_add(bytes, Ordering::Relaxed) + bytes;
        self.bytes = bytes;
        let above = (before + used).saturating_sub(*bytes_max).min(used);
        // Each shard gives the same part of what it has. Products of bytes would not fit.
        if above == 0 { 0 } else { bytes.div_ceil(used.div_ceil(above)) }
    }

    /// Whether a warm standby may admit somebody: not as soon as there is room for one, or somebody else would be evicted for each who
    /// comes.
    pub(crate) fn has_room(&self) -> bool {
        let CustomerMemory { bytes_max, active, standby } = &*self.memory;
        active.load(Ordering::Relaxed) + standby.load(Ordering::Relaxed) < bytes_max - bytes_max / 8
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.note(0);
    }
}

/// What one customer takes of what its shard takes; nothing any more when this is dropped.
#[derive(Debug)]
pub(crate) struct Footprint {
    bytes: Cell<usize>,
    shard: Rc<Cell<usize>>,
}

impl Footprint {
    /// Nothing yet, of a shard that takes so much.
    pub(crate) fn new(shard: Rc<Cell<usize>>) -> Self {
        Self { bytes: Cell::new(0), shard }
    }

    /// What it is now.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.get()
    }

    /// Notes what it is from now on.
    pub(crate) fn set(&self, bytes: usize) {
        self.shard.set(self.shard.get() - self.bytes.replace(bytes) + bytes);
    }
}

impl Drop for Footprint {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_must_go_while_there_is_room() {
        let memory = Arc::new(CustomerMemory::new(1_000));
        let mut one = Share::new(Arc::clone(&memory));
        let mut other = Share::new(memory);
        assert_eq!((one.note(600), other.note(400)), (0, 0));
    }

    #[test]
    fn standbys_evict_before_active_customers_are() {
        let memory = Arc::new(CustomerMemory::new(1_000));
        let mut active = Share::new(Arc::clone(&memory));
        let mut standby = Share::of_standby(memory);
        assert_eq!((active.note(600), standby.note(400)), (0, 0));
        assert_eq!((active.note(900), standby.note(400)), (0, 200), "the rest goes next time");
        assert_eq!((active.note(1_500), standby.note(400)), (500, 400));
        assert_eq!((active.note(1_000), standby.note(0)), (0, 0));
    }

    #[test]
    fn a_standby_admits_nobody_until_there_is_room_for_many() {
        let memory = Arc::new(CustomerMemory::new(1_000));
        let mut active = Share::new(Arc::clone(&memory));
        let mut standby = Share::of_standby(memory);
        active.note(800);
        assert!(standby.has_room());
        standby.note(100);
        assert!(!standby.has_room());
        active.note(1_000);
        assert_eq!((standby.note(100), standby.note(0), standby.has_room()), (100, 0, false));
    }

    #[test]
    fn each_shard_gives_its_part_and_what_is_given_back_is_room() {
        let memory = Arc::new(CustomerMemory::new(1_000));
        let mut one = Share::new(Arc::clone(&memory));
        let mut other = Share::new(memory);
        one.note(1_500);
        assert_eq!(other.note(500), 250);
        assert_eq!(one.note(1_500), 750);
        drop(other);
        assert_eq!(one.note(1_000), 0);
    }
}
