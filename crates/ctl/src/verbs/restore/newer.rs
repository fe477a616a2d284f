//! The backups and archives that are newer than the restored backup. An operator restores an older backup if the newest
//! data is damaged or wrong, but the opt-outs and the revocations of keys since then must still apply.

use std::cmp::Reverse;

use baton_backup::archive::{ArchiveContents, ClusterArchive, link_key_in, only_suppression_list};
use baton_backup::series::{self, SeriesEntry};
use baton_backup::{
    AgeIdentities, ArchiveHead, BackupManifest, BackupPart, CompleteBackup, PieceStream, S3Config, StoreDirectory,
};
use baton_wire::pb::admin::v1::PieceOrigin;
use futures::stream::{self, StreamExt};
use jiff::Timestamp;

use crate::backup::IdentityArgs;
use crate::verbs::backup::archive;
use crate::{CliError, CliExit};

/// A backup, a supplement or an archive whose documents and keys are intact.
pub(super) struct NewerBackup {
    /// The backup or, for an archive, the equivalent backup.
    pub backup: CompleteBackup,
    pub archive: Option<ArchiveContents>,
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
                && let Err(failure) = check_related(than, &backup, None, identity).await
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

    /// Like [`Self::find`], for an archive that ends after `after`. It is next to the restored backup, or one of the
    /// `successors`.
    pub async fn find_archive(
        than: &CompleteBackup,
        after: &BackupManifest,
        mut successors: Vec<ArchiveHead>,
        identity: &IdentityArgs,
        server: &S3Config,
        format: u32,
        warnings: &mut Vec<String>,
    ) -> Option<Self> {
        let mut skip = |cause: &str| {
            warnings.push(format!("skipped erasures, opt-outs and revoked keys of a newer archive: {cause}"));
        };
        let after = after.time.or(after.parts.iter().map(|part| part.at).max());
        let others = archives_next_to(than, server).await.inspect_err(|failure| skip(&failure.message));
        for other in others.unwrap_or_default().into_iter().filter(|other| other.round.restorable_time > after) {
            let address = other.archive.location.address();
            if other.round.cluster == than.manifest.cluster {
                successors.push(other);
            } else if successors.iter().all(|named| named.round.archive != other.round.archive) {
                skip(&format!("{address} is of another cluster: if that replaced this one, add --erasures {address}"));
            }
        }
        successors.retain(|it| it.round.restorable_time > after);
        successors.sort_by_key(|it| Reverse(it.round.restorable_time));
        for ArchiveHead { archive, round } in successors {
            if round.rows_format > format {
                skip(&format!("{} needs data format {}", archive.location.address(), round.rows_format));
                continue;
            }
            match Self::open_archive(archive, than, after, identity, &mut skip).await {
                Ok(None) => {}
                Ok(found) => return found,
                Err(failure) => skip(&failure.message),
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
        self.base.iter().chain([&self.backup]).flat_map(move |CompleteBackup { location, manifest }| {
            (0..).zip(manifest.shards()).map(move |(position, id)| {
                let parts = manifest.parts.iter().filter(move |part| part.shard == Some(id));
                let pieces = match &self.archive {
                    Some(contents) => {
                        let rows = stream::iter(parts).flat_map(|part| contents.pieces(part));
                        rows.chain(contents.supplement_to(id)).boxed_local()
                    }
                    None => location.pieces(parts.flat_map(BackupPart::files).collect(), &self.identities),
                };
                (PieceOrigin { shard: position, shard_count: manifest.shard_count }, pieces)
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
        Ok(Self { backup, archive: None, base, identities })
    }

    /// Reads the archive as far as it is intact. Returns `None` if that is no later than `after`.
    async fn open_archive(
        archive: ClusterArchive,
        than: &CompleteBackup,
        after: Option<Timestamp>,
        identity: &IdentityArgs,
        skip: &mut impl FnMut(&str),
    ) -> Result<Option<Self>, CliError> {
        let location = archive.location.clone();
        let inspection = archive::inspect(&archive, None).await?;
        if inspection.plan.is_none() || !inspection.damage.is_empty() {
            skip(&format!("{} is incomplete: {}", location.address(), archive::findings(&inspection).join("; ")));
        }
        let Some(plan) = inspection.plan.filter(|plan| Some(plan.restorable_time) > after) else { return Ok(None) };
        let identities = identity.open(&location, plan.samples()).await?;
        let contents = ArchiveContents::load(archive, plan, identities).await?;
        let backup = CompleteBackup { location, manifest: contents.manifest()? };
        // Unrelated clusters can be configured with the same id.
        check_related(than, &backup, Some(&contents), identity).await?;
        Ok(Some(Self { backup, archive: Some(contents), base: None, identities: AgeIdentities::default() }))
    }

    fn pieces(&self, part: &BackupPart) -> PieceStream<'_> {
        match &self.archive {
            Some(contents) => contents.pieces(part),
            None => self.backup.location.pieces(part.files(), &self.identities),
        }
    }
}

async fn archives_next_to(backup: &CompleteBackup, server: &S3Config) -> Result<Vec<ArchiveHead>, CliError> {
    let Some(parent) = series::parent(backup.location.address()) else { return Ok(Vec::new()) };
    Ok(ArchiveHead::all_in(&StoreDirectory::open(&parent, server).await?).await?)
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

/// Fails unless one of the two clusters descends from the other, or both from a third. `other` may stand for an
/// `archive`.
async fn check_related(
    one: &CompleteBackup,
    other: &CompleteBackup,
    archive: Option<&ArchiveContents>,
    identity: &IdentityArgs,
) -> Result<(), CliError> {
    let mut keys = Vec::new();
    for (backup, archive) in [(one, None), (other, archive)] {
        let key = if let Some(contents) = archive {
            link_key_in(stream::iter(documents(backup)).flat_map(|part| contents.pieces(part)).boxed_local()).await?
        } else {
            let identities = identity.open(&backup.location, backup.manifest.sample()).await?;
            let files = documents(backup).flat_map(BackupPart::files).collect();
            link_key_in(backup.location.pieces(files, &identities)).await?
        };
        keys.push(key);
    }
    if keys[0].is_some() && keys[0] == keys[1] {
        return Ok(());
    }
    Err(CliError::new(CliExit::Refused, format!("{} is of an unrelated cluster", other.location.address()), ""))
}

fn documents(backup: &CompleteBackup) -> impl Iterator<Item = &BackupPart> {
    backup.manifest.parts.iter().filter(|part| part.shard.is_none())
}
