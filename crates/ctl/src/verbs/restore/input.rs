//! The input of a restore: a backup with its supplement (later opt-outs, merges and erasures), or an archive.

use baton_backup::archive::{ArchiveContents, ClusterArchive};
use baton_backup::{
    AgeIdentities, BackupManifest, BackupPart, CompleteBackup, Inventory, PieceStream, S3Config, StoreDirectory,
    StoredSettings,
};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use futures::stream::{self, StreamExt, TryStreamExt};

use super::RestoreArgs;
use super::choice::{self, RestoreChoice};
use super::newer::NewerBackup;
use crate::verbs::backup::{archive, bar};
use crate::{CliError, CliExit};

/// The default of `Settings.erase_deadline_ms`, which is seven days.
const ERASE_DEADLINE_DEFAULT_MS: i64 = 7 * 24 * 3_600_000;

pub(super) struct RestoreInput {
    /// The backup or, for an archive, the equivalent backup.
    pub backup: CompleteBackup,
    pub supplement: Option<CompleteBackup>,
    /// A later backup or archive of the same cluster or of its successor, whose opt-outs and keys apply.
    pub newer: Option<NewerBackup>,
    /// Describes the later backups and archives that cannot be used.
    pub warnings: Vec<String>,
    pub archive: Option<ArchiveContents>,
    pub source: admin::RestoreSource,
    identities: AgeIdentities,
}

impl RestoreArgs {
    pub(super) async fn open(
        &self,
        location: StoreDirectory,
        server: &S3Config,
        target: &admin::Cluster,
    ) -> Result<RestoreInput, CliError> {
        let mut input = match choice::choose(&Inventory::read(location).await?, &target.id)? {
            RestoreChoice::Backup(backup) => self.open_backup(*backup, server, target).await?,
            RestoreChoice::Archive(archive) => self.open_archive(archive, target).await?,
        };
        let used = input.newer.as_ref().map_or(&input.backup, |newer| &newer.backup).location.address().to_string();
        for named in self.erasures.named_sources(server).await?.1 {
            let address = named.archive.location.address().to_string();
            if address != used {
                input.warnings.push(format!("did not use the erasures and opt-outs in {address}, but those in {used}"));
            }
        }
        input.source.rehearsal = self.rehearsal;
        input.source.restored_time = input.backup.manifest.time.map(instant::to_pb);
        Ok(input)
    }

    async fn open_backup(
        &self,
        backup: CompleteBackup,
        server: &S3Config,
        target: &admin::Cluster,
    ) -> Result<RestoreInput, CliError> {
        let identities = self.identity.open(&backup.location, backup.manifest.sample()).await?;
        let mut source = admin::RestoreSource::default();
        if target.restore_wait() == admin::RestoreWait::Requested {
            source.archive = backup.location.address().clone().absolute().to_string();
            // A broadcast of this version may not have reached all customers yet.
            source.unadopted_version = backup.manifest.definitions_version();
        }
        let mut warnings = Vec::new();
        let (backups, archives) = self.erasures.named_sources(server).await?;
        let identity = &self.identity;
        let newer = NewerBackup::find(&backup, backups, identity, server, target.format, &mut warnings).await;
        let supplement = backup.supplement().await?;
        let newest = &newer.as_ref().map(|newer| &newer.backup).or(supplement.as_ref()).unwrap_or(&backup).manifest;
        let archive =
            NewerBackup::find_archive(&backup, newest, archives, identity, server, target.format, &mut warnings);
        let newer = Box::pin(archive).await.or(newer);
        Ok(RestoreInput { backup, supplement, newer, warnings, archive: None, source, identities })
    }

    async fn open_archive(&self, archive: ClusterArchive, target: &admin::Cluster) -> Result<RestoreInput, CliError> {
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
            ..Default::default()
        };
        let backup = CompleteBackup { location, manifest: contents.manifest()? };
        Ok(RestoreInput {
            backup,
            supplement: None,
            newer: None,
            warnings: Vec::new(),
            archive: Some(contents),
            source,
            identities: AgeIdentities::default(),
        })
    }
}

impl RestoreInput {
    /// Whether the restore ends in a catch-up that only `baton cluster release` finishes.
    pub fn waits_for_release(&self) -> bool {
        !self.source.archive.is_empty()
    }

    /// The request that gives the cluster the backup's settings, unless it has them.
    pub async fn changed_settings(
        &self,
        target: &admin::Settings,
    ) -> Result<Option<admin::SetSettingsRequest>, CliError> {
        let mut request = self.settings().await?.changes(target).unwrap_or_default();
        // This restore takes effect at once, so it must not undo what the operator has set in the new cluster.
        if !self.waits_for_release() {
            request.erase_days.take_if(|_| target.erase_deadline_ms != ERASE_DEADLINE_DEFAULT_MS);
            request.visitor_days.take_if(|_| target.visitor_retention_ms != 0);
            request.silent_days.take_if(|_| target.silent_retention_ms != 0);
            request.merge_blocked_ids.take_if(|_| !target.merge_blocked_ids.is_empty());
        }
        Ok((request != admin::SetSettingsRequest::default()).then_some(request))
    }

    /// The newest settings: those of the supplement, or else of the backup.
    async fn settings(&self) -> Result<StoredSettings, CliError> {
        let Some(file) = self.newest(|manifest| manifest.all_settings.as_ref()) else {
            return Ok(self.backup.manifest.settings.clone());
        };
        let pieces: Vec<_> = file.try_collect().await?;
        serde_json::from_slice(&pieces.concat()).map_err(|error| {
            let message = format!("cannot read the settings of the backup: {error}");
            CliError::new(CliExit::Refused, message, "use the version of Baton that wrote it")
        })
    }

    /// The newest keys, so that a key which was revoked before the supplement stays revoked.
    pub fn keys(&self, part: &BackupPart) -> PieceStream<'_> {
        let of_backup = self.newest(|manifest| manifest.keys.as_ref()).filter(|_| self.archive.is_none());
        self.newer.as_ref().and_then(NewerBackup::keys).or(of_backup).unwrap_or_else(|| self.pieces(part))
    }

    fn newest(&self, part: fn(&BackupManifest) -> Option<&BackupPart>) -> Option<PieceStream<'_>> {
        let mut newest_first = self.supplement.iter().chain([&self.backup]);
        newest_first.find_map(|one| Some(one.location.pieces(part(&one.manifest)?.files(), &self.identities)))
    }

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
        let newer = self.newer.as_ref().filter(|_| part.shard.is_none());
        let later = stream::iter(newer).flat_map(NewerBackup::suppression_list);
        let Some(CompleteBackup { location, manifest }) = &self.supplement else { return later.boxed_local() };
        let files = manifest.parts.iter().filter(|added| added.shard == part.shard).flat_map(BackupPart::files);
        location.pieces(files.collect(), &self.identities).chain(later).boxed_local()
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
