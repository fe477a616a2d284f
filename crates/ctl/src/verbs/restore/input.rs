//! The input of a restore: a backup with its supplement (later opt-outs, merges and erasures), or an archive.

use baton_backup::archive::{ArchiveContents, ClusterArchive};
use baton_backup::{AgeIdentities, BackupPart, CompleteBackup, PieceStream, StoreDirectory};
use baton_wire::pb::admin::v1 as admin;
use futures::stream::{self, StreamExt};

use super::{RestoreArgs, choice};
use crate::verbs::backup::{archive, bar};
use crate::{CliError, CliExit};

pub(super) struct RestoreInput {
    /// The backup or, for an archive, the equivalent backup.
    pub backup: CompleteBackup,
    pub supplement: Option<CompleteBackup>,
    pub archive: Option<ArchiveContents>,
    pub source: admin::RestoreSource,
    identities: AgeIdentities,
}

impl RestoreArgs {
    pub(super) async fn open(
        &self,
        location: StoreDirectory,
        target: &admin::Cluster,
        settings: &admin::Settings,
    ) -> Result<RestoreInput, CliError> {
        if let Some(archive) = archive::choose(&location).await? {
            return self.open_archive(archive, target, settings).await;
        }
        let backup = choice::choose(location, &target.id).await?;
        let identities = self.identity.open(&backup.location, backup.manifest.sample()).await?;
        let source = admin::RestoreSource { rehearsal: self.rehearsal, ..Default::default() };
        Ok(RestoreInput { supplement: backup.supplement().await?, backup, archive: None, source, identities })
    }

    async fn open_archive(
        &self,
        archive: ClusterArchive,
        target: &admin::Cluster,
        settings: &admin::Settings,
    ) -> Result<RestoreInput, CliError> {
        let location = archive.location.clone();
        let address = location.address().clone().absolute().to_string();
        // An interrupted restore continues with the same state, even if the archive has grown.
        let begun = target.restore_source.as_ref().filter(|source| source.archive == address && !self.keys.only_keys);
        let inspection = archive::inspect(&archive, begun.map(|source| source.round)).await?;
        let details = archive::findings(&inspection);
        let advice = if inspection.plan.is_some() {
            "put the original files back, or add --skip-damaged to restore that moment"
        } else {
            "use another archive, or a backup"
        };
        let Some(plan) = inspection.plan.filter(|_| inspection.damage.is_empty() || self.skip_damaged) else {
            return Err(CliError {
                details,
                ..CliError::new(CliExit::Refused, format!("{address} is incomplete"), advice)
            });
        };
        let identities = self.identity.open(&location, plan.samples()).await?;
        let contents = ArchiveContents::load(archive, plan, identities).await?;
        let source = admin::RestoreSource {
            archive: address,
            round: inspection.last_round,
            unadopted_version: contents.unadopted_version().unwrap_or(0),
            rehearsal: self.rehearsal,
        };
        let backup = CompleteBackup { location, manifest: contents.manifest(settings) };
        Ok(RestoreInput {
            backup,
            supplement: None,
            archive: Some(contents),
            source,
            identities: AgeIdentities::default(),
        })
    }
}

impl RestoreInput {
    pub fn pieces(&self, part: &BackupPart) -> PieceStream<'_> {
        match &self.archive {
            Some(contents) => contents.pieces(part),
            None => self.backup.location.pieces(part.files(), &self.identities),
        }
    }

    /// What the supplement adds to a shard or to the documents.
    pub fn supplement_to(&self, part: &BackupPart) -> PieceStream<'_> {
        if let Some((contents, shard)) = self.archive.as_ref().zip(part.shard) {
            return contents.supplement_to(shard);
        }
        let Some(CompleteBackup { location, manifest }) = &self.supplement else {
            return stream::empty().boxed_local();
        };
        let files = manifest.parts.iter().filter(|added| added.shard == part.shard).flat_map(BackupPart::files);
        location.pieces(files.collect(), &self.identities)
    }

    /// Fails if a backup is damaged. In a bucket only the sizes are checked, because its files are verified while they
    /// are restored.
    pub async fn verify_backup(&self) -> Result<(), CliError> {
        let bar = bar(self.backup.manifest.bytes(), "verifying {bar:30} {bytes}/{total_bytes} {eta}");
        for CompleteBackup { location, manifest } in [&self.backup].into_iter().chain(&self.supplement) {
            for file in manifest.parts.iter().flat_map(BackupPart::files) {
                if location.is_local() {
                    location.verify(&file, &|bytes| bar.inc(bytes)).await?;
                } else {
                    location.check_size(&file).await?;
                }
            }
        }
        bar.finish_and_clear();
        Ok(())
    }
}
