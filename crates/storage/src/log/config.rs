//! Size limits for the Raft log's segment files, batches, queue and cache.

/// The adjustable settings of the Raft log. Fixed limits are constants of this module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftLogConfig {
    /// The size at which the log starts a new segment. Capped at [`SEGMENT_BYTES_MAX`].
    pub segment_bytes: u64,
    /// The bytes of durable entries that each group caches, so that replication and the state machine need not read the
    /// disk. The oldest entries are evicted first.
    pub cached_bytes_per_group: usize,
}

impl Default for RaftLogConfig {
    fn default() -> Self {
        Self { segment_bytes: 64 << 20, cached_bytes_per_group: 1 << 20 }
    }
}

/// The largest segment size. Offsets in a segment have 32 bits, and the last batch may extend beyond this size.
pub const SEGMENT_BYTES_MAX: u64 = 1 << 30;

/// The number of changes that can be queued for the log thread: two full batches. Further changes wait.
pub(super) const QUEUE_WRITES_MAX: usize = 2 * BATCH_WRITES_MAX;

/// The total size of queued entries, as semaphore permits of 1 KiB. A disk writes these 64 MiB in well under a second.
/// Further appends wait, and one that exceeds the limit by itself waits until no other append is queued.
pub(super) const QUEUE_KIB_MAX: u32 = 64 << 10;

/// The most changes in one batch. More would delay the first change without saving many syncs.
pub(super) const BATCH_WRITES_MAX: usize = 1024;

/// The size at which a batch accepts no more changes. A single append may exceed it.
pub(super) const BATCH_BYTES_MAX: usize = 8 << 20;

/// The number of obsolete segment files that are kept for reuse, which saves allocating new ones. At most two segments
/// fill up between checkpoints.
pub(super) const SPARE_SEGMENTS_MAX: usize = 2;

/// The growth of the log after which a checkpoint is due. This bounds how much a restart must replay and apply.
pub const CHECKPOINT_BYTES: u64 = 64 << 20;

/// The time after which a checkpoint is due even if little was written, because an idle group may pin old segments.
pub const CHECKPOINT_INTERVAL_SECONDS: u64 = 30;
