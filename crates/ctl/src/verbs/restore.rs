//! `baton restore`

mod choice;
mod erasures;
mod keys;
mod pieces;

use std::num::NonZeroUsize;
use std::time::Duration;

use baton_model::format::Format;
use baton_model::plural::counted;
use baton_wire::pb::admin::v1 as admin;
use futures::{StreamExt, TryStreamExt, stream};
use indicatif::HumanBytes;
use serde_json::json;
use tokio::time::{Instant, sleep};

use self::erasures::ErasureOptions;
use self::keys::KeyOptions;
use self::pieces::Sender;
use super::backup::{bar, cluster, is_complete, named, settings};
use super::by::by;
use crate::backup::{Address, IdentityOption, Manifest, Part, PartReader, Place, Server, Whole};
use crate::{Answer, Connection, Exit, Failure, Surroundings};

/// How long restored shards may take to decide. They begin when each node has compiled the documents.
const DECIDE_WAIT_MAX: Duration = Duration::from_mins(1);

/// How often they are looked at.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Restore a backup into a newly initialised cluster.
#[derive(Debug, clap::Args)]
pub struct Restore {
    /// A backup, or a directory or `s3://bucket/path` with the backups of one cluster, of which the newest is restored
    #[arg(value_name = "LOCATION")]
    place: Address,
    /// Number of shards to restore in parallel
    #[arg(long = "concurrency", alias = "at-once", value_name = "COUNT", default_value = "4")]
    at_once: NonZeroUsize,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    keys: KeyOptions,
    #[command(flatten)]
    erasures: ErasureOptions,
    #[command(flatten)]
    identity: IdentityOption,
    #[command(flatten)]
    server: Server,
}

impl Restore {
    pub(super) async fn run(self, connection: &Connection, surroundings: &Surroundings) -> Result<Answer, Failure> {
        let place = Place::open(&self.place, &self.server, surroundings).await?;
        let (target, settings) = (cluster(connection).await?, settings(connection).await?);
        let whole = choice::choose(place, &target.id).await?;
        let Whole { place, manifest } = &whole;
        let keys = self.keys.wanted(manifest, &target)?;
        let identities = self.identity.open(&whole).await?;
        let sender = Sender::new(connection, &whole, identities, settings.shard_count, &self.by);
        if let Some(keys) = keys.filter(|_| self.keys.only_keys) {
            return Ok(keys::answer(&whole, &self.keys.restore(&sender, keys).await?));
        }
        fits(manifest, &target, &settings)?;
        choice::refuse_own(&whole, connection, &target.id).await?;
        look(place, manifest).await?;
        let mut erasures = self.erasures.read(&whole, &self.identity, &self.server, surroundings).await?;
        erasures.check_format(&target)?;
        let bar = bar(manifest.bytes(), "restoring {bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta}");
        let (shards, documents): (Vec<&Part>, Vec<&Part>) =
            manifest.parts.iter().partition(|part| part.shard.is_some());
        let restore = |part| sender.restore(part, &bar);
        stream::iter(shards).map(restore).buffer_unordered(self.at_once.get()).try_collect::<()>().await?;
        // After the shards, so that no service gets an event into one that is still empty.
        let keys = match keys {
            Some(keys) => Some(self.keys.restore(&sender, keys).await?),
            None => None,
        };
        // Nothing is decided before they are there: what is damaged is found in time.
        for part in documents {
            if erasures.is_empty() {
                sender.restore(part, &bar).await?;
            } else {
                let (publish, secret_id) = sender.restore_unpublished(part, &bar).await?;
                erasures.restore(connection, manifest, settings.shard_count, &secret_id).await?;
                sender.send(publish).await?;
            }
        }
        bar.finish_and_clear();
        let version = manifest.parts.iter().map(|part| part.definitions_version).max().unwrap_or(0);
        let decide = decide(connection, version).await?;
        let catch_up = baton_wire::catch_up::finding(&cluster(connection).await?).map(|finding| finding.text);
        let answer = erasures.finish(connection, answer(&whole, decide, catch_up)).await;
        Ok(keys::add_to(answer, &whole, keys.as_ref()))
    }
}

/// Fails if anything is damaged, before anything is written. What is far is read once, while it is restored: here it has to be there, and
/// as long as it was.
async fn look(place: &Place, manifest: &Manifest) -> Result<(), Failure> {
    let bar = bar(manifest.bytes(), "verifying {bar:30} {bytes}/{total_bytes} {eta}");
    for part in &manifest.parts {
        place.find(part).await?;
        if place.is_near() {
            PartReader::new(place, part, None).verify(|bytes| bar.inc(bytes)).await?;
        }
    }
    bar.finish_and_clear();
    Ok(())
}

fn answer(whole: &Whole, decide: bool, catch_up: Option<String>) -> Answer {
    let Manifest { id, shard_count, lost, .. } = &whole.manifest;
    let (count, bytes) = (*shard_count as usize - lost.len(), whole.manifest.bytes());
    let state =
        if decide { "all shards have a leader" } else { "some shards have no leader yet: see `baton cluster status`" };
    let address = whole.place.address();
    let (shards, size) = (counted(count, "shard"), HumanBytes(bytes));
    let restored = format!("restored {shards} and the documents ({size}) from {address}; {state}");
    let catching_up = catch_up.is_some();
    let missing = named(lost).map(|ids| format!("the customers of {ids} were lost before the backup was taken"));
    let lines = [Some(restored), catch_up, missing];
    let text = lines.into_iter().flatten().collect::<Vec<_>>().join("\n");
    let exit = if lost.is_empty() { Exit::Done } else { Exit::Incomplete };
    let value = json!({"backup": id, "bytes": bytes, "catching_up": catching_up, "decides": decide, "lost": lost, "place": address.to_string()});
    Answer { exit, ..Answer::new(value, text) }
}

/// Refuses a cluster that cannot take the backup, before anything is written.
fn fits(manifest: &Manifest, cluster: &admin::Cluster, settings: &admin::Settings) -> Result<(), Failure> {
    let refused = |message: String, advice: &str| Err(Failure::new(Exit::Refused, message, advice));
    is_complete(manifest)?;
    if cluster.shards.len() != settings.shard_count as usize {
        let expected = counted(settings.shard_count, "shard");
        let message = format!("the cluster has only {} of its {expected}", cluster.shards.len());
        return refused(message, "wait until `baton cluster status` shows all nodes");
    }
    if manifest.shard_count != settings.shard_count && cluster.format < Format::PORTABLE_BACKUPS.0 {
        let shards = counted(manifest.shard_count, "shard");
        let message = format!("the backup has {shards}, but the cluster has {}", settings.shard_count);
        return refused(
            message,
            "upgrade every node and remove `cluster.format_max`, or use the backup's `cluster.shard_count`",
        );
    }
    if cluster.format < manifest.rows_format {
        let message = format!(
            "the backup needs data format {}, but the cluster uses data format {}",
            manifest.rows_format, cluster.format
        );
        return refused(message, "finish upgrading the cluster first; `baton cluster status` shows its data format");
    }
    if cluster.definitions_version > 0 {
        let message = format!("the cluster already has documents (version {})", cluster.definitions_version);
        return refused(message, "initialise a new cluster, and restore the backup before you publish anything");
    }
    if let Some([name, wanted, found]) = manifest.other_setting(settings) {
        let message = format!("the backup was taken with {name} {wanted}, but the cluster has {found}");
        if name == "merge" {
            return refused(message, "set it with `baton cluster settings --merge`; `unset` means `off`");
        }
        return refused(message, "initialise a cluster with the `settings` in the backup's manifest.json");
    }
    Ok(())
}

/// Whether every shard decides under those documents within a while.
async fn decide(connection: &Connection, version: u64) -> Result<bool, Failure> {
    let until = Instant::now() + DECIDE_WAIT_MAX;
    loop {
        let cluster = cluster(connection).await?;
        if cluster.shards.iter().all(|shard| shard.leader != 0 && shard.definitions_version >= version) {
            return Ok(true);
        }
        if Instant::now() >= until {
            return Ok(false);
        }
        sleep(LOOK_EVERY).await;
    }
}
