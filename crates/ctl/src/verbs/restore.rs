//! `baton restore`

mod choice;
mod erasures;
mod input;
mod keys;
mod pieces;

use std::io::Write;
use std::num::NonZeroUsize;
use std::time::Duration;

use baton_model::format::DataFormat;
use baton_model::plural::counted;
use baton_wire::pb::admin::v1 as admin;
use futures::{StreamExt, TryStreamExt, stream};
use indicatif::HumanBytes;
use serde_json::json;
use tokio::time::{Instant, sleep};

use self::erasures::ErasureOptions;
use self::input::Input;
use self::keys::KeyOptions;
use self::pieces::Sender;
use super::backup::{bar, cluster, is_complete, named, settings};
use super::by::by;
use crate::backup::{IdentityOption, ServerOption};
use crate::{Answer, Connection, Exit, Failure, Surroundings};
use baton_backup::{Address, Manifest, Part, Place};

/// How long restored shards may take to decide. They begin when each node has compiled the documents.
const DECIDE_WAIT_MAX: Duration = Duration::from_mins(1);

/// How often they are looked at.
const LOOK_EVERY: Duration = Duration::from_millis(200);

const WITHOUT_KILL_SWITCH: &str = "warning: the kill switch is off, so overdue messages may be sent as soon as the restore ends, \
    even to those who have opted out since the backup. To prevent that, run \
    `baton cluster kill-switch --everything --reason restored` before it ends";

/// Restore an archive or a backup into a newly initialised cluster.
#[derive(Debug, clap::Args)]
pub struct Restore {
    /// An archive or backup, or a directory or `s3://bucket/path` with one archive or the backups of one cluster
    #[arg(value_name = "LOCATION")]
    place: Address,
    /// Number of shards to restore in parallel
    #[arg(long = "concurrency", alias = "at-once", value_name = "COUNT", default_value = "4")]
    at_once: NonZeroUsize,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    /// Restore for a test: the cluster never uses a provider, a sync, a broker or an archive
    #[arg(long, conflicts_with = "only_keys")]
    rehearsal: bool,
    /// Restore the newest moment that the intact files of an archive allow
    #[arg(long)]
    skip_damaged: bool,
    #[command(flatten)]
    keys: KeyOptions,
    #[command(flatten)]
    erasures: ErasureOptions,
    #[command(flatten)]
    identity: IdentityOption,
    #[command(flatten)]
    server: ServerOption,
}

impl Restore {
    pub(super) async fn run(self, connection: &Connection, surroundings: &Surroundings) -> Result<Answer, Failure> {
        let server = self.server.with(surroundings);
        let place = Place::open(&self.place, &server).await?;
        let target = cluster(connection).await?;
        let settings = settings(connection).await?;
        let input = self.open(place, &target, &settings).await?;
        let whole = &input.whole;
        let manifest = &whole.manifest;
        let keys = self.keys.wanted(manifest, &target, input.archive.is_some())?;
        let sender = Sender::new(connection, &input, settings.shard_count, &self.by);
        if let Some(keys) = keys.filter(|_| self.keys.only_keys) {
            return Ok(keys::answer(whole, &self.keys.restore(&sender, keys).await?));
        }
        fits(manifest, &target, &settings)?;
        if input.archive.is_none() {
            choice::refuse_own(whole, connection, &target.id).await?;
            input.verify_backup().await?;
        }
        let mut erasures = self.erasures.read(whole, &self.identity, &server).await?;
        if let Some(contents) = &input.archive {
            erasures.add_archive(contents, input.source.archive.clone()).await?;
        }
        erasures.check_format(&target)?;
        self.begin(connection, &input, &target).await?;
        let bar = bar(manifest.bytes(), "restoring {bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta}");
        let (shards, documents): (Vec<&Part>, Vec<&Part>) =
            manifest.parts.iter().partition(|part| part.shard.is_some());
        let restore = |part| sender.restore(part, &bar);
        stream::iter(shards).map(restore).buffer_unordered(self.at_once.get()).try_collect::<()>().await?;
        if let Some(contents) = &input.archive {
            let call = async |node: baton_client::Node, request| node.cluster().set_settings(request).await;
            connection.client().ask(contents.settings(self.by.clone())?, call).await?;
        }
        // After the shards, so that no service gets an event into one that is still empty.
        let keys = match keys {
            Some(keys) => Some(self.keys.restore(&sender, keys).await?),
            None => None,
        };
        // Nothing is decided before they are there: what is damaged is found in time.
        for part in documents {
            if erasures.is_empty() && input.supplement.is_none() {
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
        let answer = erasures.finish(connection, answer(&input, decide, catch_up)).await;
        Ok(keys::add_to(answer, whole, keys.as_ref()))
    }

    /// Tells the cluster what is restored, or warns if it will act at once.
    async fn begin(&self, connection: &Connection, input: &Input, target: &admin::Cluster) -> Result<(), Failure> {
        let is_plain = input.source == admin::RestoreSource::default();
        if !is_plain || target.restore_source.is_some() || input.supplement.is_some() {
            let request = admin::BeginRestoreRequest { by: self.by.clone(), source: Some(input.source.clone()) };
            connection.client().ask(request, async |node, request| node.backups().begin_restore(request).await).await?;
        }
        if is_plain && target.kill_switches.iter().all(|switch| switch.scope != "everything") {
            // The restore does not depend on the terminal.
            let _ = writeln!(std::io::stderr(), "{WITHOUT_KILL_SWITCH}");
        }
        Ok(())
    }
}

fn answer(input: &Input, decide: bool, catch_up: Option<String>) -> Answer {
    let whole = &input.whole;
    let Manifest { id, shard_count, lost, .. } = &whole.manifest;
    let count = *shard_count as usize - lost.len();
    let bytes = whole.manifest.bytes();
    let state =
        if decide { "all shards have a leader" } else { "some shards have no leader yet: see `baton cluster status`" };
    let address = whole.place.address();
    let shards = counted(count, "shard");
    let size = HumanBytes(bytes);
    let restored = format!("restored {shards} and the documents ({size}) from {address}; {state}");
    let catching_up = catch_up.is_some();
    let missing = named(lost).map(|ids| format!("the customers of {ids} were lost before the backup was taken"));
    let restored_time = input.archive.as_ref().map(|contents| contents.plan.restorable_time);
    let moment = restored_time.map(|time| {
        format!("it has everything that was acknowledged before {time:.3}: have your services send later events again")
    });
    let supplement = input
        .supplement
        .as_ref()
        .map(|added| format!("added the opt-outs, confirmations and merges in {}", added.place.address()));
    let lines = [Some(restored), moment, supplement, catch_up, missing];
    let text = lines.into_iter().flatten().collect::<Vec<_>>().join("\n");
    let exit = if lost.is_empty() { Exit::Done } else { Exit::Incomplete };
    let value = json!({"backup": id, "bytes": bytes, "catching_up": catching_up, "decides": decide, "lost": lost,
        "restored_time": restored_time, "place": address.to_string()});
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
    if manifest.shard_count != settings.shard_count && cluster.format < DataFormat::PORTABLE_BACKUPS.0 {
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
