//! One copy of a cluster's data: a backup, a supplement or an archive, all read in the same way.

use baton_storage::records::{LinkKey, take_link_key};
use futures::stream::{self, StreamExt, TryStreamExt};
use jiff::Timestamp;

use crate::archive::rows::{decode_error, from_pieces};
use crate::archive::{ArchiveContents, ClusterArchive, RestorePlan};
use crate::{AgeIdentities, BackupError, BackupManifest, BackupPart, CompleteBackup, IdentityFile, PieceStream};

/// A backup, a supplement or an archive that is open for reading.
pub struct DataCopy {
    /// The backup or, for an archive, the equivalent backup.
    pub backup: CompleteBackup,
    pub(super) archive: Option<ArchiveContents>,
    /// A supplement has only the changes since its backup.
    pub(super) is_supplement: bool,
    identities: AgeIdentities,
    time: Timestamp,
}

impl DataCopy {
    /// Opens a backup.
    pub async fn from_backup(backup: CompleteBackup, identity: &IdentityFile) -> Result<Self, BackupError> {
        let identities = identity.open(&backup.location, backup.manifest.sample()).await?;
        Ok(Self { time: backup.manifest.taken_at(), backup, archive: None, is_supplement: false, identities })
    }

    /// Opens an archive, and sorts its log in `TMPDIR`.
    pub async fn from_archive(
        archive: ClusterArchive,
        plan: RestorePlan,
        identity: &IdentityFile,
    ) -> Result<Self, BackupError> {
        let location = archive.location.clone();
        let identities = identity.open(&location, plan.samples()).await?;
        // The suppression list and the keys also have the changes after a damaged file.
        let time = plan.newest.time;
        let contents = ArchiveContents::load(archive, plan, identities).await?;
        let backup = CompleteBackup { location, manifest: contents.manifest()? };
        Ok(Self { backup, archive: Some(contents), is_supplement: false, identities: AgeIdentities::default(), time })
    }

    /// Its contents.
    pub fn manifest(&self) -> &BackupManifest {
        &self.backup.manifest
    }

    /// Where it is, regardless of the working directory.
    pub fn address(&self) -> String {
        self.backup.location.address().clone().absolute().to_string()
    }

    /// The last round that is read of an archive.
    pub fn last_round(&self) -> Option<u64> {
        self.archive.as_ref().map(|contents| contents.plan.newest.number)
    }

    /// The version of the documents that may not have reached all customers yet, as during a broadcast, or 0.
    pub fn unadopted_version(&self) -> u64 {
        match &self.archive {
            Some(contents) => contents.unadopted_version().unwrap_or(0),
            None => self.manifest().definitions_version(),
        }
    }

    /// It has the opt-outs, erasures and keys of its cluster up to this time.
    pub fn time(&self) -> Timestamp {
        self.time
    }

    /// Set if its cluster was never released, and so lacks what another one acknowledged after this time.
    pub(super) fn unreleased_since(&self) -> Option<Timestamp> {
        self.archive.as_ref()?.plan.newest.unreleased_since
    }

    /// A key that it lacks was revoked if it was created before this time.
    pub(super) fn keys_time(&self) -> Timestamp {
        let is_behind = self.archive.as_ref().is_some_and(|contents| contents.plan.newest.is_behind);
        self.unreleased_since().filter(|_| is_behind).unwrap_or(self.time)
    }

    /// The pieces of one of its parts.
    pub fn pieces(&self, part: &BackupPart) -> PieceStream<'_> {
        match &self.archive {
            Some(contents) => contents.pieces(part),
            None => self.backup.location.pieces(part.files(), &self.identities),
        }
    }

    /// The pieces of a shard or, for `None`, of the documents.
    pub(super) fn pieces_of(&self, shard: Option<u32>) -> PieceStream<'_> {
        let parts = self.manifest().parts.iter().filter(move |part| part.shard == shard);
        stream::iter(parts).flat_map(|part| self.pieces(part)).boxed_local()
    }

    /// The statements of recipients that an archive has from after the end of a shard's intact changes.
    pub(super) fn late_statements(&self, shard: u32) -> PieceStream<'_> {
        stream::iter(&self.archive).flat_map(move |contents| contents.supplement_to(shard)).boxed_local()
    }

    /// Opens the supplement of a backup.
    pub(super) async fn supplement(&self, identity: &IdentityFile) -> Result<Option<Self>, BackupError> {
        if self.archive.is_some() {
            return Ok(None);
        }
        let Some(supplement) = self.backup.supplement().await? else { return Ok(None) };
        let time = supplement.location.address().time_in_name().unwrap_or_default().max(self.time);
        Ok(Some(Self { is_supplement: true, time, ..Self::from_backup(supplement, identity).await? }))
    }

    /// Fails unless the files with the suppression list and the keys of a backup are intact.
    pub(super) async fn verify_list_and_keys(&self) -> Result<(), BackupError> {
        let documents = self.manifest().parts.iter().filter(|part| part.shard.is_none());
        for file in documents.chain(&self.manifest().keys).flat_map(BackupPart::files) {
            self.backup.location.verify(&file, &|_| ()).await?;
        }
        Ok(())
    }

    /// The key that signs links. A restored cluster inherits it, so related copies have the same.
    pub(super) async fn link_key(&self) -> Result<Option<LinkKey>, BackupError> {
        // It is among the first rows.
        let mut rows: Vec<_> = from_pieces(self.pieces_of(None).take(1).boxed_local()).try_collect().await?;
        take_link_key(&mut rows).map_err(decode_error)
    }
}
