//! The backups that are newer than the restored one. An operator restores an older backup if the newest is damaged or
//! has bad data, but the opt-outs and the revocations of keys since then must still apply.

use std::cmp::Reverse;

use baton_backup::archive::{link_key_in, only_suppression_list};
use baton_backup::series::{self, SeriesEntry};
use baton_backup::{AgeIdentities, BackupPart, CompleteBackup, PieceStream, S3Config, StoreDirectory};
use baton_wire::pb::admin::v1::PieceOrigin;
use futures::stream::{self, StreamExt};

use crate::backup::IdentityArgs;
use crate::{CliError, CliExit};

/// A backup or a supplement whose documents and keys are intact.
pub(super) struct NewerBackup {
    pub backup: CompleteBackup,
    /// If it is a supplement, the backup that it belongs to.
    base: Option<CompleteBackup>,
    identities: AgeIdentities,
}

impl NewerBackup {
    /// Returns the newest one that a cluster with this data format can use. It is of the same cluster, or one of the
    /// `successors`, which the operator has named. Adds a warning for each that it skips.
    pub async fn find(
        than: &CompleteBackup,
        mut successors: Vec<CompleteBackup>,
        identity: &IdentityArgs,
        server: &S3Config,
        format: u32,
        warnings: &mut Vec<String>,
    ) -> Option<Self> {
        let mut skip = |cause: &str| {
            warnings.push(format!("skipped the opt-outs and the revoked keys of a newer backup: {cause}"));
        };
        // If the restored backup was renamed, its position among the others says nothing.
        let taken_at = |it: &CompleteBackup| (it.manifest.time, it.manifest.parts.iter().map(|part| part.at).max());
        let others = newer_backups(than, server).await.unwrap_or_default().into_iter().flatten();
        successors.extend(others.filter(|other| other.manifest.cluster == than.manifest.cluster));
        successors.retain(|it| {
            it.manifest.id != than.manifest.id && !it.manifest.is_blank() && taken_at(it) >= taken_at(than)
        });
        successors.sort_by_key(|it| Reverse(taken_at(it)));
        for backup in successors {
            let manifest = &backup.manifest;
            if manifest.rows_format > format {
                skip(&format!("{} needs data format {}", backup.location.address(), manifest.rows_format));
                continue;
            }
            if manifest.cluster != than.manifest.cluster
                && let Err(failure) = check_related(than, &backup, identity).await
            {
                skip(&failure.message);
                continue;
            }
            let supplement = backup.supplement().await.inspect_err(|error| skip(&error.to_string()));
            let supplement = supplement.ok().flatten().map(|supplement| (supplement, Some(backup.clone())));
            for (candidate, base) in supplement.into_iter().chain([(backup, None)]) {
                match Self::open(candidate, base, identity).await {
                    Ok(intact) => return Some(intact),
                    Err(failure) => skip(&failure.message),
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

    /// Its shards, with those of the backup that it supplements. Their files are verified only while they are read.
    pub fn shards(&self) -> impl Iterator<Item = (PieceOrigin, PieceStream<'_>)> {
        self.base.iter().chain([&self.backup]).flat_map(|CompleteBackup { location, manifest }| {
            (0..).zip(manifest.shards()).map(|(position, id)| {
                let files = manifest.parts.iter().filter(|part| part.shard == Some(id)).flat_map(BackupPart::files);
                let origin = PieceOrigin { shard: position, shard_count: manifest.shard_count };
                (origin, location.pieces(files.collect(), &self.identities))
            })
        })
    }

    async fn open(
        backup: CompleteBackup,
        base: Option<CompleteBackup>,
        identity: &IdentityArgs,
    ) -> Result<Self, CliError> {
        let identities = identity.open(&backup.location, backup.manifest.sample()).await?;
        for file in documents(&backup).chain(&backup.manifest.keys).flat_map(BackupPart::files) {
            backup.location.verify(&file, &|_| ()).await?;
        }
        Ok(Self { backup, base, identities })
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

/// Fails unless one of the two clusters descends from the other, or both from a third.
async fn check_related(one: &CompleteBackup, other: &CompleteBackup, identity: &IdentityArgs) -> Result<(), CliError> {
    let mut keys = Vec::new();
    for backup in [one, other] {
        let identities = identity.open(&backup.location, backup.manifest.sample()).await?;
        let files = documents(backup).flat_map(BackupPart::files).collect();
        keys.push(link_key_in(backup.location.pieces(files, &identities)).await?);
    }
    if keys[0].is_some() && keys[0] == keys[1] {
        return Ok(());
    }
    Err(CliError::new(CliExit::Refused, format!("{} is of an unrelated cluster", other.location.address()), ""))
}

fn documents(backup: &CompleteBackup) -> impl Iterator<Item = &BackupPart> {
    backup.manifest.parts.iter().filter(|part| part.shard.is_none())
}
