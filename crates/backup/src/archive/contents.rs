//! Reads an archive as the backup that would have been taken at its end, so that one restore serves both.

use std::collections::BTreeMap;
use std::future::ready;

use baton_model::erasure::Tombstone;
use baton_model::ids::ShardId;
use baton_placement::observed::RaftGroup;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::kinds::{BackupInclusion, RowKind};
use baton_storage::records::{self, erasures};
use baton_wire::pb::admin::v1 as admin;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;

use super::changes::ChangeSorter;
use super::rows::{self, LogPiece, RowStream, decode_error};
use super::{ArchivedPosition, ClusterArchive, REQUESTS_AT_ONCE, RestorePlan, SUPPRESSION_GROUP, SYSTEM_GROUP};
use crate::settings::{DAY_MS, HOUR_MS};
use crate::{AgeIdentities, BackupError, BackupManifest, BackupPart, PieceStream, StoredSettings};

const KEYS: &str = "keys";

/// The rows that a plan restores.
pub struct ArchiveContents {
    pub(crate) archive: ClusterArchive,
    /// The files to read.
    pub plan: RestorePlan,
    identities: AgeIdentities,
    changes: ChangeSorter,
    /// Recipients' statements, such as opt-outs, from after the point to which their shard can be restored.
    statements: ChangeSorter,
    offsets: BTreeMap<u32, Vec<RowWrite>>,
    /// The few rows of the system group that are not restored in the order of their keys.
    settings: BTreeMap<Bytes, Bytes>,
}

impl ArchiveContents {
    /// Reads and sorts the log.
    pub async fn load(
        archive: ClusterArchive,
        plan: RestorePlan,
        identities: AgeIdentities,
    ) -> Result<Self, BackupError> {
        let mut changes = ChangeSorter::new()?;
        let mut statements = ChangeSorter::new()?;
        let mut offsets = BTreeMap::<u32, Vec<RowWrite>>::new();
        // The first piece of the next files is read ahead.
        let mut logs = stream::iter(&plan.logs)
            .map(async |(round, log)| {
                let (first, rest) = archive.location.pieces(log.files.clone(), &identities).into_future().await;
                (*round, log, stream::iter(first).chain(rest))
            })
            .buffered(REQUESTS_AT_ONCE);
        while let Some((round, log, mut pieces)) = logs.next().await {
            while let Some(piece) = pieces.try_next().await? {
                let LogPiece { group, is_offsets, mut rows } = LogPiece::decode(piece)?;
                let Some(wanted) = plan.groups.get(&group).filter(|_| log.groups.contains(&group)) else { continue };
                match group {
                    _ if is_offsets && wanted.offsets_round == Some(round) => {
                        offsets.entry(group).or_default().extend(rows);
                    }
                    _ if is_offsets || round <= wanted.base.after_round => {}
                    _ if group == SUPPRESSION_GROUP || round <= wanted.end.round => changes.add(group, rows)?,
                    SYSTEM_GROUP => {
                        rows.retain(|row| RowKind::from_key(&row.key) == Some(RowKind::Keyring));
                        changes.add(group, rows)?;
                    }
                    _ => {
                        let repeated =
                            rows.iter().filter_map(|row| records::supplement::row_for_log_write(row).transpose());
                        statements.add(group, repeated.collect::<Result<_, _>>().map_err(decode_error)?)?;
                    }
                }
            }
        }
        drop(logs);
        changes.flush()?;
        statements.flush()?;
        let contents = Self { archive, plan, identities, changes, statements, offsets, settings: BTreeMap::new() };
        let settings = contents.rows(SYSTEM_GROUP, |kind| kind.handling().backup != BackupInclusion::System);
        let settings = settings.map_ok(|row| (row.key, row.value.unwrap_or_default())).try_collect().await?;
        Ok(Self { settings, ..contents })
    }

    /// Returns the manifest of the equivalent backup.
    pub fn manifest(&self) -> Result<BackupManifest, BackupError> {
        let newest = &self.plan.newest;
        let part = |group| {
            let plan = &self.plan.groups[&group];
            let ArchivedPosition { epoch, seq, at, .. } = plan.end.position;
            BackupPart {
                shard: RaftGroup::from_number(group).shard().map(|shard| shard.0),
                epoch,
                seq,
                at,
                // No shard decides before it has these documents.
                definitions_version: self.definitions_version(),
                confirmed: true,
                // Groups share log files, so the system group's part reports the total size.
                bytes: if group == SYSTEM_GROUP { self.plan.files().map(|file| file.bytes).sum() } else { 0 },
                ..BackupPart::default()
            }
        };
        let id = format!("{} at {}", newest.archive, self.plan.restorable_time);
        let cluster = admin::Cluster { id: newest.cluster.clone(), format: newest.rows_format, ..Default::default() };
        let parts: Vec<BackupPart> =
            self.plan.groups.range(..SUPPRESSION_GROUP).map(|(group, _)| part(*group)).collect();
        let shards = parts.iter().filter_map(|part| part.shard).collect();
        let keys = BackupPart { file: KEYS.to_owned(), bytes: 0, ..part(SYSTEM_GROUP) };
        let mut manifest = BackupManifest::new(id, &cluster, &admin::Settings::default(), parts);
        let complete_at = newest.unreleased_since.unwrap_or(self.plan.restorable_time);
        manifest.time = (complete_at > Timestamp::UNIX_EPOCH).then_some(complete_at);
        manifest.lineage.clone_from(&newest.lineage);
        manifest.settings = self.settings()?;
        Ok(manifest.with_shards(shards).with_extras(Some(keys), None, Vec::new()))
    }

    /// The pieces of a part of that manifest.
    pub fn pieces(&self, part: &BackupPart) -> PieceStream<'_> {
        let runs = match part.shard.map(|shard| RaftGroup::Shard(ShardId(shard)).number()) {
            Some(group) => vec![
                self.rows(group, |kind| kind != RowKind::Progress),
                rows::from_vec(self.offsets.get(&group).cloned().unwrap_or_default()),
            ],
            None if part.file == KEYS => vec![self.settings_in(BackupInclusion::Keys)],
            None => vec![
                self.settings_in(BackupInclusion::SystemFirst),
                self.rows(SUPPRESSION_GROUP, |kind| kind.handling().backup == BackupInclusion::List),
                self.rows(SYSTEM_GROUP, |kind| kind.handling().backup == BackupInclusion::System),
                self.settings_in(BackupInclusion::SystemLast),
            ],
        };
        rows::to_pieces(stream::iter(runs).flatten().boxed_local())
    }

    /// The supplement to a shard that ends before the archive does.
    pub fn supplement_to(&self, shard: u32) -> PieceStream<'_> {
        rows::to_pieces(self.statements.sorted_rows(RaftGroup::Shard(ShardId(shard)).number()))
    }

    /// The acknowledged erasures, each with its record. Their shards may have been archived before them. Only the
    /// shards have those that the cluster has inherited in a restore, so these are read if `with_inherited` is set.
    pub async fn erasures(&self, with_inherited: bool) -> Result<Vec<(Tombstone, String)>, BackupError> {
        let shards = self.plan.groups.range(SYSTEM_GROUP + 1..SUPPRESSION_GROUP).filter(|_| with_inherited);
        let inherited =
            stream::iter(shards).flat_map(|(group, _)| self.rows(*group, |kind| kind == RowKind::Tombstone));
        let rows = self.rows(SUPPRESSION_GROUP, |kind| kind == RowKind::TombstoneCopy).chain(inherited);
        let rows = rows.map_ok(|row| row.value.unwrap_or_default());
        rows.and_then(async |value| Ok((erasures::decode(&value).map_err(decode_error)?, format!("{value:x}"))))
            .try_collect()
            .await
    }

    fn settings(&self) -> Result<StoredSettings, BackupError> {
        let cluster = records::cluster(&self.settings)
            .map_err(decode_error)?
            .ok_or_else(|| decode_error("it has no settings"))?;
        let merge = records::merges::settings(&self.settings).map_err(decode_error)?;
        let retention = records::expiry::settings(&self.settings).map_err(decode_error)?;
        let days = |days: u32| i64::from(days) * DAY_MS;
        Ok(StoredSettings::new(&admin::Settings {
            fallback_zone: cluster.fallback_zone,
            trigger_max_age_ms: i64::from(cluster.trigger_max_age_hours) * HOUR_MS,
            dedup_retention_ms: days(cluster.dedup_days),
            history_retention_ms: days(cluster.history_days),
            records_retention_ms: days(cluster.records_days),
            erase_deadline_ms: days(records::scrubs::scrubs(&self.settings).map_err(decode_error)?.erase_days),
            merge: merge.mode.to_string(),
            merge_blocked_ids: merge.blocked_ids,
            visitor_retention_ms: days(retention.visitor_days),
            silent_retention_ms: days(retention.silent_days),
            ..Default::default()
        }))
    }

    /// The newest documents, if they had not reached all the customers whom they concern, as during a broadcast.
    pub fn unadopted_version(&self) -> Option<u64> {
        let version = self.definitions_version();
        self.plan
            .groups
            .range(SYSTEM_GROUP + 1..SUPPRESSION_GROUP)
            .any(|(_, plan)| plan.end.adopted_version < version)
            .then_some(version)
    }

    fn definitions_version(&self) -> u64 {
        self.plan.groups[&SYSTEM_GROUP].end.position.definitions_version
    }

    /// The base of a group with its changes applied.
    pub(super) fn rows(&self, group: u32, is_wanted: fn(RowKind) -> bool) -> RowStream<'_> {
        let base = self.archive.location.pieces(self.plan.groups[&group].base.files.clone(), &self.identities);
        let rows = rows::merge(vec![rows::from_pieces(base), self.changes.sorted_rows(group)]);
        rows.try_filter(move |row| ready(row.value.is_some() && RowKind::from_key(&row.key).is_some_and(is_wanted)))
            .boxed_local()
    }

    /// Returns the rows of `settings` that belong to `part`, in descending order as in a backup.
    fn settings_in(&self, part: BackupInclusion) -> RowStream<'static> {
        let rows = self
            .settings
            .iter()
            .rev()
            .filter(|(key, _)| RowKind::from_key(key).is_some_and(|kind| kind.handling().backup == part));
        rows::from_vec(rows.map(|(key, value)| RowWrite { key: key.clone(), value: Some(value.clone()) }).collect())
    }
}
