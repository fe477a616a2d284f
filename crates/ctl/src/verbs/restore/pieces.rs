//! Sends the pieces (chunks of rows) of a backup to the shards that need them.

use baton_model::plural::counted;
use baton_model::time::{CLOCK_SKEW_MAX, saturating_add};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::admin::v1::restore_piece_request::Stage;
use futures::future::{ready, try_join_all};
use futures::{StreamExt, TryStreamExt};
use indicatif::ProgressBar;
use tokio::sync::Mutex;

use super::input::RestoreInput;
use crate::{CliError, ClusterConnection};
use baton_backup::archive::{OptOutReplay, only_opt_outs, visit_rows};
use baton_backup::{BackupPart, PieceStream};

/// How many undone merges a warning names, so that it fits on a screen.
const NAMED_MERGES_MAX: usize = 100;

/// Sends one backup to one cluster.
pub(super) struct PieceSender<'a> {
    connection: &'a ClusterConnection,
    pub(super) from: &'a RestoreInput,
    by: &'a str,
    shard_count: u32,
    /// One lock for each shard of the cluster, because a shard refuses concurrent pieces.
    shard_locks: Vec<Mutex<()>>,
}

impl<'a> PieceSender<'a> {
    pub(super) fn new(
        connection: &'a ClusterConnection,
        from: &'a RestoreInput,
        shard_count: u32,
        by: &'a str,
    ) -> Self {
        Self { connection, from, by, shard_count, shard_locks: (0..shard_count).map(|_| Mutex::new(())).collect() }
    }

    /// Restores a shard or the documents.
    pub(super) async fn restore(&self, part: &BackupPart, bar: &ProgressBar) -> Result<(), CliError> {
        self.send_all(self.from.pieces(part), self.request(part), bar).await?;
        self.send_all(
            self.from.supplement_to(part),
            admin::RestorePieceRequest { supplement: true, ..self.request(part) },
            bar,
        )
        .await
    }

    /// Adds the opt-outs that customers have in the newer backup, after the shards have been restored. An older
    /// backup is restored because of bad data or damage, so opt-ins are left out, and a shard that cannot be read only
    /// adds a warning to the result.
    pub(super) async fn restore_newer_opt_outs(&self) -> Result<Vec<String>, CliError> {
        let shards = self.from.backup.manifest.parts.iter().filter(|part| part.shard.is_some());
        let Some((newer, oldest)) = self.from.newer.as_ref().zip(shards.clone().min_by_key(|part| part.at)) else {
            return Ok(Vec::new());
        };
        let mut replay = OptOutReplay::new(saturating_add(oldest.at, -CLOCK_SKEW_MAX));
        for (_, pieces) in newer.shards() {
            // The second reading reports the same damage.
            let _ = visit_rows(pieces, |row| replay.note_newer(row)).await;
        }
        if replay.has_merges() {
            for part in shards {
                for pieces in [self.from.pieces(part), self.from.supplement_to(part)] {
                    visit_rows(pieces, |row| replay.note_older(row)).await?;
                }
            }
        }
        let mut warnings = Vec::from_iter(warning_about_merges(&replay));
        for (origin, pieces) in newer.shards() {
            let request = admin::RestorePieceRequest {
                shard: Some(origin.shard * self.shard_count / origin.shard_count),
                origin: Some(origin),
                source_shard: None,
                supplement: true,
                ..self.request(oldest)
            };
            let mut damage = None;
            let readable = only_opt_outs(pieces, &replay)
                .scan((), |(), piece| ready(piece.map_err(|error| damage = Some(error)).ok().map(Ok)));
            self.send_all(readable.boxed_local(), request, &ProgressBar::hidden()).await?;
            warnings.extend(damage.map(|error| format!("skipped some opt-outs of the newer backup: {error}")));
        }
        Ok(warnings)
    }

    async fn send_all(
        &self,
        mut file: PieceStream<'_>,
        request: admin::RestorePieceRequest,
        bar: &ProgressBar,
    ) -> Result<(), CliError> {
        while let Some(rows) = file.try_next().await? {
            let length = rows.len() as u64 + 4;
            let request = admin::RestorePieceRequest { rows, ..request.clone() };
            let others = self.send(request.clone()).await?.other_shards.into_iter();
            try_join_all(
                others.map(|shard| self.send(admin::RestorePieceRequest { shard: Some(shard), ..request.clone() })),
            )
            .await?;
            bar.inc(length);
        }
        Ok(())
    }

    /// Restores the documents without publishing them. Returns the request that publishes them, and the id of the
    /// backup's secret.
    pub(super) async fn restore_unpublished(
        &self,
        part: &BackupPart,
        bar: &ProgressBar,
    ) -> Result<(admin::RestorePieceRequest, String), CliError> {
        let mut file = self.from.pieces(part);
        let mut request = self.request(part);
        let mut secret_id = String::new();
        request.set_stage(Stage::Data);
        while let Some(rows) = file.try_next().await? {
            bar.inc(rows.len() as u64 + 4);
            request.rows = rows;
            secret_id = self.send(request.clone()).await?.secret_id;
        }
        self.send_all(self.from.supplement_to(part), request.clone(), bar).await?;
        request.set_stage(Stage::Publish);
        Ok((request, secret_id))
    }

    /// The newest position of those parts.
    pub(super) fn as_of<'p>(parts: impl Iterator<Item = &'p BackupPart> + Clone) -> admin::AsOf {
        let max = |field: fn(&BackupPart) -> u64| parts.clone().map(field).max().unwrap_or_default();
        admin::AsOf {
            epoch: max(|part| part.epoch),
            seq: max(|part| part.seq),
            definitions_version: max(|part| part.definitions_version),
            at: parts.map(|part| part.at).max().map(instant::to_pb),
        }
    }

    /// The request for the pieces of a part, without rows.
    pub(super) fn request(&self, part: &BackupPart) -> admin::RestorePieceRequest {
        let manifest = &self.from.backup.manifest;
        // The target cluster has never been split, so its shard ids are consecutive from 0.
        let ids = manifest.shards();
        let position = (0..).zip(&ids).find(|(_, id)| Some(**id) == part.shard).map(|(position, _)| position);
        let origin = position.filter(|_| !ids.iter().copied().eq(0..self.shard_count));
        let origin = origin.map(|shard| admin::PieceOrigin { shard, shard_count: manifest.shard_count });
        // A shard that gets rows from several backed-up shards must not be behind any of them.
        let as_of = Self::as_of(manifest.parts.iter().filter(|_| origin.is_some()).chain([part]));
        let shards = manifest.parts.iter().filter(|part| part.shard.is_some());
        admin::RestorePieceRequest {
            backup: manifest.id.clone(),
            // Any shard responds with the other shards that need the piece. This one is likely to need it itself.
            shard: position.map(|shard| shard * self.shard_count / manifest.shard_count.max(1)),
            as_of: Some(as_of),
            by: self.by.to_owned(),
            cluster_id: manifest.cluster.clone(),
            format: manifest.rows_format,
            backup_time: manifest.parts.iter().map(|part| part.at).max().map(instant::to_pb),
            backup_start_time: shards.map(|part| part.at).min().map(instant::to_pb),
            source_shard: part.shard.filter(|_| origin.is_none()),
            origin,
            ..Default::default()
        }
    }

    pub(super) async fn send(
        &self,
        request: admin::RestorePieceRequest,
    ) -> Result<admin::RestorePieceResponse, CliError> {
        let _turn = match request.shard.and_then(|shard| self.shard_locks.get(shard as usize)) {
            Some(turn) => Some(turn.lock().await),
            None => None,
        };
        let call = async |node: baton_client::Node, request| node.backups().restore_piece(request).await;
        Ok(self.connection.client().ask(request, call).await?)
    }
}

/// The suppression list knows addresses and not persons, so its entries cannot be given to the ids that are separated.
fn warning_about_merges(replay: &OptOutReplay) -> Option<String> {
    let undone = replay.undone_merges();
    let named: Vec<_> = undone.iter().take(NAMED_MERGES_MAX).map(|[one, other]| format!("{one} + {other}")).collect();
    let more = if undone.len() > named.len() { ", …" } else { "" };
    (!undone.is_empty()).then(|| {
        format!(
            "the backup lacks {}, so an entry of the suppression list no longer applies to the person's other \
             address. Repeat the correct ones with `baton customer merge`: {}{more}",
            counted(undone.len(), "later merge"),
            named.join(", ")
        )
    })
}
