//! `baton restore`

mod choice;
mod erasures;
mod input;
mod keys;
mod newer;
mod pieces;

use std::io::Write;
use std::num::NonZeroUsize;
use std::time::Duration;

use baton_model::plural::counted;
use baton_wire::pb::admin::v1 as admin;
use futures::{StreamExt, TryStreamExt, stream};
use indicatif::HumanBytes;
use serde_json::json;

use self::erasures::ErasureOptions;
use self::input::RestoreInput;
use self::keys::KeyOptions;
use self::newer::NewerBackup;
use self::pieces::PieceSender;
use super::backup::{bar, check_complete, format_shards, settings};
use super::by::by;
use super::cluster::fetch_cluster;
use crate::backup::{IdentityArgs, S3Args};
use crate::verbs::polling::poll_until;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, ProcessEnv};
use baton_backup::{BackupManifest, BackupPart, StoreAddress, StoreDirectory};

/// How long restored shards may take to become active, which requires each node to compile the documents.
const ACTIVE_WAIT_MAX: Duration = Duration::from_mins(1);

/// How often the shards' status is fetched while waiting.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

const WITHOUT_KILL_SWITCH: &str = "warning: the kill switch for everything is off, so overdue messages may be sent as \
    soon as the restore ends, even to those who have opted out since the backup. To prevent that, run \
    `baton cluster kill-switch --everything --reason restored` before it ends, or start the nodes of a restore with \
    `cluster.await_restore`";

/// Restore an archive or a backup into a newly initialised cluster.
#[derive(Debug, clap::Args)]
pub struct RestoreArgs {
    /// An archive or backup, or a directory or `s3://bucket/path` with the archives or the backups of one cluster
    #[arg(value_name = "LOCATION")]
    place: StoreAddress,
    /// Number of shards to restore in parallel
    #[arg(long = "concurrency", value_name = "COUNT", default_value = "4")]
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
    identity: IdentityArgs,
    #[command(flatten)]
    server: S3Args,
}

impl RestoreArgs {
    pub(super) async fn run(
        self,
        connection: &ClusterConnection,
        process_env: &ProcessEnv,
    ) -> Result<CommandOutput, CliError> {
        let server = self.server.to_config(process_env);
        let location = StoreDirectory::open(&self.place, &server).await?;
        let target = fetch_cluster(connection).await?;
        let settings = settings(connection).await?;
        let input = Box::pin(self.open(location, &server, &target)).await?;
        let backup = &input.backup;
        let manifest = &backup.manifest;
        let keys = self.keys.part_to_restore(manifest, input.waits_for_release())?;
        let sender = PieceSender::new(connection, &input, settings.shard_count, &self.by);
        if let Some(keys) = keys.filter(|_| self.keys.only_keys) {
            return Ok(keys::build_output(backup, &self.keys.restore(&sender, keys).await?));
        }
        check_compatible(manifest, &target, &settings)?;
        if input.archive.is_none() {
            choice::refuse_backup_of_target(backup, connection, &target.id).await?;
            input.verify_backup().await?;
        }
        let mut erasures = self.erasures.read(backup, &self.identity, &server).await?;
        if let Some(contents) = &input.archive {
            erasures.add_archive(contents, input.source.archive.clone()).await?;
        }
        if let Some(NewerBackup { backup, archive: Some(contents), .. }) = &input.newer {
            erasures.add_archive(contents, backup.location.address().to_string()).await?;
        }
        erasures.warnings.extend(input.warnings.iter().cloned());
        let changed_settings = input.changed_settings(&settings).await?;
        self.begin(connection, &input, &target).await?;
        let bar = bar(manifest.bytes(), "restoring {bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta}");
        let (shards, documents): (Vec<&BackupPart>, Vec<&BackupPart>) =
            manifest.parts.iter().partition(|part| part.shard.is_some());
        let restore = |part| sender.restore(part, &bar);
        stream::iter(shards).map(restore).buffer_unordered(self.at_once.get()).try_collect::<()>().await?;
        erasures.warnings.extend(sender.restore_newer_opt_outs().await?);
        if let Some(changed) = changed_settings {
            let call = async |node: baton_client::Node, request| node.cluster().set_settings(request).await;
            connection.client().ask(admin::SetSettingsRequest { by: self.by.clone(), ..changed }, call).await?;
        }
        // Restore the keys after the shards, so that no service can send an event to a shard that is still empty.
        let keys = match keys {
            Some(keys) => Some(self.keys.restore(&sender, keys).await?),
            None => None,
        };
        // Restore the documents last. No shard decides without them, so damage is detected before any decision.
        for part in documents {
            if erasures.is_empty() && input.supplement.is_none() && input.newer.is_none() {
                sender.restore(part, &bar).await?;
            } else {
                let (publish, secret_id) = sender.restore_unpublished(part, &bar).await?;
                erasures.restore(connection, manifest, settings.shard_count, &secret_id).await?;
                sender.send(publish).await?;
            }
        }
        bar.finish_and_clear();
        let is_active = wait_until_active(connection, manifest.definitions_version()).await?;
        let catch_up = baton_wire::catch_up::finding(&fetch_cluster(connection).await?).map(|finding| finding.text);
        let output = erasures.finish(connection, build_output(&input, is_active, catch_up)).await;
        Ok(keys::add_to(output, backup, keys.as_ref()))
    }

    /// Announces the restore's source to the cluster, and warns if the cluster will send messages immediately.
    async fn begin(
        &self,
        connection: &ClusterConnection,
        input: &RestoreInput,
        target: &admin::Cluster,
    ) -> Result<(), CliError> {
        let is_plain = !input.waits_for_release() && !self.rehearsal;
        // The cluster then asks its callers to try again until it has documents, which not every backup brings.
        let closes_gate = input.backup.manifest.definitions_version() > 0;
        if closes_gate || !is_plain || target.restore_source.is_some() || input.supplement.is_some() {
            let request = admin::BeginRestoreRequest { by: self.by.clone(), source: Some(input.source.clone()) };
            connection.client().ask(request, async |node, request| node.backups().begin_restore(request).await).await?;
        }
        if is_plain && target.kill_switches.iter().all(|switch| switch.scope != "everything") {
            // A failed write must not stop the restore.
            let _ = writeln!(std::io::stderr(), "{WITHOUT_KILL_SWITCH}");
        }
        Ok(())
    }
}

fn build_output(input: &RestoreInput, is_active: bool, catch_up: Option<String>) -> CommandOutput {
    let backup = &input.backup;
    let BackupManifest { id, shard_count, lost, .. } = &backup.manifest;
    let count = *shard_count as usize - lost.len();
    let bytes = backup.manifest.bytes();
    let state = if is_active {
        "all shards have a leader"
    } else {
        "some shards have no leader yet: see `baton cluster status`"
    };
    let address = backup.location.address();
    let shards = counted(count, "shard");
    let size = HumanBytes(bytes);
    let restored = format!("restored {shards} and the documents ({size}) from {address}; {state}");
    let catching_up = catch_up.is_some();
    let missing =
        format_shards(lost).map(|ids| format!("the customers of {ids} were lost before the backup was taken"));
    let restored_time = backup.manifest.time;
    let moment = restored_time.map(|time| {
        format!("it has everything that was acknowledged before {time:.3}: have your services send later events again")
    });
    let supplement = input
        .supplement
        .as_ref()
        .map(|added| format!("added the opt-outs, confirmations and merges in {}", added.location.address()));
    let newer = input
        .newer
        .as_ref()
        .map(|newer| format!("took the opt-outs and the keys from the newer {}", newer.backup.location.address()));
    let lines = [Some(restored), moment, supplement, newer, catch_up, missing];
    let text = lines.into_iter().flatten().collect::<Vec<_>>().join("\n");
    let exit = if lost.is_empty() { CliExit::Success } else { CliExit::Incomplete };
    let value = json!({"backup": id, "bytes": bytes, "catching_up": catching_up, "decides": is_active, "lost": lost,
        "restored_time": restored_time, "place": address.to_string()});
    CommandOutput { exit, ..CommandOutput::new(value, text) }
}

/// Refuses a cluster that cannot take the backup, before anything is written.
fn check_compatible(
    manifest: &BackupManifest,
    cluster: &admin::Cluster,
    settings: &admin::Settings,
) -> Result<(), CliError> {
    let refused = |message: String, advice: &str| Err(CliError::new(CliExit::Refused, message, advice));
    check_complete(manifest)?;
    if cluster.shards.len() != settings.shard_count as usize {
        let expected = counted(settings.shard_count, "shard");
        let message = format!("the cluster has only {} of its {expected}", cluster.shards.len());
        return refused(message, "wait until `baton cluster status` shows all nodes");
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
    Ok(())
}

/// Waits until every shard has a leader and uses at least `version` of the documents. Returns `false` on a timeout.
async fn wait_until_active(connection: &ClusterConnection, version: u64) -> Result<bool, CliError> {
    let is_active = |cluster: &admin::Cluster| {
        cluster.shards.iter().all(|shard| shard.leader != 0 && shard.definitions_version >= version)
    };
    Ok(is_active(&poll_until(ACTIVE_WAIT_MAX, POLL_INTERVAL, || fetch_cluster(connection), is_active).await?))
}
