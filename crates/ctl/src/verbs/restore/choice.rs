//! Chooses the backup or archive to restore. It never guesses between several, and never takes a backup of the empty
//! target.

use baton_backup::archive::ClusterArchive;
use baton_backup::{BackupManifest, CompleteBackup, Inventory};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use jiff::Timestamp;

use crate::verbs::backup::archive;
use crate::{CliError, CliExit, ClusterConnection};

/// What a restore reads.
pub(super) enum RestoreChoice {
    Backup(Box<CompleteBackup>),
    Archive(ClusterArchive),
}

/// Returns the only current backup or archive. `target` is the id of the cluster to restore into.
pub(super) fn choose(inventory: &Inventory, target: &str) -> Result<RestoreChoice, CliError> {
    let archives = inventory.current_archives();
    let mut backups = match inventory.current_backups(|manifest| !may_be_of_target(manifest, target)) {
        Err(_) if !archives.is_empty() => Vec::new(),
        backups => backups?,
    };
    if archives.is_empty() && backups.is_empty() {
        // An empty backup may be that of a predecessor with the same id.
        backups.extend(inventory.current_backups(|_| true)?.into_iter().next());
    }
    match (&archives[..], backups.len()) {
        ([head], 0) => return Ok(RestoreChoice::Archive(head.archive.clone())),
        ([], 0 | 1) => {
            return Ok(RestoreChoice::Backup(Box::new(backups.pop().ok_or_else(|| inventory.empty_error())?)));
        }
        _ => {}
    }
    let address = inventory.location.address();
    let message = if archives.is_empty() {
        format!("{address} has backups of {} different clusters", backups.len())
    } else {
        format!("{address} has more than one archive or backup")
    };
    Err(CliError {
        details: archives.into_iter().map(archive::describe).chain(backups.iter().map(describe_backup)).collect(),
        ..CliError::new(CliExit::Refused, message, "run the command again with the path of one of them")
    })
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

fn describe_backup(CompleteBackup { location, manifest }: &CompleteBackup) -> String {
    let blank = if manifest.is_blank() { ", which was empty" } else { "" };
    format!("{} is the newest backup of cluster {}{blank}", location.address(), manifest.cluster)
}

/// When the cluster was initialised, if that is among the newest entries of its audit log.
async fn initialised_at(connection: &ClusterConnection) -> Result<Option<Timestamp>, CliError> {
    let call = async |node: baton_client::Node, request| node.cluster().get_audit_log(request).await;
    let log = connection.client().ask(admin::GetAuditLogRequest::default(), call).await?;
    Ok(log.entries.into_iter().find(|entry| entry.number == 1).and_then(|entry| instant::from_pb(entry.at?).ok()))
}
