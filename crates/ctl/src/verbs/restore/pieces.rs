//! Sends the pieces (chunks of rows) of a backup to the shards that need them.

use baton_backup::restore::RestoreInput;
use baton_backup::{BackupPart, PieceStream};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::admin::v1::restore_piece_request::Stage;
use futures::TryStreamExt;
use futures::future::try_join_all;
use indicatif::ProgressBar;
use tokio::sync::Mutex;

use crate::{CliError, ClusterConnection};

/// Sends one backup to one cluster.
pub(super) struct PieceSender<'a> {
    connection: &'a ClusterConnection,
    from: &'a RestoreInput,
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

    pub(super) async fn restore_shard(&self, part: &BackupPart, bar: &ProgressBar) -> Result<(), CliError> {
        self.send_all(self.from.base.pieces(part), self.request(part), bar).await?;
        let request = admin::RestorePieceRequest { supplement: true, ..self.request(part) };
        self.send_all(self.from.additions_to(part), request, bar).await
    }

    /// Adds the opt-outs that customers have in later copies, after the shards have been restored.
    pub(super) async fn restore_later_opt_outs(&self) -> Result<(), CliError> {
        let shards = self.from.base.manifest().parts.iter().filter(|part| part.shard.is_some());
        let Some(oldest) = shards.min_by_key(|part| part.at) else { return Ok(()) };
        for (origin, pieces) in self.from.later_opt_outs() {
            let request = admin::RestorePieceRequest {
                shard: Some(origin.shard * self.shard_count / origin.shard_count),
                origin: Some(origin),
                source_shard: None,
                supplement: true,
                ..self.request(oldest)
            };
            self.send_all(pieces, request, &ProgressBar::hidden()).await?;
        }
        Ok(())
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
        let mut file = self.from.base.pieces(part);
        let mut request = self.request(part);
        let mut secret_id = String::new();
        request.set_stage(Stage::Data);
        while let Some(rows) = file.try_next().await? {
            bar.inc(rows.len() as u64 + 4);
            request.rows = rows;
            secret_id = self.send(request.clone()).await?.secret_id;
        }
        self.send_all(self.from.additions_to(part), request.clone(), bar).await?;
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
        let manifest = self.from.base.manifest();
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
