//! Copies a running shard (the parent) into one of its two children during a split, step by step.
//!
//! Each step replays the parent's newest log entries, and then makes the next range of keys equal to a snapshot that is
//! no older than those entries. Every key thus ends with the parent's last write to it, and no snapshot is held between
//! steps. If the log was purged, the scan starts again over the existing rows.
//!
//! A shard's *gate* is the epoch (leadership period) and number of its last batch, and admits only the next batch. A
//! step depends only on stored rows, so the child's gate rejects it if another node wrote first. Finally the parent is
//! *sealed* against further writes.
//!
//! Key of the progress: kind 0x6e alone, in the child. Value: layout version 1.

use std::collections::BTreeMap;
use std::ops::{Bound, Range};

use baton_model::ids::{NodeId, Seq, Slot};
use baton_ports::record_store::{KeyRange, Records, Row};
use baton_shard_protocol::entry::{Activate, AppliedChanges, GroupEntry, RowBatch, RowWrite};
use baton_shard_protocol::gate::EpochGate;
use bytes::Bytes;

use super::ReadRowError;
use super::cluster::{read_singleton, write};
use super::key::{self, MalformedKeyError};
use super::kinds::{OwnerField, RowKind, SplitInheritance};
use super::layout::{layout_newtypes, layout_struct};
use super::resharding::{count_members, slot_of};

/// How far a child has been copied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyProgress {
    /// The parent's last entry that was replayed.
    pub index: u64,
    /// The parent's gate after that entry.
    pub gate: EpochGate,
    /// The last key that was scanned. `None` once the scan is complete.
    cursor: Option<Vec<u8>>,
}

layout_newtypes!(Seq);
layout_struct!(EpochGate { epoch, seq, definitions_version, at });
layout_struct!(CopyProgress { index, gate, cursor });

/// The state of a replica after it has applied a log entry.
#[derive(Clone, Copy)]
pub struct ReplicaSnapshot<'a> {
    /// The replica's rows.
    pub rows: &'a dyn Records,
    /// The index of the entry.
    pub index: u64,
    /// The replica's gate.
    pub gate: EpochGate,
}

/// Computes the copy steps for one child.
#[derive(Debug, Clone)]
pub struct SplitCopier {
    /// The node that runs the copy.
    pub node: NodeId,
    /// The hash slots of the customers that the child owns.
    pub slots: Range<Slot>,
    /// Whether the child has the lower half of the parent's slots.
    pub is_first: bool,
    /// About how much of the parent one step scans.
    pub scan_bytes: usize,
}

/// The new value of each changed key. `None` deletes the row.
type Writes = BTreeMap<Bytes, Option<Bytes>>;

impl CopyProgress {
    /// Reads a child's progress, or `None` if its copy has not started.
    pub fn read(records: &dyn Records) -> Result<Option<Self>, ReadRowError> {
        read_singleton(records, RowKind::CopyProgress, "copy progress")
    }

    /// Returns whether the scan is complete, so that only the parent's newest entries can be missing.
    pub fn is_scanned(&self) -> bool {
        self.cursor.is_none()
    }
}

/// Returns the entry that seals the parent, if both children are complete up to the same batch.
pub fn seal([first, second]: &[Option<CopyProgress>; 2]) -> Option<GroupEntry> {
    let (first, second) = first.as_ref().zip(second.as_ref())?;
    let is_complete = first.is_scanned() && second.is_scanned() && first.gate == second.gate;
    is_complete.then_some(GroupEntry::Seal { epoch: first.gate.epoch, seq: first.gate.seq })
}

impl SplitCopier {
    /// Returns the next log entry for the child, if there is anything to do. `log` has the parent's changes after the
    /// child's progress, or is `None` if they are purged. It must have been read before the `parent` snapshot was
    /// taken.
    pub fn step(
        &self,
        parent: ReplicaSnapshot<'_>,
        log: Option<AppliedChanges>,
        child: ReplicaSnapshot<'_>,
    ) -> Result<Option<GroupEntry>, ReadRowError> {
        let stored = CopyProgress::read(child.rows)?;
        // After the seal, each replica of the parent has either applied the seal, or has nothing newer than the child.
        // So none can write to a child that is in use.
        let is_up_to_date =
            |stored: &CopyProgress| stored.index > parent.index || (stored.gate == parent.gate && stored.is_scanned());
        if parent.gate.is_sealed() || stored.as_ref().is_some_and(is_up_to_date) {
            return Ok(None);
        }
        // The rows name epochs of the parent, which the child must not use again.
        if child.gate.epoch <= parent.gate.epoch {
            return Ok(Some(GroupEntry::Activate(Activate {
                node: self.node,
                at: parent.gate.at,
                above: parent.gate.epoch,
            })));
        }
        let mut writes = Writes::new();
        let mut progress = match (stored, log) {
            (Some(stored), _) if stored.gate == parent.gate => CopyProgress { index: parent.index, ..stored },
            (Some(stored), Some(log)) if log.after != stored.index => return Ok(None),
            (Some(stored), Some(log)) => self.replay(stored, log, &mut writes)?,
            // Start at the first row kind. Lower keys are the replica's own bookkeeping.
            _ => CopyProgress { index: parent.index, gate: parent.gate, cursor: Some(vec![RowKind::ALL[0] as u8]) },
        };
        if let Some(cursor) = progress.cursor {
            progress.cursor = self.scan(parent.rows, child.rows, cursor, &mut writes)?.map(Vec::from);
        }
        let mut writes: Vec<_> = writes.into_iter().map(|(key, value)| RowWrite { key, value }).collect();
        writes.extend(count_members(child.rows, &writes)?);
        writes.push(write(key::prefix(RowKind::CopyProgress).into(), &progress));
        let EpochGate { definitions_version, at, .. } = progress.gate;
        Ok(Some(GroupEntry::Batch(RowBatch {
            epoch: child.gate.epoch,
            seq: Seq(child.gate.seq.0 + 1),
            definitions_version,
            at,
            writes,
        })))
    }

    fn replay(
        &self,
        stored: CopyProgress,
        log: AppliedChanges,
        writes: &mut Writes,
    ) -> Result<CopyProgress, ReadRowError> {
        let is_scanned = |row: &RowWrite| stored.cursor.as_ref().is_none_or(|cursor| row.key[..] <= cursor[..]);
        for RowWrite { key, value } in log.rows.into_iter().filter(is_scanned) {
            // The key alone does not say whether this child had the row, and a merge can change its owner.
            let is_by_value =
                matches!(inheritance(&key)?, SplitInheritance::Owner(OwnerField::OutboxValue | OwnerField::SendValue));
            let row = Row { key, value: value.clone().unwrap_or_default() };
            let is_inherited = (value.is_some() || !is_by_value) && self.inherits(&row)?;
            if is_inherited || is_by_value {
                writes.insert(row.key, value.filter(|_| is_inherited));
            }
        }
        Ok(CopyProgress { index: log.index, gate: log.gate, ..stored })
    }

    /// Copies the next range of keys after `cursor`. Returns the last key covered, or `None` if the scan is complete.
    fn scan(
        &self,
        parent: &dyn Records,
        child: &dyn Records,
        cursor: Vec<u8>,
        writes: &mut Writes,
    ) -> Result<Option<Bytes>, ReadRowError> {
        let mut range = KeyRange::all().after(cursor);
        let current = self.page(parent, &mut range)?;
        for outdated in self.page(child, &mut range)? {
            if inheritance(&outdated.key)? != SplitInheritance::Neither {
                writes.insert(outdated.key, None);
            }
        }
        for row in current {
            if range.contains(&row.key) && self.inherits(&row)? {
                writes.insert(row.key, Some(row.value));
            }
        }
        Ok(if let Bound::Included(last) = range.end { Some(last) } else { None })
    }

    /// Reads about `scan_bytes` of rows from the start of `range`. If more may follow, shortens `range` to the rows
    /// read.
    fn page(&self, records: &dyn Records, range: &mut KeyRange) -> Result<Vec<Row>, ReadRowError> {
        let mut rows = Vec::new();
        let mut bytes = 0;
        for row in records.range(range.clone()) {
            let row = row?;
            bytes += row.key.len() + row.value.len();
            if bytes >= self.scan_bytes {
                range.end = Bound::Included(row.key.clone());
                rows.push(row);
                break;
            }
            rows.push(row);
        }
        Ok(rows)
    }

    fn inherits(&self, row: &Row) -> Result<bool, ReadRowError> {
        Ok(match inheritance(&row.key)? {
            SplitInheritance::Owner(_) => slot_of(row)?.is_some_and(|slot| self.slots.contains(&slot)),
            SplitInheritance::First => self.is_first,
            SplitInheritance::Both => true,
            SplitInheritance::Neither => false,
            SplitInheritance::NotInShard => return Err(MalformedKeyError::new("shard", &row.key).into()),
        })
    }
}

fn inheritance(key: &[u8]) -> Result<SplitInheritance, MalformedKeyError> {
    RowKind::from_key(key).map(RowKind::inheritance).ok_or_else(|| MalformedKeyError::new("shard", key))
}
