//! What a restore reads: one *base*, plus the union of the opt-outs, erasures and key revocations in every related copy
//! of the data. No copy has to be the newest, because each only adds to that union. Nothing here writes to a source.

mod copy;
mod erasures;
mod keys;
mod opt_outs;
mod search;

use std::collections::BTreeMap;

use baton_model::format::DataFormat;
use baton_wire::pb::admin::v1 as admin;
use futures::TryStreamExt;
use futures::stream::{self, StreamExt};

pub use self::copy::DataCopy;
pub use self::erasures::{ErasureRecord, ErasureSet};
pub use self::opt_outs::LaterOptOuts;
use self::search::CopySearch;
use crate::{
    BackupError, BackupErrorKind, BackupFile, BackupPart, IdentityFile, PieceStream, S3Config, StoreAddress,
    StoredSettings,
};

/// Where a restore looks besides the places that its base names, and how it reads them.
pub struct RestoreOptions<'a> {
    /// The cluster to restore into.
    pub target: &'a admin::Cluster,
    /// Further backups, archives and files of erasures, which the operator has named.
    pub further: &'a [StoreAddress],
    /// Whether to continue without the copies that cannot be read.
    pub skips_unreadable: bool,
    /// Decrypts the files.
    pub identity: &'a IdentityFile,
    /// Reaches the buckets.
    pub server: &'a S3Config,
}

/// Everything that a restore reads.
pub struct RestoreInput {
    /// The backup or archive that supplies the customers and the documents.
    pub base: DataCopy,
    /// The supplement of that backup.
    pub supplement: Option<DataCopy>,
    /// The other copies, oldest first.
    pub copies: Vec<DataCopy>,
    /// The erasures of all of them.
    pub erasures: ErasureSet,
    /// The address and the last round of each archive whose cluster the restored one replaces. The round is 0 if the
    /// archive was skipped.
    pub archives: BTreeMap<String, u64>,
    /// Describes each copy that cannot be read, and was skipped.
    pub skipped: Vec<String>,
    /// The opt-outs that the customers have in the later copies.
    pub later: LaterOptOuts,
}

impl RestoreInput {
    /// Finds and verifies the copies that are related to `base`. Fails if one cannot be read, unless it may be skipped.
    pub async fn gather(base: DataCopy, options: &RestoreOptions<'_>) -> Result<Self, BackupError> {
        if base.archive.is_none() {
            base.verify_list_and_keys().await?;
        }
        let supplement = base.supplement(options.identity).await?;
        let mut erasures = ErasureSet::default();
        for file in options.further.iter().filter_map(StoreAddress::as_file) {
            erasures.add_file(file, DataFormat(options.target.format))?;
        }
        let search::Findings { mut copies, archives, mut unreadable } = CopySearch::run(&base, options).await?;
        copies.sort_by_key(DataCopy::time);
        for (index, copy) in [&base].into_iter().chain(&supplement).chain(&copies).enumerate() {
            unreadable.extend(erasures.add_copy(copy, index == 0).await.err().map(|error| error.message));
        }
        let later = LaterOptOuts::compare(&base, supplement.as_ref(), &copies, &mut unreadable).await?;
        if !unreadable.is_empty() && !options.skips_unreadable {
            let message = format!("cannot read opt-outs and erasures that the restore needs: {}", unreadable.remove(0));
            let advice = "if a backup or an archive has moved, name its location with --erasures. If it is lost, add \
                          --skip-unreadable-erasures, and repeat its opt-outs, erasures and revocations of keys before \
                          the release";
            return Err(BackupError {
                details: unreadable,
                ..BackupError::new(BackupErrorKind::Refused, message, advice)
            });
        }
        Ok(Self { base, supplement, copies, erasures, archives, skipped: unreadable, later })
    }

    /// The archive with the latest customers and events, if those are later than the base's.
    pub fn later_archive(&self) -> Option<&DataCopy> {
        let complete_at = self.base.unreleased_since().unwrap_or(self.base.time());
        let is_later = |copy: &&DataCopy| copy.archive.is_some() && copy.manifest().time > Some(complete_at);
        self.copies.iter().rfind(is_later)
    }

    /// What is added to a shard or to the documents after the base's own pieces.
    pub fn additions_to(&self, part: &BackupPart) -> PieceStream<'_> {
        let shard = part.shard;
        let supplement = stream::iter(&self.supplement).flat_map(move |supplement| supplement.pieces_of(shard));
        if let Some(shard) = shard {
            return self.base.late_statements(shard).chain(supplement).boxed_local();
        }
        let lists = stream::iter(&self.copies).flat_map(|copy| self.suppression_list_of(copy));
        supplement.chain(lists).boxed_local()
    }

    /// The settings of the supplement, or else of the base.
    pub async fn settings(&self) -> Result<StoredSettings, BackupError> {
        let mut newest_first = self.supplement.iter().chain([&self.base]);
        let Some(file) = newest_first.find_map(|copy| Some(copy.pieces(copy.manifest().all_settings.as_ref()?))) else {
            return Ok(self.base.manifest().settings.clone());
        };
        let pieces: Vec<_> = file.try_collect().await?;
        serde_json::from_slice(&pieces.concat()).map_err(|error| {
            let message = format!("cannot read the settings of the backup: {error}");
            BackupError::new(BackupErrorKind::Refused, message, "use the version of Baton that wrote it")
        })
    }

    /// Fails if the base or its supplement is a damaged backup. In a bucket only the sizes are checked, because the
    /// files are verified while they are restored. `progress` gets the size of each block.
    pub async fn verify_backup(&self, progress: &dyn Fn(u64)) -> Result<(), BackupError> {
        for copy in [&self.base].into_iter().chain(&self.supplement).filter(|copy| copy.archive.is_none()) {
            let location = &copy.backup.location;
            let files: Vec<BackupFile> = copy.manifest().parts.iter().flat_map(BackupPart::files).collect();
            for file in files {
                if location.is_local() {
                    location.verify(&file, progress).await?;
                } else {
                    location.check_size(&file).await?;
                }
            }
        }
        Ok(())
    }
}
