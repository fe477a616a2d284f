//! The consensus settings of a node, and their translation into an openraft configuration that upholds Baton's
//! invariants.
//!
//! A checkpoint makes the records (the applied rows) durable, so that the Raft log can be purged.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use openraft::SnapshotPolicy;

use crate::snapshot::local::LocalSnapshots;

/// The timeouts, threads, checkpoints and snapshots of all Raft groups on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsensusConfig {
    /// The interval between a leader's heartbeats.
    pub heartbeat_ms: u64,
    /// The shortest time without a heartbeat after which a voter may start an election.
    pub election_timeout_min_ms: u64,
    /// The longest election timeout, which is also the leader's lease. Each voter picks a random timeout between the
    /// minimum and this.
    pub election_timeout_max_ms: u64,
    /// The time that a peer may take to install a small snapshot. A large snapshot gets extra time.
    pub install_snapshot_timeout_ms: u64,
    /// The time after which a checkpoint is due, however little was written.
    pub checkpoint_interval_s: u64,
    /// A directory on the disk that holds the log and the records. Scheduled checkpoints are postponed while that disk
    /// is full.
    pub data_directory: Option<PathBuf>,
    /// While the log of all groups together is below this size, leaders keep the entries that unreachable members lack.
    pub log_for_absent_bytes: u64,
    /// Threads that apply entries to records, for all groups of the node.
    pub apply_threads: usize,
    /// Threads that read records, for all groups of the node. They are separate so that a long read cannot delay
    /// applying.
    pub read_threads: usize,
    /// The directory for snapshots that are being received from a peer.
    pub incoming_snapshots: PathBuf,
    /// The bandwidth limit of each outgoing snapshot.
    pub snapshot_bytes_per_second: u64,
    /// Where and how often groups with too few peers write snapshots to the local disk. The log is purged no further
    /// than those snapshots reach.
    pub local_snapshots: Option<LocalSnapshots>,
}

impl Default for ConsensusConfig {
    fn default() -> Self {
        Self {
            heartbeat_ms: 150,
            election_timeout_min_ms: 450,
            election_timeout_max_ms: 750,
            install_snapshot_timeout_ms: 600_000,
            checkpoint_interval_s: baton_storage::log::config::CHECKPOINT_INTERVAL_SECONDS,
            data_directory: None,
            log_for_absent_bytes: 1 << 30,
            apply_threads: (cores() / 4).clamp(2, THREADS_MAX),
            read_threads: cores().clamp(2, THREADS_MAX),
            incoming_snapshots: PathBuf::from("incoming"),
            snapshot_bytes_per_second: 64 << 20,
            local_snapshots: None,
        }
    }
}

/// How long a leader may serve reads after a quorum last acknowledged it.
///
/// Every valid configuration makes a voter reject other candidates for at least this long. Nodes can therefore have
/// different settings, as they do during a rolling change.
pub const READ_LEASE_MS: u64 = 200;

/// The valid range of `heartbeat_ms`.
pub const HEARTBEAT_MS: RangeInclusive<u64> = 10..=10_000;
/// The valid range of `election_timeout_min_ms`, which must also span at least three heartbeats.
pub const ELECTION_TIMEOUT_MIN_MS: RangeInclusive<u64> = 30..=60_000;
/// The valid range of `election_timeout_max_ms`, which must also exceed `election_timeout_min_ms`.
pub const ELECTION_TIMEOUT_MAX_MS: RangeInclusive<u64> = READ_LEASE_MS..=120_000;

/// With fewer heartbeats per election timeout, a single lost packet could start an election.
const HEARTBEATS_PER_ELECTION_MIN: u64 = 3;
/// The share of `heartbeat_ms` that openraft gets as its interval. The runtime delays its timers until they end
/// together, which makes up the rest.
const HEARTBEAT_DUE_PERCENT: u64 = 90;
/// The most threads of one pool. More would only contend with each other.
const THREADS_MAX: usize = 64;

impl ConsensusConfig {
    /// Returns how long a voter on this node rejects other candidates after the last message from its leader.
    pub fn lease(&self) -> Duration {
        Duration::from_millis(self.election_timeout_max_ms)
    }

    /// Returns how long a leader may be silent before the other followers stop waiting for the preferred successor.
    ///
    /// The successor starts its election after at most one lease plus the longest election timeout, and gets half the
    /// shortest timeout to win it.
    pub(crate) fn successor_head_start(&self) -> Duration {
        self.lease() + Duration::from_millis(self.election_timeout_max_ms + self.election_timeout_min_ms / 2)
    }

    /// Validates the settings and converts them for openraft.
    pub(crate) fn to_openraft(&self) -> Result<openraft::Config, ConsensusConfigError> {
        self.validate()?;
        openraft::Config {
            cluster_name: "baton".to_owned(),
            heartbeat_interval: self.heartbeat_ms * HEARTBEAT_DUE_PERCENT / 100,
            election_timeout_min: self.election_timeout_min_ms,
            election_timeout_max: self.election_timeout_max_ms,
            install_snapshot_timeout: self.install_snapshot_timeout_ms,
            // Only Baton's checkpoints build snapshots and purge the log.
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: u64::MAX,
            // A restarted leader is elected again, in a new term, before it leads.
            enable_leader_restore: Some(false),
            enable_pre_vote: Some(true),
            // If an operator deliberately restores a replica from an old copy, the leader resends the missing entries.
            // Without this setting it would panic.
            allow_log_reversion: Some(true),
            // `Candidacy` enables elections once the replica is eligible.
            enable_elect: false,
            ..openraft::Config::default()
        }
        .validate()
        .map_err(|source| ConsensusConfigError::Inconsistent { reason: source.to_string() })
    }

    fn validate(&self) -> Result<(), ConsensusConfigError> {
        let out_of_range = |field, value, least, most| ConsensusConfigError::OutOfRange { field, value, least, most };
        let range = |field, value: u64, least: u64, most: u64| {
            if (least..=most).contains(&value) { Ok(()) } else { Err(out_of_range(field, value, least, most)) }
        };
        range("heartbeat_ms", self.heartbeat_ms, *HEARTBEAT_MS.start(), *HEARTBEAT_MS.end())?;
        let (least, most) = ELECTION_TIMEOUT_MIN_MS.into_inner();
        let least = least.max(self.heartbeat_ms * HEARTBEATS_PER_ELECTION_MIN);
        range("election_timeout_min_ms", self.election_timeout_min_ms, least, most)?;
        let (least, most) = ELECTION_TIMEOUT_MAX_MS.into_inner();
        let least = least.max(self.election_timeout_min_ms + 1);
        range("election_timeout_max_ms", self.election_timeout_max_ms, least, most)?;
        range("install_snapshot_timeout_ms", self.install_snapshot_timeout_ms, 1_000, 86_400_000)?;
        range("checkpoint_interval_s", self.checkpoint_interval_s, 1, 3_600)?;
        range("snapshot_bytes_per_second", self.snapshot_bytes_per_second, 64 << 10, 1 << 40)?;
        range("apply_threads", self.apply_threads as u64, 1, THREADS_MAX as u64)?;
        range("read_threads", self.read_threads as u64, 1, THREADS_MAX as u64)
    }
}

/// Returns how many scans may read at once: half of the cores, so that the rest stay free for requests.
pub fn parallel_scans() -> usize {
    (cores() / 2).clamp(1, THREADS_MAX)
}

/// Returns the number of usable cores, respecting the CPU limit of a container.
fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

/// Why the consensus settings are invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConsensusConfigError {
    /// A setting is too small or too large.
    #[error("raft.{field} is {value}: expected a value from {least} to {most}")]
    OutOfRange {
        /// The name of the setting.
        field: &'static str,
        /// The configured value.
        value: u64,
        /// The smallest valid value, given the other settings.
        least: u64,
        /// The largest valid value.
        most: u64,
    },
    /// openraft's own validation failed.
    #[error("the Raft settings are inconsistent: {reason}")]
    Inconsistent {
        /// openraft's error message.
        reason: String,
    },
}

#[cfg(test)]
mod tests;
