//! Chooses the backup to restore. It never guesses between clusters, and never takes a backup of the empty target.

use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use jiff::Timestamp;

use crate::{CliError, CliExit, ClusterConnection};
use baton_backup::series::{self, SeriesEntry};
use baton_backup::{BackupManifest, CompleteBackup, StoreDirectory};

/// Returns the backup at the location, or the newest one in it. `target` is the id of the cluster to restore into.
pub(super) async fn choose(location: StoreDirectory, target: &str) -> Result<CompleteBackup, CliError> {
    let members =
        if location.manifest().await?.is_some() { Vec::new() } else { series::list_entries(&location).await? };
    let mut newest: Vec<CompleteBackup> = Vec::new();
    for SeriesEntry { name, manifest } in members {
        match manifest.map_err(CliError::from) {
            // An older backup is no substitute for a damaged one unless the operator names it.
            Err(failure) if newest.is_empty() || failure.exit != CliExit::Refused => return Err(failure),
            Ok(Some(manifest))
                if !may_be_of_target(&manifest, target)
                    && newest.iter().all(|known| known.manifest.cluster != manifest.cluster) =>
            {
                newest.push(CompleteBackup { location: location.subdirectory(&name), manifest });
            }
            _ => {}
        }
    }
    if newest.len() > 1 {
        return Err(ambiguity_error(&location, &newest));
    }
    match newest.pop() {
        Some(backup) => Ok(backup),
        None => Ok(series::newest(location).await?),
    }
}

/// Fails if the backup was taken of the target while it waited for its restore.
pub(super) async fn refuse_backup_of_target(
    backup: &CompleteBackup,
    connection: &ClusterConnection,
    target: &str,
) -> Result<(), CliError> {
    let taken_at = backup.manifest.parts.iter().map(|part| part.at).max();
    if may_be_of_target(&backup.manifest, target) && taken_at >= initialised_at(connection).await? {
        let message = format!("{} is a backup of this cluster before its restore", backup.location.address());
        return Err(CliError::new(
            CliExit::Refused,
            message,
            "pass a backup of the old cluster: see `baton backup list`",
        ));
    }
    Ok(())
}

/// The id alone proves nothing, because a new cluster may be configured with the `cluster.id` of the lost one.
fn may_be_of_target(manifest: &BackupManifest, target: &str) -> bool {
    manifest.cluster == target && manifest.is_blank()
}

fn ambiguity_error(location: &StoreDirectory, newest: &[CompleteBackup]) -> CliError {
    let line = |CompleteBackup { location, manifest }: &CompleteBackup| {
        let blank = if manifest.is_blank() { ", which was empty" } else { "" };
        format!("{} is the newest backup of cluster {}{blank}", location.address(), manifest.cluster)
    };
    let message = format!("{} has backups of {} different clusters", location.address(), newest.len());
    let failure = CliError::new(CliExit::Refused, message, "run the command again with the path of one backup");
    CliError { details: newest.iter().map(line).collect(), ..failure }
}

/// When the cluster was initialised, if that is among the newest entries of its audit log.
async fn initialised_at(connection: &ClusterConnection) -> Result<Option<Timestamp>, CliError> {
    let call = async |node: baton_client::Node, request| node.cluster().get_audit_log(request).await;
    let log = connection.client().ask(admin::GetAuditLogRequest::default(), call).await?;
    Ok(log.entries.into_iter().find(|entry| entry.number == 1).and_then(|entry| instant::from_pb(entry.at?).ok()))
}
