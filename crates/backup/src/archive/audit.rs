//! Checks that the files which a restore needs still exist, and have their sizes. Each manifest is read only once, and
//! the files are listed instead of requested, so that a check of a day's log costs few requests.

use std::collections::BTreeMap;

use futures::{StreamExt, stream};

use super::{ArchiveRound, ClusterArchive, REQUESTS_AT_ONCE, manifest_name};
use crate::{BackupError, BackupErrorKind, BackupFile};

/// What the earlier checks have learnt about an archive.
#[derive(Default)]
pub struct ArchiveAudit {
    archive: String,
    /// The name and the size of each file that a round lists.
    rounds: BTreeMap<u64, Vec<(String, u64)>>,
}

impl ArchiveAudit {
    /// Describes a file that a restore up to the round `newest` needs, and that is missing or has another size. That
    /// round's own manifest need not be stored yet.
    pub async fn find_damage(
        &mut self,
        archive: &ClusterArchive,
        newest: &ArchiveRound,
    ) -> Result<Option<String>, BackupError> {
        if self.archive != newest.archive {
            *self = Self { archive: newest.archive.clone(), ..Self::default() };
        }
        let first = newest.first_needed().max(1);
        self.rounds = self.rounds.split_off(&first);
        let unread = self.rounds.last_key_value().map_or(first, |(last, _)| last + 1)..newest.number;
        let earlier = stream::iter(unread).map(|number| archive.round(number)).buffered(REQUESTS_AT_ONCE);
        let mut rounds = earlier.chain(stream::iter([Ok(newest.clone())]));
        while let Some(round) = rounds.next().await {
            let ArchiveRound { number, bases, logs, .. } = match round {
                Err(error) if error.kind == BackupErrorKind::Damaged => return Ok(Some(error.message)),
                round => round?,
            };
            let bases = bases.into_iter().filter(|base| base.after_round >= first).flat_map(|base| base.files);
            let files = bases.chain(logs.into_iter().flat_map(|log| log.files));
            self.rounds.insert(number, files.map(|BackupFile { file, bytes, .. }| (file, bytes)).collect());
        }
        let sizes = archive.location.sizes().await?;
        let damage = |name: &str, why: &str| Some(archive.location.damage_error(name, why).message);
        for (number, files) in &self.rounds {
            if *number < newest.number && !sizes.contains_key(&manifest_name(*number)) {
                return Ok(damage(&manifest_name(*number), "it is missing"));
            }
            if let Some((name, _)) = files.iter().find(|(name, bytes)| sizes.get(name) != Some(bytes)) {
                return Ok(damage(name, "it is missing, or has another size"));
            }
        }
        Ok(None)
    }
}
