//! Measures how long this node's disk takes to sync, without waiting for a sync that never ends.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Times the syncs of the Raft log, and those of a probe that writes the same few bytes on every node.
#[derive(Debug, Default)]
pub struct SyncTimer(Mutex<SyncTimes>);

#[derive(Debug, Default)]
struct SyncTimes {
    /// When each unfinished sync began, oldest first.
    running: Vec<Instant>,
    last_probe: Duration,
}

impl SyncTimer {
    /// Runs a sync, which counts for as long as it is unfinished.
    pub fn time<T>(&self, sync: impl FnOnce() -> T) -> T {
        let began = Instant::now();
        self.times().running.push(began);
        let result = sync();
        self.times().running.retain(|other| *other != began);
        result
    }

    /// Runs a probe, which also counts until the next one ends. An idle node syncs nothing else.
    pub(super) fn time_probe<T>(&self, probe: impl FnOnce() -> T) -> T {
        self.time(|| {
            let began = Instant::now();
            let result = probe();
            self.times().last_probe = began.elapsed();
            result
        })
    }

    /// Returns the duration of the last probe or of the oldest unfinished sync, whichever is longer.
    pub(super) fn longest(&self) -> Duration {
        let times = self.times();
        times.running.first().map_or_default(Instant::elapsed).max(times.last_probe)
    }

    fn times(&self) -> MutexGuard<'_, SyncTimes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
