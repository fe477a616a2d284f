//! The schedule and progress of scrubs, which remove the bytes of erased customers from all disks, and what nodes report about them.
//!
//! Key: kind 0x59 alone, in the system group. Value, layout version 1.

use std::collections::BTreeMap;

use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_model::time::saturating_add;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::{SignedDuration, Timestamp};

use super::ReadError;
use super::cluster::{VERSION, one, write};
use super::key::{self, Kind};
use super::layout::{MalformedDataError, layout_enum, layout_struct, layout_words, read_row, row};

/// Identifies a scrub. It increases, and is taken from the wall clock so that it differs from the ids in a restored backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct ScrubId(pub i64);

/// The cluster's scrubs. All times are customer time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scrubs {
    /// The number of days within which an erased customer's bytes must be gone.
    pub erase_days: u32,
    /// The time of the oldest erasure whose bytes may still be on disk, as last reported.
    pub oldest_erasure: Option<Timestamp>,
    /// The scrub that is running or that ran last.
    pub last: Option<Scrub>,
}

/// One scrub.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scrub {
    /// Its id.
    pub id: ScrubId,
    /// When it started.
    pub started_at: Timestamp,
    /// How far it is.
    pub stage: Stage,
    /// The nodes that have rewritten their files, each with the newest replica that had moved to it by then.
    pub rewritten: BTreeMap<NodeId, ReplicaId>,
    /// One sentence for each shard or node that has not finished the stage.
    pub waits_for: Vec<String>,
}

/// The stages of a scrub, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// Shard leaders delete the remaining rows that name erased customers.
    Sweeping,
    /// Each node rewrites its files.
    Rewriting,
    /// All nodes had done so by that time. Shard leaders issue the receipts.
    Confirming(Timestamp),
    /// The receipts are issued, with that time.
    Finished(Timestamp),
}

/// What a node tells the controller.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeReport {
    /// The shards that it leads.
    pub shards: BTreeMap<ShardId, ShardReport>,
    /// The last scrub for which it has rewritten its files, and the newest replica that had moved to it by then.
    pub rewritten: Option<(ScrubId, ReplicaId)>,
    /// Why it cannot rewrite them right now.
    pub obstacle: Option<String>,
}

/// The same for one shard.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ShardReport {
    /// The last scrub for which it was swept.
    pub swept: ScrubId,
    /// The time of the oldest erasure that no scrub covers.
    pub waiting: Option<Timestamp>,
    /// The time of the oldest erasure that a scrub covers, but that has no receipt yet.
    pub covered: Option<Timestamp>,
    /// Why its last attempt to finish a stage failed.
    pub obstacle: Option<String>,
}

layout_words!(ScrubId);
layout_struct!(Scrubs { erase_days, oldest_erasure, last });
layout_struct!(Scrub { id, started_at, stage, rewritten, waits_for });
layout_enum!(Stage { 1 => Sweeping, 2 => Rewriting, 3 => Confirming(at), 4 => Finished(at) });
layout_struct!(NodeReport { shards, rewritten, obstacle });
layout_struct!(ShardReport { swept, waiting, covered, obstacle });

impl Default for Scrubs {
    fn default() -> Self {
        Self { erase_days: 7, oldest_erasure: None, last: None }
    }
}

impl Scrubs {
    /// The scrub that is running.
    pub fn running(&self) -> Option<&Scrub> {
        self.last.as_ref().filter(|scrub| !matches!(scrub.stage, Stage::Finished(_)))
    }

    /// Starts a scrub, which replaces a running one and covers its erasures too.
    pub fn start(&mut self, now: Timestamp, wall_now: Timestamp) {
        let next = self.last.as_ref().map_or(1, |last| last.id.0 + 1);
        let id = ScrubId(wall_now.as_microsecond().max(next));
        let stage = Stage::Sweeping;
        self.last = Some(Scrub { id, started_at: now, stage, rewritten: BTreeMap::new(), waits_for: Vec::new() });
    }

    /// When a scrub starts for an erasure of that time: halfway to its deadline.
    pub fn due(&self, erased_at: Timestamp) -> Timestamp {
        saturating_add(erased_at, SignedDuration::from_hours(12 * i64::from(self.erase_days)))
    }

    /// By when the bytes of an erasure of that time must be gone.
    pub fn deadline(&self, erased_at: Timestamp) -> Timestamp {
        saturating_add(erased_at, SignedDuration::from_hours(24 * i64::from(self.erase_days)))
    }

    /// By how much the oldest erasure has missed its deadline, if it has.
    pub fn overdue(&self, now: Timestamp) -> Option<SignedDuration> {
        Some(now.duration_since(self.deadline(self.oldest_erasure?))).filter(SignedDuration::is_positive)
    }
}

impl NodeReport {
    /// The report on its way to the controller.
    pub fn encode(&self) -> Bytes {
        row(VERSION, self)
    }

    /// Reads what [`Self::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Result<Self, MalformedDataError> {
        read_row(VERSION, bytes)
    }
}

/// The cluster's scrubs.
pub fn scrubs(records: &dyn Records) -> Result<Scrubs, ReadError> {
    Ok(one(records, Kind::Scrubs, "scrubs")?.unwrap_or_default())
}

/// Their row.
pub fn scrubs_write(scrubs: &Scrubs) -> RowWrite {
    write(key::prefix(Kind::Scrubs).into(), scrubs)
}
