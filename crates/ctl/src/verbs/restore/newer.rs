//! The backups that are newer than the restored one. An operator restores an older backup if the newest is damaged or
//! has bad data, but the opt-outs and the revocations of keys since then must still apply.

use baton_backup::archive::only_suppression_list;
use baton_backup::series::{self, SeriesEntry};
use baton_backup::{AgeIdentities, BackupPart, CompleteBackup, PieceStream, S3Config, StoreDirectory};
use futures::stream::{self, StreamExt};

use crate::CliError;
use crate::backup::IdentityArgs;

/// A backup or a supplement whose documents and keys are intact.
pub(super) struct NewerBackup {
    pub backup: CompleteBackup,
    identities: AgeIdentities,
}

impl NewerBackup {
    /// Returns the newest one of the same cluster that a cluster with this data format can use.
    pub async fn find(than: &CompleteBackup, identity: &IdentityArgs, server: &S3Config, format: u32) -> Option<Self> {
        // If the restored backup was renamed, its position among the others says nothing.
        let taken_at = |it: &CompleteBackup| (it.manifest.time, it.manifest.parts.iter().map(|part| part.at).max());
        let others = newer_backups(than, server).await.ok()?.into_iter().flatten();
        for backup in others.filter(|other| taken_at(other) >= taken_at(than)) {
            let manifest = &backup.manifest;
            if manifest.cluster != than.manifest.cluster || manifest.is_blank() || manifest.rows_format > format {
                continue;
            }
            for candidate in backup.supplement().await.ok().flatten().into_iter().chain([backup]) {
                if let Ok(intact) = Self::open(candidate, identity).await {
                    return Some(intact);
                }
            }
        }
        None
    }

    pub fn suppression_list(&self) -> PieceStream<'_> {
        let pieces = |part| self.pieces(part);
        only_suppression_list(stream::iter(documents(&self.backup)).flat_map(pieces).boxed_local())
    }

    pub fn keys(&self) -> Option<PieceStream<'_>> {
        self.backup.manifest.keys.as_ref().map(|part| self.pieces(part))
    }

    async fn open(backup: CompleteBackup, identity: &IdentityArgs) -> Result<Self, CliError> {
        let identities = identity.open(&backup.location, backup.manifest.sample()).await?;
        for file in documents(&backup).chain(&backup.manifest.keys).flat_map(BackupPart::files) {
            backup.location.verify(&file, &|_| ()).await?;
        }
        Ok(Self { backup, identities })
    }

    fn pieces(&self, part: &BackupPart) -> PieceStream<'_> {
        self.backup.location.pieces(part.files(), &self.identities)
    }
}

/// The backups next to this one that were taken after it, newest first.
pub(super) async fn newer_backups(
    than: &CompleteBackup,
    server: &S3Config,
) -> Result<Vec<Result<CompleteBackup, CliError>>, CliError> {
    let Some(parent) = series::parent(than.location.address()) else { return Ok(Vec::new()) };
    let location = StoreDirectory::open(&parent, server).await?;
    let whole = |SeriesEntry { name, manifest }| {
        manifest
            .map(|it| Some(CompleteBackup { location: location.subdirectory(&name), manifest: it? }))
            .map_err(CliError::from)
            .transpose()
    };
    let is_newer = |backup: &Result<CompleteBackup, CliError>| {
        !backup.as_ref().is_ok_and(|backup| backup.manifest.id == than.manifest.id)
    };
    Ok(series::list_entries(&location).await?.into_iter().filter_map(whole).take_while(is_newer).collect())
}

fn documents(backup: &CompleteBackup) -> impl Iterator<Item = &BackupPart> {
    backup.manifest.parts.iter().filter(|part| part.shard.is_none())
}
