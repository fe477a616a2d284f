//! `baton backup`

mod list;
pub(super) mod reading;
mod verify;

use std::num::NonZeroUsize;

use baton_wire::pb::admin::v1 as admin;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use serde_json::json;

use crate::backup::{Address, Manifest, Part, Place, Server, series};
use crate::{Answer, Connection, Exit, Failure, Surroundings};
use reading::{Reading, Taken};

/// Write everything the cluster knows to a folder or a bucket, without stopping it.
#[derive(Debug, clap::Args)]
#[command(subcommand_negates_reqs = true)]
pub struct Backup {
    /// A folder, or `s3://bucket/path`. Each backup gets a folder of its own in it, named by its time
    #[arg(required = true)]
    place: Option<Address>,
    /// Then delete all backups of the cluster but the newest so many, and older ones that did not come to their end
    #[arg(long, value_name = "BACKUPS")]
    keep: Option<NonZeroUsize>,
    /// Read every shard, also those that have not changed since the newest backup there
    #[arg(long)]
    full: bool,
    #[command(flatten)]
    reading: Reading,
    #[command(flatten)]
    server: Server,
    #[command(subcommand)]
    verb: Option<BackupVerb>,
}

/// Look at backups. Needs no node.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum BackupVerb {
    /// Show which backups there are, newest first
    List(list::List),
    /// Read a backup whole and name what is damaged; exit code 7 if anything is
    Verify(verify::Verify),
}

impl Backup {
    /// Whether it only looks at backups.
    pub(super) fn verb(&self) -> Option<&BackupVerb> {
        self.verb.as_ref()
    }

    pub(super) async fn run(self, connection: &Connection, surroundings: &Surroundings) -> Result<Answer, Failure> {
        let nowhere = || Failure::usage("it is not said where to", "baton backup /backups, or s3://bucket/path");
        let cluster = self.reading.cluster(connection).await?;
        let place = Place::make(self.place.as_ref().ok_or_else(nowhere)?, &self.server, surroundings).await?;
        let older = if self.full { None } else { series::newest_of(&place, &cluster.id).await };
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
    let (bytes, address) = (HumanBytes(manifest.bytes()), place.address());
    let count = manifest.parts.iter().filter(|part| part.shard.is_some()).count();
    let unconfirmed: Vec<u32> =
        manifest.parts.iter().filter(|part| !part.confirmed).filter_map(|part| part.shard).collect();
    let keys = if manifest.keys.as_ref().is_some_and(Part::has_rows) { " --keys" } else { "" };
    let identity = if manifest.recipients.is_empty() { "" } else { " --identity FILE" };
    let lines = [
        Some(format!("{count} shards and the documents, {bytes}, are in {address}")),
        (*unchanged > 0).then(|| format!("{unchanged} shards have not changed and come from the backup before")),
        manifest.is_blank().then(|| "the cluster is empty, or its restore is not finished".to_owned()),
        named(&unconfirmed, "may lack what was acknowledged last"),
        named(&manifest.lost, "are lost"),
        (!deleted.is_empty()).then(|| format!("deleted: {}", deleted.join(" "))),
        Some(format!("\nInto a new cluster: baton restore {address}{keys}{identity}")),
    ];
    let text = lines.into_iter().flatten().collect::<Vec<_>>().join("\n");
    let exit = if manifest.lost.is_empty() { Exit::Done } else { Exit::Incomplete };
    let value = json!({"backup": manifest, "deleted": deleted, "place": address.to_string(), "unchanged": unchanged});
    Answer { exit, ..Answer::new(value, text) }
}

/// `shards 3 5 are lost`; nothing of no shards.
pub(super) fn named(shards: &[u32], what: &str) -> Option<String> {
    let numbers: Vec<String> = shards.iter().map(u32::to_string).collect();
    (!shards.is_empty()).then(|| format!("shards {} {what}", numbers.join(" ")))
}

/// Fails unless the backup has the shards that it says it has.
pub(super) fn is_complete(manifest: &Manifest) -> Result<(), Failure> {
    let missing = manifest.missing();
    if missing == manifest.lost {
        return Ok(());
    }
    let message =
        named(&missing, "are not in the backup").unwrap_or_else(|| "shards that were lost are there".to_owned());
    let advice = "its manifest.json was changed, or is of another backup: take both from the same copy";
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
