//! A series of backups in one location, each in a directory that is named by its time. Other directories are ignored.

use futures::future::ready;
use futures::{StreamExt, stream};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::{BackupManifest, StoreDirectory};
use crate::{BackupError, BackupErrorKind};

/// The format of directory names: UTC, without characters that are special to file systems or shells. Names sort by
/// time.
pub(crate) const NAME_FORMAT: &str = "%Y-%m-%dT%H-%M-%SZ";

/// The name of a backup that is the location itself.
pub(crate) const ITSELF: &str = ".";

/// How many manifests are read at a time.
const READS_AT_ONCE: usize = 8;

/// How many backups are searched for one whose files can be reused. Older ones have few unchanged shards.
const LOOK_BACK_MAX: usize = 16;

/// One directory of a series.
pub struct SeriesEntry {
    /// The name of the directory.
    pub name: String,
    /// `None` if the backup is incomplete, and an error if it is damaged.
    pub manifest: Result<Option<BackupManifest>, BackupError>,
}

/// A backup whose manifest has been written.
#[derive(Clone)]
pub struct CompleteBackup {
    /// Its directory.
    pub location: StoreDirectory,
    /// Its contents.
    pub manifest: BackupManifest,
}

impl CompleteBackup {
    /// Returns the location of its supplements. Each has the data that no service can send again, such as opt-outs,
    /// from the backup up to its own time.
    pub fn supplements(&self) -> StoreDirectory {
        self.location.subdirectory("supplements")
    }

    /// The newest supplement.
    pub async fn supplement(&self) -> Result<Option<Self>, BackupError> {
        match newest(self.supplements()).await {
            Err(error) if error.kind == BackupErrorKind::NotFound => Ok(None),
            newest => newest.map(Some),
        }
    }
}

/// Returns the directory for a backup that begins now. Its name sorts after all others, even within one second or if a
/// clock was ahead, because `--keep` would otherwise delete the backup that was just taken.
pub async fn next_directory(location: &StoreDirectory, now: Timestamp) -> Result<StoreDirectory, BackupError> {
    if location.manifest().await?.is_some() {
        let message = format!("{} is itself a backup", location.address());
        return Err(BackupError::usage(message, "pass its parent directory, or a different location"));
    }
    let newest = names(location).await?.first().and_then(|name| DateTime::strptime(NAME_FORMAT, name).ok());
    let after = newest.and_then(|newest| newest.checked_add(SignedDuration::from_secs(1)).ok());
    let time = TimeZone::UTC.to_datetime(now).max(after.unwrap_or(DateTime::MIN));
    Ok(location.subdirectory(&time.strftime(NAME_FORMAT).to_string()))
}

/// Lists the series, newest first.
pub async fn list_entries(location: &StoreDirectory) -> Result<Vec<SeriesEntry>, BackupError> {
    let read = |name: String| async move {
        let member = location.subdirectory(&name);
        let manifest = member.manifest().await;
        let is_gone = matches!(manifest, Ok(None)) && matches!(member.is_empty().await, Ok(true));
        (!is_gone).then_some(SeriesEntry { name, manifest })
    };
    Ok(stream::iter(names(location).await?).map(read).buffered(READS_AT_ONCE).filter_map(ready).collect().await)
}

/// Returns the backup at the location, or the newest complete one in it.
pub async fn newest(location: StoreDirectory) -> Result<CompleteBackup, BackupError> {
    if let Some(manifest) = location.manifest().await? {
        return Ok(CompleteBackup { location, manifest });
    }
    for name in names(&location).await? {
        let location = location.subdirectory(&name);
        if let Some(manifest) = location.manifest().await? {
            return Ok(CompleteBackup { location, manifest });
        }
    }
    Err(no_backup_error(&location))
}

pub(crate) fn no_backup_error(location: &StoreDirectory) -> BackupError {
    BackupError::new(
        BackupErrorKind::NotFound,
        format!("{} is not a backup, or is incomplete: it has no manifest.json", location.address()),
        "pass the location that was given to `baton backup`; `baton backup list` shows its contents",
    )
}

/// Returns the newest complete backup of a cluster. Skips unreadable backups.
pub async fn newest_for_cluster(location: &StoreDirectory, cluster: &str) -> Option<CompleteBackup> {
    for name in names(location).await.ok()?.into_iter().take(LOOK_BACK_MAX) {
        let location = location.subdirectory(&name);
        if let Ok(Some(manifest)) = location.manifest().await
            && manifest.cluster == cluster
        {
            return Some(CompleteBackup { location, manifest });
        }
    }
    None
}

/// Deletes all but the newest `keep` backups of the cluster of `newest`, and older incomplete ones. Returns their
/// names.
///
/// [Blank](BackupManifest::is_blank) backups never displace others, because a new cluster may be configured with the id
/// of the lost one.
pub async fn delete_older(
    location: &StoreDirectory,
    newest: &BackupManifest,
    keep: usize,
) -> Result<Vec<String>, BackupError> {
    let mut kept = 0;
    let mut older = Vec::new();
    for SeriesEntry { name, manifest } in list_entries(location).await? {
        match manifest {
            Ok(Some(manifest)) if manifest.cluster != newest.cluster || (newest.is_blank() && !manifest.is_blank()) => {
            }
            Ok(Some(manifest)) if kept < keep => kept += usize::from(manifest.is_blank() == newest.is_blank()),
            Ok(_) if kept == keep => older.push(name),
            Ok(_) | Err(_) => {}
        }
    }
    for name in &older {
        location.subdirectory(name).delete().await?;
    }
    Ok(older)
}

/// Returns the directory of the backup with this name.
pub(crate) fn member(location: &StoreDirectory, name: &str) -> StoreDirectory {
    if name == ITSELF { location.clone() } else { location.subdirectory(name) }
}

/// Returns the time that a name in [`NAME_FORMAT`] states.
pub(crate) fn parse_name(name: &str) -> Option<Timestamp> {
    TimeZone::UTC.to_timestamp(DateTime::strptime(NAME_FORMAT, name).ok()?).ok()
}

async fn names(location: &StoreDirectory) -> Result<Vec<String>, BackupError> {
    let mut names = location.subdirectories().await?;
    names.retain(|name| parse_name(name).is_some());
    names.sort_unstable_by(|one, other| other.cmp(one));
    Ok(names)
}
