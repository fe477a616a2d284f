//! The schedule and progress of scrubs, which remove the bytes of erased customers from all disks, and what nodes
//! report about them.
//!
//! Key: kind 0x59 alone, in the system group (the Raft group for cluster-wide state). Value, layout version 1.

use std::collections::BTreeMap;

use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_model::time::saturating_add;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::{SignedDuration, Timestamp};

use super::ReadRowError;
use super::cluster::{VERSION, read_singleton, write};
use super::key::{self, RowKind};
use super::layout::{MalformedDataError, decode_row, encode_row, layout_enum, layout_newtypes, layout_struct};

/// Identifies a scrub. It increases, and is taken from the wall clock so that it differs from the ids in a restored
/// backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct ScrubId(pub i64);

/// The cluster's scrub settings and latest scrub. All times are customer time, the clock that development clusters can
/// step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScrubSchedule {
    /// The number of days within which an erased customer's bytes must be gone.
    pub erase_days: u32,
    /// The time of the oldest erasure whose bytes may still be on disk, as last reported.
    pub oldest_erasure: Option<Timestamp>,
    /// The scrub that is running or that ran last.
    pub last: Option<ScrubRun>,
}

/// One scrub.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScrubRun {
    /// The scrub's id.
    pub id: ScrubId,
    /// When it started.
    pub started_at: Timestamp,
    /// The current stage.
    pub stage: ScrubStage,
    /// The nodes that have rewritten their files, each with the newest replica that had moved to it by then.
    pub rewritten: BTreeMap<NodeId, ReplicaId>,
    /// One sentence for each shard or node that has not finished the stage.
    pub waits_for: Vec<String>,
}

/// The stages of a scrub, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScrubStage {
    /// Shard leaders delete the remaining rows that name erased customers.
    Sweeping,
    /// Each node rewrites its files.
    Rewriting,
    /// All nodes had rewritten their files by this time. Shard leaders now issue a receipt for each erasure.
    Confirming(Timestamp),
    /// The receipts are issued, and carry this time.
    Finished(Timestamp),
}

/// A node's progress report to the controller, which coordinates the scrub.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeScrubReport {
    /// The progress of the shards that the node leads.
    pub shards: BTreeMap<ShardId, ShardScrubReport>,
    /// The last scrub for which it has rewritten its files, and the newest replica that had moved to it by then.
    pub rewritten: Option<(ScrubId, ReplicaId)>,
    /// Why the node cannot rewrite its files at the moment.
    pub obstacle: Option<String>,
}

/// The scrub progress of one shard.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ShardScrubReport {
    /// The last scrub for which it was swept.
    pub swept: ScrubId,
    /// The time of the oldest erasure that no scrub covers.
    pub waiting: Option<Timestamp>,
    /// The time of the oldest erasure that a scrub covers, but that has no receipt yet.
    pub covered: Option<Timestamp>,
    /// Why its last attempt to finish a stage failed.
    pub obstacle: Option<String>,
}

layout_newtypes!(ScrubId);
layout_struct!(ScrubSchedule { erase_days, oldest_erasure, last });
layout_struct!(ScrubRun { id, started_at, stage, rewritten, waits_for });
layout_enum!(ScrubStage { 1 => Sweeping, 2 => Rewriting, 3 => Confirming(at), 4 => Finished(at) });
layout_struct!(NodeScrubReport { shards, rewritten, obstacle });
layout_struct!(ShardScrubReport { swept, waiting, covered, obstacle });

impl Default for ScrubSchedule {
    fn default() -> Self {
        Self { erase_days: 7, oldest_erasure: None, last: None }
    }
}

impl ScrubSchedule {
    /// Returns the running scrub, if any.
    pub fn running(&self) -> Option<&ScrubRun> {
        self.last.as_ref().filter(|scrub| !matches!(scrub.stage, ScrubStage::Finished(_)))
    }

    /// Starts a scrub, which replaces a running one and covers its erasures too.
    pub fn start(&mut self, now: Timestamp, wall_now: Timestamp) {
        let next = self.last.as_ref().map_or(1, |last| last.id.0 + 1);
        let id = ScrubId(wall_now.as_microsecond().max(next));
        let stage = ScrubStage::Sweeping;
        self.last = Some(ScrubRun { id, started_at: now, stage, rewritten: BTreeMap::new(), waits_for: Vec::new() });
    }

    /// Returns when a scrub must start for an erasure at `erased_at`: halfway to its deadline.
    pub fn due(&self, erased_at: Timestamp) -> Timestamp {
        saturating_add(erased_at, SignedDuration::from_hours(12 * i64::from(self.erase_days)))
    }

    /// Returns when the bytes of an erasure at `erased_at` must be gone.
    pub fn deadline(&self, erased_at: Timestamp) -> Timestamp {
        saturating_add(erased_at, SignedDuration::from_hours(24 * i64::from(self.erase_days)))
    }

    /// Returns by how much the oldest erasure has missed its deadline, if it has.
    pub fn overdue(&self, now: Timestamp) -> Option<SignedDuration> {
        Some(now.duration_since(self.deadline(self.oldest_erasure?))).filter(SignedDuration::is_positive)
    }
}

impl NodeScrubReport {
    /// Encodes the report for transfer to the controller.
    pub fn encode(&self) -> Bytes {
        encode_row(VERSION, self)
    }

    /// Decodes the output of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, MalformedDataError> {
        decode_row(VERSION, bytes)
    }
}

/// Reads the scrub schedule.
pub fn scrubs(records: &dyn Records) -> Result<ScrubSchedule, ReadRowError> {
    Ok(read_singleton(records, RowKind::Scrubs, "scrubs")?.unwrap_or_default())
}

/// Returns the write that stores the scrub schedule.
pub fn scrubs_write(scrubs: &ScrubSchedule) -> RowWrite {
    write(key::prefix(RowKind::Scrubs).into(), scrubs)
}
