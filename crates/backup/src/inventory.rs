//! The backups and archives in a location, and which of them are current. `list`, `verify` and `restore` all begin
//! here, so that a verification reads what a restore would choose.

use futures::future::try_join_all;

use crate::archive::{ArchiveRound, ClusterArchive, Successor};
use crate::series::{self, ITSELF, SeriesEntry};
use crate::{BackupError, BackupErrorKind, BackupManifest, CompleteBackup, StoreDirectory};

/// What a location contains, or is.
pub struct Inventory {
    /// The location.
    pub location: StoreDirectory,
    /// The backups, newest first.
    pub backups: Vec<SeriesEntry>,
    /// The archives, newest first.
    pub archives: Vec<ArchiveHead>,
}

/// An archive and its newest intact manifest.
pub struct ArchiveHead {
    /// The archive.
    pub archive: ClusterArchive,
    /// Has no `restorable_time` if the archive is incomplete.
    pub round: ArchiveRound,
    /// The clusters that have replaced its own.
    pub successors: Vec<Successor>,
    /// Whether a successor has deleted its data.
    pub is_expired: bool,
}

impl Inventory {
    /// Reads the manifests.
    pub async fn read(location: StoreDirectory) -> Result<Self, BackupError> {
        let mut backups = series::list_entries(&location).await?;
        let itself = SeriesEntry { name: ITSELF.to_owned(), manifest: location.manifest().await };
        if !matches!(itself.manifest, Ok(None)) {
            backups.insert(0, itself);
        }
        let archives = ArchiveHead::all_in(&location).await?;
        Ok(Self { location, backups, archives })
    }

    /// The newest complete backup of each cluster, newest first, among those for which `is_wanted` is true.
    ///
    /// Fails if the newest of all is damaged, because an older one is no substitute unless the operator names it.
    pub fn current_backups(
        &self,
        is_wanted: impl Fn(&BackupManifest) -> bool,
    ) -> Result<Vec<CompleteBackup>, BackupError> {
        let mut current: Vec<CompleteBackup> = Vec::new();
        for SeriesEntry { name, manifest } in &self.backups {
            match manifest {
                Err(error) if current.is_empty() || error.kind == BackupErrorKind::Failed => return Err(error.clone()),
                Ok(Some(manifest)) if name == ITSELF => {
                    return Ok(vec![CompleteBackup { location: self.location.clone(), manifest: manifest.clone() }]);
                }
                Ok(Some(manifest))
                    if is_wanted(manifest)
                        && current.iter().all(|known| known.manifest.cluster != manifest.cluster) =>
                {
                    let location = self.location.subdirectory(name);
                    current.push(CompleteBackup { location, manifest: manifest.clone() });
                }
                _ => {}
            }
        }
        Ok(current)
    }

    /// The archives that no other one replaces, newest first.
    pub fn current_archives(&self) -> Vec<&ArchiveHead> {
        let is_replaced = |head: &ArchiveHead| self.archives.iter().any(|other| other.replaces(head));
        self.archives.iter().filter(|head| !head.is_expired && !is_replaced(head)).collect()
    }

    /// The error for a location with neither a complete backup nor an archive.
    pub fn empty_error(&self) -> BackupError {
        let successor = self.archives.iter().filter(|head| head.is_expired).find_map(|head| head.successors.last());
        let Some(Successor { cluster, archive, .. }) = successor else {
            return series::no_backup_error(&self.location);
        };
        let message =
            format!("the archive in {} has expired, because cluster {cluster} replaced it", self.location.address());
        let advice = format!("use {}", archive.as_deref().unwrap_or("a backup of that cluster"));
        BackupError::new(BackupErrorKind::NotFound, message, advice)
    }
}

impl ArchiveHead {
    /// Returns the archive at `location`, or the archives in it, newest first.
    pub async fn all_in(location: &StoreDirectory) -> Result<Vec<Self>, BackupError> {
        try_join_all(ClusterArchive::all_in(location).await?.into_iter().map(Self::read)).await
    }

    /// Reads the newest manifest and the marks of an archive.
    pub async fn read(archive: ClusterArchive) -> Result<Self, BackupError> {
        let is_expired = archive.is_expired().await?;
        let round = if is_expired { ArchiveRound::default() } else { archive.newest_round().await? };
        Ok(Self { round, successors: archive.successors().await?, is_expired, archive })
    }

    /// A complete archive replaces a predecessor that is marked or has not grown since, and a successor that is still
    /// incomplete.
    fn replaces(&self, other: &Self) -> bool {
        let last = self.round.predecessors.get(&other.round.archive);
        // A restore that was never released may have been abandoned.
        let last = last.filter(|_| self.round.unreleased_since.is_none());
        let continues_it = last.is_some_and(|last| other.round.number <= *last || !other.successors.is_empty());
        let is_unfinished_successor =
            other.round.restorable_time.is_none() && other.round.predecessors.contains_key(&self.round.archive);
        self.round.restorable_time.is_some() && (continues_it || is_unfinished_successor)
    }
}
