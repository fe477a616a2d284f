//! Downloads a backup from a cluster. Each *part* (a shard, the documents or the keys) arrives as a stream of *pieces*.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::time::Duration;

use baton_model::ids::{ShardId, Slot};
use baton_model::slots::SlotTable;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1::ListErasuresRequest;
use baton_wire::{instant, slots};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use indicatif::ProgressBar;
use jiff::Timestamp;
use serde_json::json;
use tokio::time::sleep;
use tonic::Streaming;

use super::{bar, settings};
use crate::verbs::cluster::{fetch_cluster, quorum};
use crate::verbs::erasure;
use crate::{CliError, CliExit, ClusterConnection};
use baton_backup::{
    AgeRecipients, BackupManifest, BackupPart, CompleteBackup, PartWriter, StoreDirectory, StoredSettings, series,
};

/// The most attempts to read a part. It is read from the start again if its node becomes unavailable.
const TRIES_MAX: usize = 10;

/// The wait before the next try: an election takes a second or two.
const TRY_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// The advice for a backup that finds no quorum.
const NO_QUORUM: &str = "bring the unreachable nodes back and run the command again; \
                         if they are permanently lost, back up the remaining replicas with `--survivors-of`";

/// How it is read.
#[derive(Debug, clap::Args)]
pub(crate) struct DownloadArgs {
    /// Number of shards to read in parallel
    #[arg(long = "concurrency", value_name = "COUNT", default_value = "4")]
    at_once: NonZeroUsize,
    /// Id of this cluster, to confirm that shards which permanently lost their quorum are read from a surviving replica
    ///
    /// The most recently acknowledged writes may be missing, and messages from that time may be sent again. Restore the
    /// backup into a new cluster, and never start the old nodes again.
    #[arg(long, value_name = "CLUSTER_ID")]
    survivors_of: Option<String>,
    /// Leave API keys and browser keys out of the backup
    #[arg(long)]
    without_keys: bool,
    /// Public key (`age1…`) to encrypt the backup to with age, or `none`; required for a bucket
    ///
    /// Repeat the option for several recipients, each of which can decrypt the backup.
    #[arg(
        long,
        value_name = "PUBLIC_KEY",
        env = "BATON_BACKUP_RECIPIENT",
        value_delimiter = ',',
        hide_env_values = true
    )]
    recipient: Vec<String>,
}

/// A backup that was taken.
pub(crate) struct BackupOutcome {
    pub(crate) manifest: BackupManifest,
    /// How many shards were not read, because the older backup has them.
    pub(crate) unchanged: usize,
}

impl DownloadArgs {
    /// Fetches the cluster's status. Requires a quorum or, with `--survivors-of`, a matching cluster id.
    pub(crate) async fn cluster(&self, connection: &ClusterConnection) -> Result<admin::Cluster, CliError> {
        let cluster = match self.survivors_of {
            Some(_) => fetch_cluster(connection).await?,
            None => quorum::wait_for_leaders(connection, NO_QUORUM).await?,
        };
        if self.survivors_of.as_ref().is_some_and(|id| *id != cluster.id) {
            let message = "--survivors-of does not match the id of this cluster; no backup was taken";
            return Err(CliError::usage(message, "check with `baton cluster status` that this is the right cluster"));
        }
        Ok(cluster)
    }

    /// Writes a backup to a new directory. Reuses the files of `older` for shards that have not changed since.
    pub(crate) async fn run(
        &self,
        connection: &ClusterConnection,
        to: &StoreDirectory,
        older: Option<&CompleteBackup>,
        now: Timestamp,
    ) -> Result<BackupOutcome, CliError> {
        let recipients = self.recipients(to)?;
        let older = older.filter(|older| older.manifest.recipients == recipients.names);
        let before = fetch_cluster(connection).await?;
        // A rebuilt shard that is not yet released does not count: its stored events are restored as an ordinary
        // backlog.
        let is_applying = |shard: &admin::Shard| shard.catching_up && shard.rebuild.is_none();
        self.check_catch_up(before.catch_up.is_none() && before.shards.iter().any(is_applying))?;
        to.begin_backup().await?;
        let settings = settings(connection).await?;
        let table = slots::table(&before.shards).unwrap_or_else(|| SlotTable::initial(settings.shard_count));
        let bar = bar(table.count().into(), "{bar:30} {pos}/{len} shards {elapsed}");
        let mut source =
            Downloader { args: self, connection, to, older, recipients: &recipients, offsets: BTreeMap::new() };
        let offsets = source.read_each_shard(&table, async |shard, _| source.read_offsets(shard).await).await?;
        source.offsets = offsets.into_values().filter_map(|(start, pieces)| Some((start, pieces?))).collect();
        let read =
            source.read_each_shard(&table, async |shard, start| source.read_shard(shard, start, &bar).await).await?;
        let shards = read.keys().copied().collect();
        let mut read: Vec<DownloadedPart> = read.into_values().filter_map(|(_, read)| read).collect();
        // Read the documents last, so that they include every version that the shards refer to.
        read.push(source.read_part(self.request(None)).await?);
        let keys = source.read_keys().await?;
        // Read the erasures after the shards, to include the customers who were erased meanwhile.
        let erasures = if self.survivors_of.is_none() { source.read_erasures().await? } else { None };
        bar.finish_and_clear();
        let unchanged = read.iter().filter(|read| read.is_unchanged).count();
        let parts = read.into_iter().map(|read| read.part).collect();
        let id = uuid::Uuid::new_v4().simple().to_string();
        // The data format may have been upgraded meanwhile.
        let after = fetch_cluster(connection).await?;
        self.check_catch_up(before.catch_up.is_some() && after.catch_up.is_none())?;
        let mut manifest = BackupManifest::new(id, &after, &settings, parts).with_shards(shards);
        // A survivor may lack acknowledged writes of any age.
        manifest.time = self.survivors_of.is_none().then_some(now);
        manifest.all_settings = Some(source.write_settings(&settings).await?);
        let manifest = manifest.with_extras(keys, erasures, recipients.names);
        to.write_manifest(&manifest).await?;
        Ok(BackupOutcome { manifest, unchanged })
    }

    /// These options, with the encryption and the choice of keys of an earlier backup.
    pub(crate) fn like(self, earlier: &BackupManifest) -> Self {
        let without_keys = self.without_keys || earlier.keys.is_none();
        let unencrypted = self.recipient.into_iter().filter(|it| it == AgeRecipients::NONE).collect();
        let recipient = if earlier.recipients.is_empty() { unencrypted } else { earlier.recipients.clone() };
        Self { without_keys, recipient, ..self }
    }

    fn recipients(&self, location: &StoreDirectory) -> Result<AgeRecipients, CliError> {
        let error = |error| {
            let error = CliError::from(error);
            CliError { message: format!("--recipient: {}", error.message), ..error }
        };
        AgeRecipients::choose(&self.recipient, location.address()).map_err(error)
    }

    /// Adds a supplement to a backup that has the cluster's current shards, and deletes the previous one.
    pub(crate) async fn supplement(
        &self,
        connection: &ClusterConnection,
        cluster: &admin::Cluster,
        backup: &CompleteBackup,
        now: Timestamp,
    ) -> Result<CompleteBackup, CliError> {
        if cluster.shards.iter().any(|shard| shard.catching_up) {
            let message = "a supplement cannot be taken during a catch-up";
            return Err(CliError::new(CliExit::Refused, message, "take a backup without --supplement"));
        }
        let recipients = self.recipients(&backup.location)?;
        let location = series::next_directory(&backup.supplements(), now).await?;
        let source = Downloader {
            args: self,
            connection,
            to: &location,
            older: None,
            recipients: &recipients,
            offsets: BTreeMap::new(),
        };
        let read = stream::iter(&backup.manifest.parts).map(async |part| {
            let request = admin::ReadPartRequest {
                supplement_since_time: Some(instant::to_pb(part.at)),
                ..self.request(part.shard)
            };
            Ok::<_, CliError>(source.read_part(request).await?.part)
        });
        let parts = read.buffered(self.at_once.get()).try_collect().await?;
        let erasures = source.read_erasures().await?;
        let keys = source.read_keys().await?;
        let settings = settings(connection).await?;
        let mut manifest = BackupManifest::new(backup.manifest.id.clone(), cluster, &settings, parts)
            .with_shards(backup.manifest.shards());
        manifest.all_settings = Some(source.write_settings(&settings).await?);
        let manifest = manifest.with_extras(keys, erasures, recipients.names);
        location.write_manifest(&manifest).await?;
        for older in series::list_entries(&backup.supplements())
            .await?
            .into_iter()
            .skip_while(|member| !matches!(member.manifest, Ok(Some(_))))
            .skip(1)
        {
            backup.supplements().subdirectory(&older.name).delete().await?;
        }
        Ok(CompleteBackup { location, manifest })
    }

    /// Refuses a backup that overlaps the end of a catch-up. It would have stored events, but not how they are to be
    /// applied.
    fn check_catch_up(&self, is_finishing: bool) -> Result<(), CliError> {
        if !is_finishing || self.survivors_of.is_some() {
            return Ok(());
        }
        let failure = CliError::usage(
            "no backup was taken, because shards were applying the events of a catch-up",
            "run the command again when `baton cluster health` no longer reports the catch-up",
        );
        Err(CliError { exit: CliExit::Unavailable, ..failure })
    }

    /// Builds the request for a shard or, for `None`, the documents.
    fn request(&self, shard: Option<u32>) -> admin::ReadPartRequest {
        admin::ReadPartRequest { shard, survivors: self.survivors_of.is_some(), ..Default::default() }
    }
}

/// Copies parts from the cluster into the backup's directory.
struct Downloader<'a> {
    args: &'a DownloadArgs,
    connection: &'a ClusterConnection,
    to: &'a StoreDirectory,
    older: Option<&'a CompleteBackup>,
    recipients: &'a AgeRecipients,
    /// Each shard's broker offsets, from before the backup read any customer. Shards are read at different times, so
    /// later offsets could skip records whose events the backup lacks. The key is the shard's first slot, which its
    /// first child keeps after a split.
    offsets: BTreeMap<Slot, Vec<Bytes>>,
}

/// A part that is now stored in the backup's directory.
struct DownloadedPart {
    part: BackupPart,
    is_unchanged: bool,
}

impl Downloader<'_> {
    /// Reads each shard, or its descendants if it has been split meanwhile. Returns the first slot and the result of
    /// each. The result is `None` if no replica is left and `--survivors-of` allows that.
    async fn read_each_shard<T>(
        &self,
        table: &SlotTable,
        read: impl AsyncFn(u32, Slot) -> Result<T, CliError>,
    ) -> Result<BTreeMap<u32, (Slot, Option<T>)>, CliError> {
        let read_descendants = async |first: (ShardId, Range<Slot>)| {
            let mut open = vec![first];
            let mut all = Vec::new();
            while let Some((shard, owned)) = open.pop() {
                match read(shard.0, owned.start).await {
                    Err(failure) if failure.exit != CliExit::Unavailable || self.args.survivors_of.is_none() => {
                        let now = fetch_cluster(self.connection).await.ok().and_then(|now| slots::table(&now.shards));
                        open.extend(
                            now.filter(|now| now.within(owned.clone()).count() > 1).ok_or(failure)?.within(owned),
                        );
                    }
                    found => all.push((shard.0, (owned.start, found.ok()))),
                }
            }
            Ok::<_, CliError>(all)
        };
        let all = stream::iter(table.ranges()).map(read_descendants).buffer_unordered(self.args.at_once.get());
        Ok(all.try_concat().await?.into_iter().collect())
    }

    async fn read_shard(&self, shard: u32, start: Slot, bar: &ProgressBar) -> Result<DownloadedPart, CliError> {
        let offsets = self.offsets.get(&start).map_or_default(Vec::as_slice);
        with_retries(async || self.try_part(self.args.request(Some(shard)), offsets).await)
            .await
            .inspect(|_| bar.inc(1))
    }

    async fn read_offsets(&self, shard: u32) -> Result<Vec<Bytes>, CliError> {
        let request = admin::ReadPartRequest { offsets: true, ..self.args.request(Some(shard)) };
        with_retries(async || {
            self.open_stream(request)
                .await?
                .skip(1)
                .map_ok(|piece| piece.rows)
                .map_err(stream_error)
                .try_collect()
                .await
        })
        .await
    }

    async fn read_keys(&self) -> Result<Option<BackupPart>, CliError> {
        if self.args.without_keys {
            return Ok(None);
        }
        Ok(Some(self.read_part(admin::ReadPartRequest { keys: true, ..self.args.request(None) }).await?.part))
    }

    async fn write_settings(&self, settings: &admin::Settings) -> Result<BackupPart, CliError> {
        let mut file = PartWriter::new(self.to, "settings".to_owned(), self.recipients);
        file.push(json!(StoredSettings::new(settings)).to_string().into()).await?;
        Ok(BackupPart { confirmed: true, ..BackupPart::default() }.with_files(file.finish().await?))
    }

    /// Writes the file of erasures, with one line in each piece, unless there are none.
    async fn read_erasures(&self) -> Result<Option<BackupPart>, CliError> {
        let erasures =
            with_retries(async || erasure::fetch_all(self.connection, ListErasuresRequest::default()).await).await?;
        if erasures.is_empty() {
            return Ok(None);
        }
        let mut file = PartWriter::new(self.to, "erasures".to_owned(), self.recipients);
        for one in erasures.chunks(1) {
            file.push(erasure::to_json_lines(one).into()).await?;
        }
        Ok(Some(BackupPart { confirmed: true, ..BackupPart::default() }.with_files(file.finish().await?)))
    }

    async fn read_part(&self, request: admin::ReadPartRequest) -> Result<DownloadedPart, CliError> {
        with_retries(async || self.try_part(request, &[]).await).await
    }

    async fn open_stream(&self, request: admin::ReadPartRequest) -> Result<Streaming<admin::PartPiece>, CliError> {
        let call = async |node: baton_client::Node, request| node.backups().read_part(request).await;
        Ok(self.connection.client().ask(request, call).await?)
    }

    async fn try_part(&self, request: admin::ReadPartRequest, offsets: &[Bytes]) -> Result<DownloadedPart, CliError> {
        let mut pieces = self.open_stream(request).await?;
        // The first message has the part's position. The cluster reads further only as the stream is consumed.
        let first = pieces.message().await.map_err(stream_error)?.unwrap_or_default();
        let stem = match request.shard {
            Some(shard) => format!("shard-{shard:05}"),
            None if request.keys => "keys".to_owned(),
            None => "documents".to_owned(),
        };
        let part = part(self.recipients.file_name(&stem), request.shard, first.as_of, !first.unconfirmed);
        if let Some(known) = self.reuse_unchanged(&part).await {
            return Ok(DownloadedPart { part: known, is_unchanged: true });
        }
        let mut file = PartWriter::new(self.to, stem, self.recipients);

        if let Err(failure) = copy(&mut pieces, offsets.to_vec(), &mut file).await {
            file.abort().await;
            return Err(failure);
        }
        Ok(DownloadedPart { part: part.with_files(file.finish().await?), is_unchanged: false })
    }

    /// Copies the part from the older backup. Returns `None` if the shard has changed since, or its files cannot be
    /// copied.
    async fn reuse_unchanged(&self, now: &BackupPart) -> Option<BackupPart> {
        let older = self.older.filter(|_| now.shard.is_some() && now.confirmed)?;
        let known = older.manifest.parts.iter().find(|part| part.shard == now.shard)?;
        let is_same = *now
            == BackupPart {
                bytes: 0,
                plain_bytes: None,
                sha256: String::new(),
                continuation: Vec::new(),
                ..known.clone()
            };
        (is_same && self.to.copy_part_from(&older.location, known).await).then(|| known.clone())
    }
}

/// Describes a part by the position in its first message, before its file is written.
fn part(file: String, shard: Option<u32>, as_of: Option<admin::AsOf>, confirmed: bool) -> BackupPart {
    let admin::AsOf { epoch, seq, definitions_version, at } = as_of.unwrap_or_default();
    BackupPart {
        file,
        shard,
        epoch,
        seq,
        definitions_version,
        at: at.and_then(|at| instant::from_pb(at).ok()).unwrap_or_default(),
        confirmed,
        ..BackupPart::default()
    }
}

/// Repeats `read` while the cluster is unavailable, for up to `TRIES_MAX` attempts.
async fn with_retries<T>(read: impl AsyncFn() -> Result<T, CliError>) -> Result<T, CliError> {
    let mut tries = 1;
    loop {
        match read().await {
            Err(failure) if failure.exit == CliExit::Unavailable && tries < TRIES_MAX => tries += 1,
            read => return read,
        }
        sleep(TRY_AGAIN_AFTER).await;
    }
}

async fn copy(
    pieces: &mut Streaming<admin::PartPiece>,
    offsets: Vec<Bytes>,
    file: &mut PartWriter,
) -> Result<(), CliError> {
    while let Some(piece) = pieces.message().await.map_err(stream_error)? {
        file.push(piece.rows).await?;
    }
    for piece in offsets {
        file.push(piece).await?;
    }
    Ok(())
}

/// Treats a stream error without details as the loss of the node, so that the part is read again from the next leader.
fn stream_error(status: tonic::Status) -> CliError {
    let has_details = !status.details().is_empty();
    let failure = CliError::from(status);
    if has_details { failure } else { CliError { exit: CliExit::Unavailable, ..failure } }
}
