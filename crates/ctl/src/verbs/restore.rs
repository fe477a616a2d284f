//! `baton restore`

mod choice;
mod erasures;
mod input;
mod keys;
mod pieces;

use std::num::NonZeroUsize;
use std::time::Duration;

use baton_model::plural::counted;
use baton_wire::pb::admin::v1 as admin;
use futures::{StreamExt, TryStreamExt, stream};
use indicatif::HumanBytes;
use serde_json::json;

use self::keys::KeyOptions;
use self::pieces::PieceSender;
use super::backup::{bar, check_complete, format_shards, settings};
use super::by::by;
use super::cluster::fetch_cluster;
use crate::backup::{IdentityArgs, S3Args};
use crate::verbs::polling::poll_until;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, ProcessEnv};
use baton_backup::restore::{DataCopy, RestoreInput};
use baton_backup::{BackupManifest, BackupPart, StoreAddress};

/// How long restored shards may take to become active, which requires each node to compile the documents.
const ACTIVE_WAIT_MAX: Duration = Duration::from_mins(1);

/// How often the shards' status is fetched while waiting.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How many undone merges the output names, so that it fits on a screen.
const NAMED_MERGES_MAX: usize = 100;

/// Restore an archive or a backup into a newly initialised cluster.
///
/// The cluster then stores events, and sends nothing until `baton cluster release`.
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
    /// Backup, archive or file from `baton erasure export` that the restore would not find; may be repeated
    ///
    /// The restore takes the opt-outs, erasures and revoked keys from every copy that a manifest names, and from the
    /// other copies in the same locations.
    #[arg(long = "erasures", value_name = "FILE")]
    further: Vec<StoreAddress>,
    /// Continue without the backups and archives that cannot be read; their opt-outs and erasures are then lost
    #[arg(long)]
    skip_unreadable_erasures: bool,
    #[command(flatten)]
    keys: KeyOptions,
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
        let target = fetch_cluster(connection).await?;
        let settings = settings(connection).await?;
        let input = Box::pin(self.open(connection, &server, &target, &settings)).await?;
        let manifest = input.base.manifest();
        let keys = input.keys().await?;
        self.keys.check(keys.as_ref())?;
        let sender = PieceSender::new(connection, &input, settings.shard_count, &self.by);
        if self.keys.only_keys {
            let names = self.keys.restore(&sender, keys).await?;
            let place = input.base.backup.location.address().to_string();
            return Ok(CommandOutput::new(
                json!({"backup": manifest.id, "keys": names, "place": place}),
                keys::describe(&names),
            ));
        }
        let verifying = bar(manifest.bytes(), "verifying {bar:30} {bytes}/{total_bytes} {eta}");
        input.verify_backup(&|bytes| verifying.inc(bytes)).await?;
        verifying.finish_and_clear();
        let changed_settings = input.settings().await?.changes(&settings);

        let request = admin::BeginRestoreRequest { by: self.by.clone(), source: Some(self.source(&input)) };
        connection.client().ask(request, async |node, request| node.backups().begin_restore(request).await).await?;
        let bar = bar(manifest.bytes(), "restoring {bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta}");
        let (shards, documents): (Vec<&BackupPart>, Vec<&BackupPart>) =
            manifest.parts.iter().partition(|part| part.shard.is_some());
        let restore = |part| sender.restore_shard(part, &bar);
        stream::iter(shards).map(restore).buffer_unordered(self.at_once.get()).try_collect::<()>().await?;
        sender.restore_later_opt_outs().await?;
        if let Some(changed) = changed_settings {
            let call = async |node: baton_client::Node, request| node.cluster().set_settings(request).await;
            connection.client().ask(admin::SetSettingsRequest { by: self.by.clone(), ..changed }, call).await?;
        }
        let names = self.keys.restore(&sender, keys).await?;
        // Publish the documents last. No shard decides without them, so damage is detected before any decision.
        let mut erased = 0;
        for part in documents {
            let (publish, secret_id) = sender.restore_unpublished(part, &bar).await?;
            erased += erasures::repeat(connection, &input, settings.shard_count, &secret_id).await?;
            sender.send(publish).await?;
        }
        bar.finish_and_clear();

        let is_active = wait_until_active(connection, manifest.definitions_version()).await?;
        let mut output = build_output(&input, is_active);
        let mut lines = vec![output.text, keys::describe(&names)];
        output.value["keys"] = json!(names);
        if erased > 0 {
            lines.push(erasures::finish(connection, erased).await);
            output.value["erased"] = erased.into();
        }
        lines.extend(baton_wire::catch_up::finding(&fetch_cluster(connection).await?).map(|finding| finding.text));
        Ok(CommandOutput { text: lines.join("\n"), ..output })
    }
}

fn build_output(input: &RestoreInput, is_active: bool) -> CommandOutput {
    let manifest = input.base.manifest();
    let BackupManifest { id, shard_count, lost, time, .. } = manifest;
    let state = if is_active {
        "all shards have a leader"
    } else {
        "some shards have no leader yet: see `baton cluster status`"
    };
    let address = input.base.backup.location.address();
    let shards = counted(*shard_count as usize - lost.len(), "shard");
    let size = HumanBytes(manifest.bytes());
    let mut lines = vec![format!("restored {shards} and the documents ({size}) from {address}; {state}")];
    lines.extend(time.map(|time| {
        format!("it has everything that was acknowledged before {time:.3}: have your services send later events again")
    }));
    lines
        .extend(format_shards(lost).map(|ids| format!("the customers of {ids} were lost before the backup was taken")));
    lines.extend(
        input.supplement.iter().map(|it| format!("added the opt-outs, confirmations and merges in {}", it.address())),
    );
    lines.extend(input.copies.iter().map(|it| format!("added the opt-outs, erasures and keys in {}", it.address())));
    let newest = [&input.base].into_iter().chain(&input.supplement).chain(&input.copies).map(DataCopy::time).max();
    lines.extend(newest.map(|time| {
        format!("before the release, repeat the opt-outs, erasures and revocations of keys that came after {time:.0}")
    }));
    let mut warnings: Vec<_> =
        input.skipped.iter().map(|cause| format!("skipped opt-outs and erasures: {cause}")).collect();
    warnings.extend(describe_undone_merges(input));
    warnings.extend(input.later_archive().map(|later| {
        format!(
            "warning: {} has the customers and events up to {:.0}. They were left out, and expire after the release. To \
             keep them, restore that archive into a new cluster instead",
            later.address(),
            later.time()
        )
    }));
    let mut value = json!({"backup": id, "bytes": manifest.bytes(), "catching_up": true, "decides": is_active, "lost": lost,
        "restored_time": time, "place": address.to_string()});
    if !warnings.is_empty() {
        value["warnings"] = json!(warnings);
    }
    lines.extend(warnings);
    let exit = if lost.is_empty() { CliExit::Success } else { CliExit::Incomplete };
    CommandOutput { exit, ..CommandOutput::new(value, lines.join("\n")) }
}

fn describe_undone_merges(input: &RestoreInput) -> Option<String> {
    let undone = input.later.undone_merges();
    let count = undone.len();
    let named: Vec<_> = undone.take(NAMED_MERGES_MAX).map(|[one, other]| format!("{one} + {other}")).collect();
    let more = if count > named.len() { ", …" } else { "" };
    (count > 0).then(|| {
        format!(
            "the backup lacks {}. Repeat the correct ones with `baton customer merge`: {}{more}",
            counted(count, "later merge"),
            named.join(", ")
        )
    })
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
    if cluster.definitions_version > 0 && cluster.catch_up.is_some() {
        let advice = "continue with `baton cluster release`. To restore something else, initialise a new cluster";
        return refused("the cluster is already restored".to_owned(), advice);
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
