//! `baton backup list`

use indicatif::HumanBytes;
use serde_json::json;

use crate::backup::S3Args;
use crate::{CliError, CommandOutput, ProcessEnv, table};
use baton_backup::{ArchiveHead, BackupManifest, Inventory, StoreAddress, StoreDirectory};

/// The `state` of an incomplete backup in the JSON output.
const INCOMPLETE: &str = "did not come to its end";

/// List backups, newest first.
#[derive(Debug, clap::Args)]
pub(crate) struct BackupListArgs {
    /// Directory or `s3://bucket/path` that contains the backups
    #[arg(value_name = "LOCATION")]
    place: StoreAddress,
    #[command(flatten)]
    server: S3Args,
}

impl BackupListArgs {
    pub(super) async fn run(&self, process_env: &ProcessEnv) -> Result<CommandOutput, CliError> {
        let location = StoreDirectory::open(&self.place, &self.server.to_config(process_env)).await?;
        let inventory = Inventory::read(location).await?;
        let Inventory { location, backups: members, archives } = &inventory;
        let backups = members.iter().map(|member| match &member.manifest {
            Ok(Some(manifest)) => (&member.name, Some(manifest), state(manifest)),
            Ok(None) => (&member.name, None, INCOMPLETE.to_owned()),
            Err(failure) => (&member.name, None, failure.message.clone()),
        });
        let value: Vec<_> = backups
            .clone()
            .map(|(name, manifest, state)| {
                let cluster = manifest.map(|found| &found.cluster);
                let bytes = manifest.map(BackupManifest::bytes);
                let encrypted = manifest.is_some_and(|found| !found.recipients.is_empty());
                json!({
                    "name": name, "cluster": cluster, "bytes": bytes, "state": state, "whole": manifest.is_some(),
                    "encrypted": encrypted,
                })
            })
            .collect();
        let rows = backups.map(|(name, manifest, state)| {
            let (cluster, bytes) =
                manifest.map_or_default(|found| (found.cluster.clone(), HumanBytes(found.bytes()).to_string()));
            [name.clone(), cluster, bytes, label(state)]
        });
        let current = inventory.current_archives();
        let describe = |head: &ArchiveHead| {
            let address = head.archive.location.address();
            let is_current = current.iter().any(|known| known.archive.location.address() == address);
            let value = json!({
                "place": address.to_string(), "cluster": head.round.cluster,
                "restorable_time": head.round.restorable_time, "current": is_current,
            });
            let is_replaced = !is_current && head.round.restorable_time.is_some();
            (value, super::archive::describe(head) + if is_replaced { ", which a newer one replaces" } else { "" })
        };
        let (archives, mut lines): (Vec<_>, Vec<_>) = archives.iter().map(describe).unzip();
        if !members.is_empty() {
            lines.push(table(["NAME", "CLUSTER", "SIZE", "STATE"], rows));
        } else if lines.is_empty() {
            lines.push(format!("no backups in {}", location.address()));
        }
        Ok(CommandOutput::new(
            json!({"place": location.address().to_string(), "backups": value, "archives": archives}),
            lines.join("\n"),
        ))
    }
}

fn state(manifest: &BackupManifest) -> String {
    if manifest.recipients.is_empty() { "whole" } else { "whole, encrypted" }.to_owned()
}

/// The state as the table shows it. The JSON output keeps its values, because scripts compare them.
fn label(state: String) -> String {
    match state.as_str() {
        "whole" => "complete".to_owned(),
        "whole, encrypted" => "complete, encrypted".to_owned(),
        INCOMPLETE => "incomplete".to_owned(),
        _ => state,
    }
}
