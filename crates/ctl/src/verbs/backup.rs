//! `baton backup`

pub(super) mod archive;
mod download;
mod list;
mod verify;

use std::num::NonZeroUsize;

use baton_model::plural::{agreeing, counted};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use serde_json::json;

use crate::backup::S3Args;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, ProcessEnv};
use baton_backup::{BackupManifest, CompleteBackup, StoreAddress, StoreDirectory, series};
use download::{BackupOutcome, DownloadArgs};

/// Back up the cluster to a directory or S3, without stopping it.
#[derive(Debug, clap::Args)]
#[command(subcommand_negates_reqs = true)]
pub struct BackupArgs {
    /// Directory or `s3://bucket/path`, in which each backup gets a subdirectory named after its time
    #[arg(value_name = "LOCATION", required = true)]
    place: Option<StoreAddress>,
    /// Number of this cluster's backups to keep; older ones, complete or not, are deleted after the backup
    #[arg(long, value_name = "COUNT")]
    keep: Option<NonZeroUsize>,
    /// Read every shard, including those that have not changed since the previous backup
    #[arg(long)]
    full: bool,
    /// Add to the newest backup only what no service can send again: opt-outs, confirmations, merges and erasures
    ///
    /// It also has the current settings and keys. After a split, a whole backup with the same encryption is taken.
    #[arg(long, conflicts_with_all = ["full", "keep", "survivors_of"])]
    supplement: bool,
    #[command(flatten)]
    reading: DownloadArgs,
    #[command(flatten)]
    server: S3Args,
    #[command(subcommand)]
    verb: Option<BackupVerb>,
}

/// Look at backups. Needs no node.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum BackupVerb {
    /// List backups and archives, newest first
    List(list::BackupListArgs),
    /// Verify the checksums of a backup or an archive
    ///
    /// Reads the whole backup, lists the damaged files and exits with code 7 if there are any.
    Verify(verify::BackupVerifyArgs),
}

impl BackupArgs {
    /// Returns the subcommand, if any. Subcommands only inspect existing backups.
    pub(super) fn verb(&self) -> Option<&BackupVerb> {
        self.verb.as_ref()
    }

    pub(super) async fn run(
        self,
        connection: &ClusterConnection,
        process_env: &ProcessEnv,
    ) -> Result<CommandOutput, CliError> {
        let nowhere = || CliError::usage("no backup location was given", "pass a directory or s3://bucket/path");
        let cluster = self.reading.cluster(connection).await?;
        let location = StoreDirectory::open_or_create(
            self.place.as_ref().ok_or_else(nowhere)?,
            &self.server.to_config(process_env),
        )
        .await?;
        let older = if self.full { None } else { series::newest_for_cluster(&location, &cluster.id).await };
        let mut reading = self.reading;
        let mut whole_because = None;
        if self.supplement {
            let none = || {
                CliError::new(
                    CliExit::NotFound,
                    format!("{} has no backup of this cluster", location.address()),
                    "take one first, without --supplement",
                )
            };
            let older = older.as_ref().ok_or_else(none)?;
            reading = reading.like(&older.manifest);
            // A supplement has the shards of its backup, and is of no use without the customers in that.
            whole_because = if cluster.shards.iter().map(|shard| shard.id).eq(older.manifest.shards()) {
                (older.manifest.is_blank() && cluster.definitions_version > 0)
                    .then_some("the newest backup was taken before the cluster had its data")
            } else {
                Some("a shard was split after the newest backup")
            };
            if whole_because.is_none() {
                return Ok(supplement_output(&reading.supplement(connection, &cluster, older, process_env.now).await?));
            }
        }
        let to = series::next_directory(&location, process_env.now).await?;
        let taken = reading.run(connection, &to, older.as_ref(), process_env.now).await?;
        let deleted = match self.keep {
            Some(keep) => series::delete_older(&location, &taken.manifest, keep.get()).await?,
            None => Vec::new(),
        };
        let mut output = backup_output(&to, &taken, &deleted);
        if let Some(time) = taken.manifest.time.filter(|_| !taken.manifest.is_blank()) {
            let request = admin::RecordBackupRequest { start_time: Some(instant::to_pb(time)) };
            let call = async |node: baton_client::Node, request| node.backups().record_backup(request).await;
            if let Err(status) = connection.client().ask(request, call).await {
                let warning = format!("warning: the cluster's metrics do not show this backup: {}\n", status.message());
                output.text.insert_str(0, &warning);
            }
        }
        if let Some(cause) = whole_because {
            output.text.insert_str(0, &format!("{cause}, so this is a whole backup\n"));
        }
        Ok(output)
    }
}

impl BackupVerb {
    pub(super) async fn run(&self, process_env: &ProcessEnv) -> Result<CommandOutput, CliError> {
        match self {
            Self::List(verb) => verb.run(process_env).await,
            Self::Verify(verb) => verb.run(process_env).await,
        }
    }
}

fn supplement_output(CompleteBackup { location, manifest }: &CompleteBackup) -> CommandOutput {
    let address = location.address().to_string();
    let bytes = HumanBytes(manifest.bytes());
    let text = format!("wrote the opt-outs, confirmations, merges, erasures, settings and keys ({bytes}) to {address}");
    CommandOutput::new(json!({"place": address, "bytes": manifest.bytes()}), text)
}

/// Builds the output for a finished backup. `deleted` names the older backups that were pruned.
fn backup_output(location: &StoreDirectory, taken: &BackupOutcome, deleted: &[String]) -> CommandOutput {
    let BackupOutcome { manifest, unchanged } = taken;
    let bytes = HumanBytes(manifest.bytes());
    let address = location.address();
    let count = manifest.parts.iter().filter(|part| part.shard.is_some()).count();
    let unconfirmed: Vec<u32> =
        manifest.parts.iter().filter(|part| !part.confirmed).filter_map(|part| part.shard).collect();
    let identity = if manifest.recipients.is_empty() { "" } else { " --identity FILE" };
    let lines = [
        Some(format!("backed up {} and the documents ({bytes}) to {address}", counted(count, "shard"))),
        (*unchanged > 0).then(|| format!("reused {} from the previous backup", counted(unchanged, "unchanged shard"))),
        manifest.is_blank().then(|| "the cluster is empty, or its restore is not finished".to_owned()),
        format_shards(&unconfirmed).map(|shards| format!("{shards} may lack the most recently acknowledged writes")),
        format_shards(&manifest.lost).map(|shards| format!("{shards} could not be backed up: all replicas are lost")),
        (!deleted.is_empty()).then(|| format!("deleted: {}", deleted.join(" "))),
        Some(format!("\nTo restore it into a new cluster: baton restore {address}{identity}")),
    ];
    let text = lines.into_iter().flatten().collect::<Vec<_>>().join("\n");
    let exit = if manifest.lost.is_empty() { CliExit::Success } else { CliExit::Incomplete };
    let value = json!({"backup": manifest, "bytes": bytes.0, "deleted": deleted, "place": address.to_string(),
        "unchanged": unchanged});
    CommandOutput { exit, ..CommandOutput::new(value, text) }
}

/// `shard 3` or `shards 3, 5`; `None` if there are no shards.
pub(super) fn format_shards(shards: &[u32]) -> Option<String> {
    let numbers: Vec<String> = shards.iter().map(u32::to_string).collect();
    (!shards.is_empty()).then(|| format!("{} {}", agreeing(shards.len(), "shard", "shards"), numbers.join(", ")))
}

/// Fails unless the missing shards are exactly those that the manifest lists as lost.
pub(super) fn check_complete(manifest: &BackupManifest) -> Result<(), CliError> {
    let missing = manifest.missing_shards();
    if missing == manifest.lost {
        return Ok(());
    }
    let message = match format_shards(&missing) {
        Some(shards) => format!("the backup is missing {shards}"),
        None => "the backup contains shards that its manifest lists as lost".to_owned(),
    };
    let advice = "use the backup's original manifest.json; this one was changed or belongs to another backup";
    Err(CliError::new(CliExit::Refused, message, advice))
}

pub(super) async fn settings(connection: &ClusterConnection) -> Result<admin::Settings, CliError> {
    let call = async |node: baton_client::Node, request| node.cluster().get_settings(request).await;
    Ok(connection.client().ask(admin::GetSettingsRequest {}, call).await?)
}

/// Creates a progress bar on standard error, which is drawn only on a terminal.
pub(super) fn bar(length: u64, template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template);
    ProgressBar::new(length).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}
