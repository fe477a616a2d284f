//! How a backup is read from a cluster, part by part.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::time::Duration;

use baton_model::format::DataFormat;
use baton_model::ids::{ShardId, Slot};
use baton_model::slots::SlotTable;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1::ListErasuresRequest;
use baton_wire::{instant, slots};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use indicatif::ProgressBar;
use jiff::Timestamp;
use tokio::time::sleep;
use tonic::Streaming;

use super::{bar, cluster, settings};
use crate::verbs::cluster::quorum;
use crate::verbs::erasure;
use crate::{Connection, Exit, Failure};
use baton_backup::{Manifest, Part, PartWriter, Place, Recipients, Whole, series};

/// How often a part is read from its beginning because the node that gave it went away.
const TRIES_MAX: usize = 10;

/// The wait before the next try: an election takes a second or two.
const TRY_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// What to do where a backup finds no quorum.
const NO_QUORUM: &str = "bring the unreachable nodes back and run the command again; \
                         if they are permanently lost, back up the remaining replicas with `--survivors-of`";

/// How it is read.
#[derive(Debug, clap::Args)]
pub(crate) struct Reading {
    /// Number of shards to read in parallel
    #[arg(long = "concurrency", alias = "at-once", value_name = "COUNT", default_value = "4")]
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
    /// Public key (`age1…`) to encrypt the backup to with age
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
pub(crate) struct Taken {
    pub(crate) manifest: Manifest,
    /// How many shards were not read, because the older backup has them.
    pub(crate) unchanged: usize,
}

impl Reading {
    /// The cluster, if it is the one that is meant.
    pub(crate) async fn cluster(&self, connection: &Connection) -> Result<admin::Cluster, Failure> {
        let cluster = match self.survivors_of {
            Some(_) => cluster(connection).await?,
            None => quorum::everywhere(connection, NO_QUORUM).await?,
        };
        if self.survivors_of.as_ref().is_some_and(|id| *id != cluster.id) {
            let message = "--survivors-of does not match the id of this cluster; no backup was taken";
            return Err(Failure::usage(message, "check with `baton cluster status` that this is the right cluster"));
        }
        Ok(cluster)
    }

    /// Writes everything to a new folder. The files of an older backup stand in for shards that have not changed since.
    pub(crate) async fn run(
        &self,
        connection: &Connection,
        to: &Place,
        older: Option<&Whole>,
    ) -> Result<Taken, Failure> {
        let recipients = Recipients::parse(&self.recipient)?;
        let older = older.filter(|older| older.manifest.recipients == recipients.names);
        let before = cluster(connection).await?;
        // The stored events of an unreleased shard are restored as an ordinary backlog.
        let is_applying = |shard: &admin::Shard| shard.catching_up && shard.rebuild.is_none();
        self.check_catch_up(before.catch_up.is_none() && before.shards.iter().any(is_applying))?;
        to.begin().await?;
        let settings = settings(connection).await?;
        let table = slots::table(&before.shards).unwrap_or_else(|| SlotTable::initial(settings.shard_count));
        let bar = bar(table.count().into(), "{bar:30} {pos}/{len} shards {elapsed}");
        let mut source =
            Source { reading: self, connection, to, older, recipients: &recipients, offsets: BTreeMap::new() };
        let format = before.format;
        if format >= DataFormat::SOURCES.0 {
            let offsets = source.of_each_shard(&table, async |shard, _| source.read_offsets(shard).await).await?;
            source.offsets = offsets.into_values().filter_map(|(start, pieces)| Some((start, pieces?))).collect();
        }
        let read =
            source.of_each_shard(&table, async |shard, start| source.read_shard(shard, start, &bar).await).await?;
        let shards = read.keys().copied().collect();
        let mut read: Vec<Read> = read.into_values().filter_map(|(_, read)| read).collect();
        // Read last, so that they have every version which the shards name.
        read.push(source.read_part(self.request(None)).await?);
        let mut keys = None;
        if format >= DataFormat::PORTABLE_BACKUPS.0 && !self.without_keys {
            keys = Some(source.read_part(admin::ReadPartRequest { keys: true, ..self.request(None) }).await?.part);
        }
        // Read after the shards, so that it also has the customers who were erased meanwhile.
        let has_erasures = format >= DataFormat::ERASURES.0 && self.survivors_of.is_none();
        let erasures = if has_erasures { source.read_erasures().await? } else { None };
        bar.finish_and_clear();
        let unchanged = read.iter().filter(|read| read.is_unchanged).count();
        let parts = read.into_iter().map(|read| read.part).collect();
        let id = uuid::Uuid::new_v4().simple().to_string();
        // The format may have grown meanwhile.
        let after = cluster(connection).await?;
        self.check_catch_up(before.catch_up.is_some() && after.catch_up.is_none())?;
        let manifest =
            Manifest::new(id, &after, &settings, parts).of_shards(shards).with(keys, erasures, recipients.names);
        to.end(&manifest).await?;
        Ok(Taken { manifest, unchanged })
    }

    /// Adds a supplement to a backup, with the same encryption, and deletes the previous one.
    pub(crate) async fn supplement(
        &self,
        connection: &Connection,
        backup: &Whole,
        now: Timestamp,
    ) -> Result<Whole, Failure> {
        let cluster = cluster(connection).await?;
        if cluster.format < DataFormat::ARCHIVES.0 || cluster.shards.iter().any(|shard| shard.catching_up) {
            let message = "a supplement needs data format 9, and cannot be taken during a catch-up";
            return Err(Failure::new(Exit::Refused, message, "take a backup without --supplement"));
        }
        if !cluster.shards.iter().map(|shard| shard.id).eq(backup.manifest.shards()) {
            return Err(Failure::new(
                Exit::Refused,
                "shards were split since the newest backup",
                "take a backup without --supplement",
            ));
        }
        let recipients = Recipients::parse(&backup.manifest.recipients)?;
        let place = series::next(&backup.supplements(), now).await?;
        let source = Source {
            reading: self,
            connection,
            to: &place,
            older: None,
            recipients: &recipients,
            offsets: BTreeMap::new(),
        };
        let read = stream::iter(&backup.manifest.parts).map(async |part| {
            let request = admin::ReadPartRequest {
                supplement_since_time: Some(instant::to_pb(part.at)),
                ..self.request(part.shard)
            };
            Ok::<_, Failure>(source.read_part(request).await?.part)
        });
        let parts = read.buffered(self.at_once.get()).try_collect().await?;
        let erasures = source.read_erasures().await?;
        let manifest = Manifest::new(backup.manifest.id.clone(), &cluster, &settings(connection).await?, parts)
            .of_shards(backup.manifest.shards())
            .with(None, erasures, recipients.names);
        place.end(&manifest).await?;
        for older in series::members(&backup.supplements())
            .await?
            .into_iter()
            .skip_while(|member| !matches!(member.manifest, Ok(Some(_))))
            .skip(1)
        {
            backup.supplements().within(&older.name).delete().await?;
        }
        Ok(Whole { place, manifest })
    }

    /// Refuses a backup that overlaps the end of a catch-up. It would have stored events, but not how they are to be applied.
    fn check_catch_up(&self, is_finishing: bool) -> Result<(), Failure> {
        if !is_finishing || self.survivors_of.is_some() {
            return Ok(());
        }
        let failure = Failure::usage(
            "no backup was taken, because shards were applying the events of a catch-up",
            "run the command again when `baton cluster health` no longer reports the catch-up",
        );
        Err(Failure { exit: Exit::Unavailable, ..failure })
    }

    /// The request for a shard, or for the documents.
    fn request(&self, shard: Option<u32>) -> admin::ReadPartRequest {
        admin::ReadPartRequest { shard, survivors: self.survivors_of.is_some(), ..Default::default() }
    }
}

/// From where to where.
struct Source<'a> {
    reading: &'a Reading,
    connection: &'a Connection,
    to: &'a Place,
    older: Option<&'a Whole>,
    recipients: &'a Recipients,
    /// How far each shard had read its partitions before any customer was read here. Shards are read at different instants, so later offsets
    /// could lie behind records whose events the backup lacks.
    /// They are kept by the shard's first slot, which its first child has too.
    offsets: BTreeMap<Slot, Vec<Bytes>>,
}

/// A part that is in the folder.
struct Read {
    part: Part,
    is_unchanged: bool,
}

impl Source<'_> {
    /// Reads each shard, or its descendants if it has been split meanwhile. Returns the first slot of each with what was read, which is
    /// nothing if no replica is left and that was to be expected.
    async fn of_each_shard<T>(
        &self,
        table: &SlotTable,
        read: impl AsyncFn(u32, Slot) -> Result<T, Failure>,
    ) -> Result<BTreeMap<u32, (Slot, Option<T>)>, Failure> {
        let read_descendants = async |first: (ShardId, Range<Slot>)| {
            let mut open = vec![first];
            let mut all = Vec::new();
            while let Some((shard, owned)) = open.pop() {
                match read(shard.0, owned.start).await {
                    Err(failure) if failure.exit != Exit::Unavailable || self.reading.survivors_of.is_none() => {
                        let now = cluster(self.connection).await.ok().and_then(|now| slots::table(&now.shards));
                        open.extend(
                            now.filter(|now| now.within(owned.clone()).count() > 1).ok_or(failure)?.within(owned),
                        );
                    }
                    found => all.push((shard.0, (owned.start, found.ok()))),
                }
            }
            Ok::<_, Failure>(all)
        };
        let all = stream::iter(table.ranges()).map(read_descendants).buffer_unordered(self.reading.at_once.get());
        Ok(all.try_concat().await?.into_iter().collect())
    }

    async fn read_shard(&self, shard: u32, start: Slot, bar: &ProgressBar) -> Result<Read, Failure> {
        let offsets = self.offsets.get(&start).map(Vec::as_slice).unwrap_or_default();
        again(async || self.try_part(self.reading.request(Some(shard)), offsets).await).await.inspect(|_| bar.inc(1))
    }

    async fn read_offsets(&self, shard: u32) -> Result<Vec<Bytes>, Failure> {
        let request = admin::ReadPartRequest { offsets: true, ..self.reading.request(Some(shard)) };
        again(async || {
            self.ask(request).await?.skip(1).map_ok(|piece| piece.rows).map_err(broken_off).try_collect().await
        })
        .await
    }

    /// Writes the file of erasures, with one line in each piece, unless there are none.
    async fn read_erasures(&self) -> Result<Option<Part>, Failure> {
        let erasures = again(async || erasure::all(self.connection, ListErasuresRequest::default()).await).await?;
        if erasures.is_empty() {
            return Ok(None);
        }
        let mut file = PartWriter::new(self.to, "erasures".to_owned(), self.recipients);
        for one in erasures.chunks(1) {
            file.push(erasure::lines(one).into()).await?;
        }
        Ok(Some(Part { confirmed: true, ..Part::default() }.with_files(file.finish().await?)))
    }

    async fn read_part(&self, request: admin::ReadPartRequest) -> Result<Read, Failure> {
        again(async || self.try_part(request, &[]).await).await
    }

    async fn ask(&self, request: admin::ReadPartRequest) -> Result<Streaming<admin::PartPiece>, Failure> {
        let call = async |node: baton_client::Node, request| node.backups().read_part(request).await;
        Ok(self.connection.client().ask(request, call).await?)
    }

    async fn try_part(&self, request: admin::ReadPartRequest, offsets: &[Bytes]) -> Result<Read, Failure> {
        let mut pieces = self.ask(request).await?;
        // It says where the part stands. The cluster reads on only as we do.
        let first = pieces.message().await.map_err(broken_off)?.unwrap_or_default();
        let stem = match request.shard {
            Some(shard) => format!("shard-{shard:05}"),
            None if request.keys => "keys".to_owned(),
            None => "documents".to_owned(),
        };
        let part = part(self.recipients.file_name(&stem), request.shard, first.as_of, !first.unconfirmed);
        if let Some(known) = self.unchanged(&part).await {
            return Ok(Read { part: known, is_unchanged: true });
        }
        let mut file = PartWriter::new(self.to, stem, self.recipients);

        if let Err(failure) = copy(&mut pieces, offsets.to_vec(), &mut file).await {
            file.abort().await;
            return Err(failure);
        }
        Ok(Read { part: part.with_files(file.finish().await?), is_unchanged: false })
    }

    /// The part as the older backup has it, if nothing was written to the shard since and its file could be taken over.
    async fn unchanged(&self, now: &Part) -> Option<Part> {
        let older = self.older.filter(|_| now.shard.is_some() && now.confirmed)?;
        let known = older.manifest.parts.iter().find(|part| part.shard == now.shard)?;
        let is_same = *now
            == Part { bytes: 0, plain_bytes: None, sha256: String::new(), continuation: Vec::new(), ..known.clone() };
        (is_same && self.to.take_over(&older.place, known).await).then(|| known.clone())
    }
}

/// Where a part stands, as its first message says. Its file is not there yet.
fn part(file: String, shard: Option<u32>, as_of: Option<admin::AsOf>, confirmed: bool) -> Part {
    let admin::AsOf { epoch, seq, definitions_version, at } = as_of.unwrap_or_default();
    Part {
        file,
        shard,
        epoch,
        seq,
        definitions_version,
        at: at.and_then(|at| instant::from_pb(at).ok()).unwrap_or_default(),
        confirmed,
        ..Part::default()
    }
}

/// Reads again from the beginning while the node that is asked goes away.
async fn again<T>(read: impl AsyncFn() -> Result<T, Failure>) -> Result<T, Failure> {
    let mut tries = 1;
    loop {
        match read().await {
            Err(failure) if failure.exit == Exit::Unavailable && tries < TRIES_MAX => tries += 1,
            read => return read,
        }
        sleep(TRY_AGAIN_AFTER).await;
    }
}

async fn copy(
    pieces: &mut Streaming<admin::PartPiece>,
    offsets: Vec<Bytes>,
    file: &mut PartWriter,
) -> Result<(), Failure> {
    while let Some(piece) = pieces.message().await.map_err(broken_off)? {
        file.push(piece.rows).await?;
    }
    for piece in offsets {
        file.push(piece).await?;
    }
    Ok(())
}

/// A node that goes away in the middle says nothing of its own: the part is read again, from its next leader.
fn broken_off(status: tonic::Status) -> Failure {
    let said = !status.details().is_empty();
    let failure = Failure::from(status);
    if said { failure } else { Failure { exit: Exit::Unavailable, ..failure } }
}
