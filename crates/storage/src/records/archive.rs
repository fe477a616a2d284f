//! The state of the cluster's archive, and the source of its last restore.
//!
//! The archive is a continuous backup: a full copy (*base*) of each shard, followed by numbered *rounds* of changes.
//!
//! Keys: kinds 0x69, 0x6a and 0x6b alone, in the system group (the Raft group for cluster-wide state). Values: layout
//! version 1. Version 2 of the source adds the restored moment and the continued journeys, and version 3 the
//! replaced archives.

use std::collections::BTreeMap;

use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_model::text_id::JourneyId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::ReadRowError;
use super::cluster::{VERSION, read_singleton, write};
use super::key::{self, RowKind};
use super::kinds::BackupInclusion;
use super::layout::{decode_row, encode_row, layout_struct};

/// The layout version of a source with the fields of data format 10.
const WITH_CONTINUED_JOURNEYS: u8 = 2;

/// The layout version of a source with the fields of data format 11.
const WITH_REPLACED_ARCHIVES: u8 = 3;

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
    /// Whether a restore has begun, which is so for every stored source.
    pub has_begun: bool,
    /// The address of the archive and its last round, or of the backup and 0.
    pub archive: Option<(String, u64)>,
    /// The version of the published documents (journeys, segments and policies) that the old cluster was still rolling
    /// out to its customers, or 0. Restored customers on an older version move to it while they catch up.
    pub unadopted_version: DefinitionsVersion,
    /// Whether the restore is a rehearsal, in which the cluster must have no external effects.
    pub is_rehearsal: bool,
    /// Everything that was acknowledged before this is restored.
    pub restored_time: Option<Timestamp>,
    /// The journeys whose messages the release has kept, although the old cluster may have sent some.
    pub continued_journeys: Vec<JourneyId>,
    /// The archives of the clusters that this one replaces: the last round that it has of each, by its address.
    pub replaced_archives: BTreeMap<String, u64>,
    /// Whether nothing was restored, and the cluster has found that `archive` has continued without it.
    pub is_behind_archive: bool,
}

layout_struct!(ArchiveStatus { address, since, restorable_at, problem, children });
layout_struct!(RestoreSource { archive, unadopted_version, is_rehearsal } without {
    has_begun, restored_time, continued_journeys, replaced_archives, is_behind_archive
});

/// Returns whether archives include rows of `kind`.
pub fn is_archived(kind: RowKind) -> bool {
    kind.handling().backup != BackupInclusion::Omitted
}

/// Returns the key ranges that archives include, in key order.
pub fn archived_rows() -> impl Iterator<Item = KeyRange> {
    RowKind::ALL.iter().filter(|kind| is_archived(**kind)).map(|kind| KeyRange::prefix(key::prefix(*kind)))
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
    let key = key::prefix(RowKind::RestoreSource);
    let Some(value) = records.get(&key)? else { return Ok(RestoreSource::default()) };
    let with_release =
        |(source, (restored_time, continued_journeys))| RestoreSource { restored_time, continued_journeys, ..source };
    let source = match value.first() {
        Some(&WITH_REPLACED_ARCHIVES) => {
            decode_row(WITH_REPLACED_ARCHIVES, &value).map(|(earlier, (replaced_archives, is_behind_archive))| {
                RestoreSource { replaced_archives, is_behind_archive, ..with_release(earlier) }
            })
        }
        Some(&WITH_CONTINUED_JOURNEYS) => decode_row(WITH_CONTINUED_JOURNEYS, &value).map(with_release),
        _ => decode_row(VERSION, &value),
    };
    Ok(RestoreSource { has_begun: true, ..source.map_err(|cause| ReadRowError::row("restore source", &key, cause))? })
}

/// Returns the write that stores the source of a restore, in the oldest layout that has its fields.
pub fn restore_source_write(source: &RestoreSource) -> RowWrite {
    let key = key::prefix(RowKind::RestoreSource).into();
    let fields = (source.clone(), (source.restored_time, source.continued_journeys.clone()));
    let value = if !source.replaced_archives.is_empty() {
        encode_row(WITH_REPLACED_ARCHIVES, &(fields, (source.replaced_archives.clone(), source.is_behind_archive)))
    } else if source.restored_time.is_some() || !source.continued_journeys.is_empty() {
        encode_row(WITH_CONTINUED_JOURNEYS, &fields)
    } else {
        encode_row(VERSION, source)
    };
    RowWrite { key, value: Some(value) }
}
