//! The hooks through which consensus reports metrics.

use std::time::Duration;

use crate::state_machine::generations::GroupId;

/// Receives measurements from Raft groups. It is called on async workers, so it must not block.
pub trait ConsensusObserver: Send + Sync + 'static {
    /// Returns the monotonic time since an arbitrary fixed instant. All reported durations use this clock.
    fn machine_time(&self) -> Duration;

    /// Called after a batch of entries was applied.
    fn applied(&self, stats: &ApplyStats);

    /// Called after a checkpoint has made the applied rows durable.
    fn checkpointed(&self, took: Duration);
}

/// Measurements of one batch of applied entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApplyStats {
    /// The group.
    pub group: GroupId,
    /// How many entries.
    pub entries: usize,
    /// Bytes of their payloads.
    pub bytes: usize,
    /// How long they waited until the local log held them durably.
    pub waited: Duration,
    /// How long applying them took, with the wait for a storage thread if the write buffer had no room.
    pub took: Duration,
}

/// An observer that ignores everything.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoopConsensusObserver;

impl ConsensusObserver for NoopConsensusObserver {
    fn machine_time(&self) -> Duration {
        Duration::ZERO
    }

    fn applied(&self, _stats: &ApplyStats) {}

    fn checkpointed(&self, _took: Duration) {}
}
