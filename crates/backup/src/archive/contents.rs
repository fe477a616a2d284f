//! Reads an archive as the backup that would have been taken at its end, so that one restore serves both.

use std::collections::BTreeMap;
use std::future::ready;

use baton_model::erasure::Tombstone;
use baton_model::ids::ShardId;
use baton_placement::observed::RaftGroup;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::kinds::{BackupInclusion, Kind};
use baton_storage::records::{self, erasures};
use baton_wire::pb::admin::v1 as admin;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};

use super::changes::Changes;
use super::rows::{self, LogPiece, Rows, unreadable};
use super::{Archive, LIST, Plan, Position, REQUESTS_AT_ONCE, SYSTEM};
use crate::{BackupError, Identities, Manifest, Part, Pieces};

const KEYS: &str = "keys";

/// The rows that a plan restores.
pub struct Contents {
    archive: Archive,
    /// What is read.
    pub plan: Plan,
    identities: Identities,
    changes: Changes,
    /// The statements of recipients from after the end of their shard.
    statements: Changes,
    offsets: BTreeMap<u32, Vec<RowWrite>>,
    /// The few rows of the system group that are not restored in the order of their keys.
    settings: BTreeMap<Bytes, Bytes>,
}

impl Contents {
    /// Reads and sorts the log.
    pub async fn load(archive: Archive, plan: Plan, identities: Identities) -> Result<Self, BackupError> {
        let mut changes = Changes::new()?;
        let mut statements = Changes::new()?;
        let mut offsets = BTreeMap::<u32, Vec<RowWrite>>::new();
        // The first piece of the next files is read ahead.
        let mut logs = stream::iter(&plan.logs)
            .map(async |(round, log)| {
                let (first, rest) = archive.place.pieces(log.files.clone(), &identities).into_future().await;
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
                    _ if group == LIST || round <= wanted.end.round => changes.add(group, rows)?,
                    SYSTEM => {
                        rows.retain(|row| Kind::of(&row.key) == Some(Kind::Keyring));
                        changes.add(group, rows)?;
                    }
                    _ => {
                        let repeated =
                            rows.iter().filter_map(|row| records::supplement::row_for_log_write(row).transpose());
                        statements.add(group, repeated.collect::<Result<_, _>>().map_err(unreadable)?)?;
                    }
                }
            }
        }
        drop(logs);
        changes.flush()?;
        statements.flush()?;
        let contents = Self { archive, plan, identities, changes, statements, offsets, settings: BTreeMap::new() };
        let settings = contents.rows(SYSTEM, |kind| kind.handling().backup != BackupInclusion::System);
        let settings = settings.map_ok(|row| (row.key, row.value.unwrap_or_default())).try_collect().await?;
        Ok(Self { settings, ..contents })
    }

    /// The manifest of that backup, for a cluster with those settings.
    pub fn manifest(&self, target: &admin::Settings) -> Manifest {
        let newest = &self.plan.newest;
        let part = |group| {
            let plan = &self.plan.groups[&group];
            let Position { epoch, seq, at, .. } = plan.end.position;
            Part {
                shard: RaftGroup::from_number(group).shard().map(|shard| shard.0),
                epoch,
                seq,
                at,
                // No shard decides before it has these documents.
                definitions_version: self.definitions_version(),
                confirmed: true,
                // Log files are shared, so one part stands for all bytes.
                bytes: if group == SYSTEM { self.plan.files().map(|file| file.bytes).sum() } else { 0 },
                ..Part::default()
            }
        };
        let id = format!("{} at {}", newest.archive, self.plan.restorable_time);
        let cluster = admin::Cluster { id: newest.cluster.clone(), format: newest.rows_format, ..Default::default() };
        let parts: Vec<Part> = self.plan.groups.range(..LIST).map(|(group, _)| part(*group)).collect();
        let shards = parts.iter().filter_map(|part| part.shard).collect();
        let keys = Part { file: KEYS.to_owned(), bytes: 0, ..part(SYSTEM) };
        Manifest::new(id, &cluster, target, parts).of_shards(shards).with(Some(keys), None, Vec::new())
    }

    /// The pieces of a part of that manifest.
    pub fn pieces(&self, part: &Part) -> Pieces<'_> {
        let runs = match part.shard.map(|shard| RaftGroup::Shard(ShardId(shard)).number()) {
            Some(group) => vec![
                self.rows(group, |kind| kind != Kind::Progress),
                rows::from_vec(self.offsets.get(&group).cloned().unwrap_or_default()),
            ],
            None if part.file == KEYS => vec![self.settings_in(BackupInclusion::Keys)],
            None => vec![
                self.settings_in(BackupInclusion::SystemFirst),
                self.rows(LIST, |kind| kind.handling().backup == BackupInclusion::List),
                self.rows(SYSTEM, |kind| kind.handling().backup == BackupInclusion::System),
                self.settings_in(BackupInclusion::SystemLast),
            ],
        };
        rows::to_pieces(stream::iter(runs).flatten().boxed_local())
    }

    /// The supplement to a shard that ends before the archive does.
    pub fn supplement_to(&self, shard: u32) -> Pieces<'_> {
        rows::to_pieces(self.statements.of(RaftGroup::Shard(ShardId(shard)).number()))
    }

    /// The acknowledged erasures, each with its record. Their shards may have been archived before them.
    pub async fn erasures(&self) -> Result<Vec<(Tombstone, String)>, BackupError> {
        let rows = self.rows(LIST, |kind| kind == Kind::TombstoneCopy).map_ok(|row| row.value.unwrap_or_default());
        rows.and_then(async |value| Ok((erasures::decode(&value).map_err(unreadable)?, format!("{value:x}"))))
            .try_collect()
            .await
    }

    /// The request that gives a cluster the archived settings.
    pub fn settings(&self, by: String) -> Result<admin::SetSettingsRequest, BackupError> {
        let cluster =
            records::cluster(&self.settings).map_err(unreadable)?.ok_or_else(|| unreadable("it has no settings"))?;
        let merge = records::merges::settings(&self.settings).map_err(unreadable)?;
        let retention = records::expiry::settings(&self.settings).map_err(unreadable)?;
        Ok(admin::SetSettingsRequest {
            by,
            fallback_zone: Some(cluster.fallback_zone),
            trigger_max_age_hours: Some(cluster.trigger_max_age_hours),
            dedup_days: Some(cluster.dedup_days),
            history_days: Some(cluster.history_days),
            records_days: Some(cluster.records_days),
            erase_days: Some(records::scrubs::scrubs(&self.settings).map_err(unreadable)?.erase_days),
            merge: Some(merge.mode.to_string()),
            merge_blocked_ids: Some(merge.blocked_ids.join(",")),
            visitor_days: Some(retention.visitor_days),
            silent_days: Some(retention.silent_days),
        })
    }

    /// The newest documents, if they had not reached all the customers whom they concern, as during a broadcast.
    pub fn unadopted_version(&self) -> Option<u64> {
        let version = self.definitions_version();
        self.plan.groups.range(SYSTEM + 1..LIST).any(|(_, plan)| plan.end.adopted_version < version).then_some(version)
    }

    fn definitions_version(&self) -> u64 {
        self.plan.groups[&SYSTEM].end.position.definitions_version
    }

    /// The base of a group with its changes applied.
    pub(super) fn rows(&self, group: u32, is_wanted: fn(Kind) -> bool) -> Rows<'_> {
        let base = self.archive.place.pieces(self.plan.groups[&group].base.files.clone(), &self.identities);
        let rows = rows::merge(vec![rows::from_pieces(base), self.changes.of(group)]);
        rows.try_filter(move |row| ready(row.value.is_some() && Kind::of(&row.key).is_some_and(is_wanted)))
            .boxed_local()
    }

    /// In descending order, as a backup has them.
    fn settings_in(&self, part: BackupInclusion) -> Rows<'static> {
        let rows = self
            .settings
            .iter()
            .rev()
            .filter(|(key, _)| Kind::of(key).is_some_and(|kind| kind.handling().backup == part));
        rows::from_vec(rows.map(|(key, value)| RowWrite { key: key.clone(), value: Some(value.clone()) }).collect())
    }
}
