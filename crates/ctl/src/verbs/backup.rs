//! `baton backup`

pub(super) mod archive;
mod list;
pub(super) mod reading;
mod verify;

use std::num::NonZeroUsize;

use baton_model::plural::{agreeing, counted};
use baton_wire::pb::admin::v1 as admin;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use serde_json::json;

use crate::backup::ServerOption;
use crate::{Answer, Connection, Exit, Failure, Surroundings};
use baton_backup::{Address, Manifest, Part, Place, series};
use reading::{Reading, Taken};

/// Back up the cluster to a directory or S3, without stopping it.
#[derive(Debug, clap::Args)]
#[command(subcommand_negates_reqs = true)]
pub struct Backup {
    /// Directory or `s3://bucket/path`, in which each backup gets a subdirectory named after its time
    #[arg(value_name = "LOCATION", required = true)]
    place: Option<Address>,
    /// Number of this cluster's backups to keep; older ones, complete or not, are deleted after the backup
    #[arg(long, value_name = "COUNT")]
    keep: Option<NonZeroUsize>,
    /// Read every shard, including those that have not changed since the previous backup
    #[arg(long)]
    full: bool,
    /// Add to the newest backup only what no service can send again: opt-outs, confirmations, merges and erasures
    #[arg(long, conflicts_with_all = ["full", "keep", "survivors_of"])]
    supplement: bool,
    #[command(flatten)]
    reading: Reading,
    #[command(flatten)]
    server: ServerOption,
    #[command(subcommand)]
    verb: Option<BackupVerb>,
}

/// Look at backups. Needs no node.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum BackupVerb {
    /// List backups and archives, newest first
    List(list::List),
    /// Verify the checksums of a backup or an archive
    ///
    /// Reads the whole backup, lists the damaged files and exits with code 7 if there are any.
    Verify(verify::Verify),
}

impl Backup {
    /// Whether it only looks at backups.
    pub(super) fn verb(&self) -> Option<&BackupVerb> {
        self.verb.as_ref()
    }

    pub(super) async fn run(self, connection: &Connection, surroundings: &Surroundings) -> Result<Answer, Failure> {
        let nowhere = || Failure::usage("no backup location was given", "pass a directory or s3://bucket/path");
        let cluster = self.reading.cluster(connection).await?;
        let place = Place::make(self.place.as_ref().ok_or_else(nowhere)?, &self.server.with(surroundings)).await?;
        let older = if self.full { None } else { series::newest_of(&place, &cluster.id).await };
        if self.supplement {
            let none = || {
                Failure::new(
                    Exit::NotFound,
                    format!("{} has no backup of this cluster", place.address()),
                    "take one first, without --supplement",
                )
            };
            let added = self.reading.supplement(connection, &older.ok_or_else(none)?, surroundings.now).await?;
            let address = added.place.address().to_string();
            let text = format!(
                "wrote the opt-outs, confirmations, merges and erasures ({}) to {address}",
                HumanBytes(added.manifest.bytes())
            );
            return Ok(Answer::new(json!({"place": address, "bytes": added.manifest.bytes()}), text));
        }
        let to = series::next(&place, surroundings.now).await?;
        let taken = self.reading.run(connection, &to, older.as_ref()).await?;
        let deleted = match self.keep {
            Some(keep) => series::delete_older(&place, &taken.manifest, keep.get()).await?,
            None => Vec::new(),
        };
        Ok(answer(&to, &taken, &deleted))
    }
}

impl BackupVerb {
    pub(super) async fn run(&self, surroundings: &Surroundings) -> Result<Answer, Failure> {
        match self {
            Self::List(verb) => verb.run(surroundings).await,
            Self::Verify(verb) => verb.run(surroundings).await,
        }
    }
}

/// What a person and a program hear of a backup that was taken.
pub(super) fn answer(place: &Place, taken: &Taken, deleted: &[String]) -> Answer {
    let Taken { manifest, unchanged } = taken;
    let bytes = HumanBytes(manifest.bytes());
    let address = place.address();
    let count = manifest.parts.iter().filter(|part| part.shard.is_some()).count();
    let unconfirmed: Vec<u32> =
        manifest.parts.iter().filter(|part| !part.confirmed).filter_map(|part| part.shard).collect();
    let keys = if manifest.keys.as_ref().is_some_and(Part::has_rows) { " --keys" } else { "" };
    let identity = if manifest.recipients.is_empty() { "" } else { " --identity FILE" };
    let lines = [
        Some(format!("backed up {} and the documents ({bytes}) to {address}", counted(count, "shard"))),
        (*unchanged > 0).then(|| format!("reused {} from the previous backup", counted(unchanged, "unchanged shard"))),
        manifest.is_blank().then(|| "the cluster is empty, or its restore is not finished".to_owned()),
        named(&unconfirmed).map(|shards| format!("{shards} may lack the most recently acknowledged writes")),
        named(&manifest.lost).map(|shards| format!("{shards} could not be backed up: all replicas are lost")),
        (!deleted.is_empty()).then(|| format!("deleted: {}", deleted.join(" "))),
        Some(format!("\nTo restore it into a new cluster: baton restore {address}{keys}{identity}")),
    ];
    let text = lines.into_iter().flatten().collect::<Vec<_>>().join("\n");
    let exit = if manifest.lost.is_empty() { Exit::Done } else { Exit::Incomplete };
    let value = json!({"backup": manifest, "deleted": deleted, "place": address.to_string(), "unchanged": unchanged});
    Answer { exit, ..Answer::new(value, text) }
}

/// `shard 3` or `shards 3, 5`; `None` if there are no shards.
pub(super) fn named(shards: &[u32]) -> Option<String> {
    let numbers: Vec<String> = shards.iter().map(u32::to_string).collect();
    (!shards.is_empty()).then(|| format!("{} {}", agreeing(shards.len(), "shard", "shards"), numbers.join(", ")))
}

/// Fails unless the backup has the shards that it says it has.
pub(super) fn is_complete(manifest: &Manifest) -> Result<(), Failure> {
    let missing = manifest.missing();
    if missing == manifest.lost {
        return Ok(());
    }
    let message = match named(&missing) {
        Some(shards) => format!("the backup is missing {shards}"),
        None => "the backup contains shards that its manifest lists as lost".to_owned(),
    };
    let advice = "use the backup's original manifest.json; this one was changed or belongs to another backup";
    Err(Failure::new(Exit::Refused, message, advice))
}

pub(super) async fn settings(connection: &Connection) -> Result<admin::Settings, Failure> {
    let call = async |node: baton_client::Node, request| node.cluster().get_settings(request).await;
    Ok(connection.client().ask(admin::GetSettingsRequest {}, call).await?)
}

pub(super) async fn cluster(connection: &Connection) -> Result<admin::Cluster, Failure> {
    let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
    Ok(connection.client().ask(admin::GetClusterRequest {}, call).await?)
}

/// On standard error, and only if that is a terminal.
pub(super) fn bar(length: u64, template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template);
    ProgressBar::new(length).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}
