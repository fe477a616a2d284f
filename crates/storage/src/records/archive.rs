//! The state of the cluster's archive, and the source of its last restore.
//!
//! The archive is a continuous backup: a full copy (*base*) of each shard, followed by numbered *rounds* of changes.
//!
//! Keys: kinds 0x69, 0x6a and 0x6b alone, in the system group (the Raft group for cluster-wide state). Values: layout
//! version 1.

use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::ReadRowError;
use super::cluster::{read_singleton, write};
use super::key::{self, RowKind};
use super::kinds::BackupInclusion;
use super::layout::layout_struct;

/// How far the cluster is archived. The times are by the wall clock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchiveStatus {
    /// The address of the archive.
    pub address: String,
    /// The time from which the archive's lag is measured while `restorable_at` is `None`.
    pub since: Timestamp,
    /// Everything that was acknowledged before this can be restored.
    pub restorable_at: Option<Timestamp>,
    /// Why a node did not take part in the last round; empty if all did.
    pub problem: String,
    /// The child shards of running splits that already have a base.
    pub children: Vec<ShardId>,
}

/// The source and options of a restore.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RestoreSource {
    /// The address of the archive, and its last round; `None` if the source is a one-off backup.
    pub archive: Option<(String, u64)>,
    /// The version of the published documents (journeys, segments and policies) that the old cluster was still rolling
    /// out to its customers, or 0. Restored customers on an older version move to it while they catch up.
    pub unadopted_version: DefinitionsVersion,
    /// Whether the restore is a rehearsal, in which the cluster must have no external effects.
    pub is_rehearsal: bool,
}

layout_struct!(ArchiveStatus { address, since, restorable_at, problem, children });
layout_struct!(RestoreSource { archive, unadopted_version, is_rehearsal });

/// Returns whether archives include rows of `kind`.
pub fn is_archived(kind: RowKind) -> bool {
    kind.handling().backup != BackupInclusion::Omitted
}

/// Returns the key ranges that archives include, in key order.
pub fn archived_rows() -> impl Iterator<Item = KeyRange> {
    RowKind::ALL.iter().filter(|kind| is_archived(**kind)).map(|kind| KeyRange::prefix(key::prefix(*kind)))
}

/// Returns the key range of a shard's counts of event, property and trait names. A restore accepts these rows in
/// addition to those of a one-off backup.
pub fn event_name_rows() -> KeyRange {
    KeyRange::prefix(key::prefix(RowKind::EventNames))
}

/// Reads the status, or `None` if the cluster has never had an archive.
pub fn status(records: &dyn Records) -> Result<Option<ArchiveStatus>, ReadRowError> {
    read_singleton(records, RowKind::ArchiveStatus, "archive status")
}

/// Returns the write that stores the status.
pub fn status_write(status: &ArchiveStatus) -> RowWrite {
    write(key::prefix(RowKind::ArchiveStatus).into(), status)
}

/// Reads the manifest of the newest round. The archive itself may not have it yet.
pub fn round(records: &dyn Records) -> Result<Option<String>, ReadRowError> {
    read_singleton(records, RowKind::ArchiveRound, "archive round")
}

/// Returns the write that stores the manifest of the newest round.
pub fn round_write(manifest: &str) -> RowWrite {
    write(key::prefix(RowKind::ArchiveRound).into(), &manifest.to_owned())
}

/// Reads the source of the last restore that was started.
pub fn restore_source(records: &dyn Records) -> Result<RestoreSource, ReadRowError> {
    Ok(read_singleton(records, RowKind::RestoreSource, "restore source")?.unwrap_or_default())
}

/// Returns the write that stores the source of a restore.
pub fn restore_source_write(source: &RestoreSource) -> RowWrite {
    write(key::prefix(RowKind::RestoreSource).into(), source)
}
