//! Tracks when any shard of a node last received events. Shards share threads, so background work in one uses this to
//! give way to the calls of all.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use baton_ports::clock::MachineTime;

/// The time of the node's last ingest call, shared by all its shards.
#[derive(Debug, Default)]
pub struct IngestTraffic {
    /// Monotonic time; 0 before the first call.
    last_call_micros: AtomicU64,
}

impl IngestTraffic {
    pub(crate) fn record_call(&self, now: MachineTime) {
        self.last_call_micros.store(u64::try_from(now.0.as_micros()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Returns whether a call arrived less than `within` before `now`.
    pub(crate) fn had_call(&self, within: Duration, now: MachineTime) -> bool {
        Duration::from_micros(self.last_call_micros.load(Ordering::Relaxed)) > now.0.saturating_sub(within)
    }
}
