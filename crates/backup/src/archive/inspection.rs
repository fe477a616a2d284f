//! Verifies the files that a restore needs, and looks for older ones in place of those that are damaged.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use futures::{StreamExt, stream};

use super::plan::AvailableFiles;
use super::{ArchiveRound, ClusterArchive, REQUESTS_AT_ONCE, RestorePlan, manifest_name, number_of};
use crate::{BackupError, BackupErrorKind};

/// The result of verifying an archive.
#[derive(Debug)]
pub struct ArchiveInspection {
    /// The last round that was considered.
    pub last_round: u64,
    /// What can be restored from the intact files.
    pub plan: Option<RestorePlan>,
    /// A line about each file that is missing, truncated, changed or from another archive.
    pub damage: Vec<String>,
}

/// The manifests that were read.
#[derive(Default)]
struct Manifests {
    rounds: BTreeMap<u64, ArchiveRound>,
    damage: BTreeMap<u64, String>,
}

impl ClusterArchive {
    /// Reads every file that a restore up to that round needs. `progress` gets the size of each block.
    pub async fn inspect(&self, last_round: u64, progress: &dyn Fn(u64)) -> Result<ArchiveInspection, BackupError> {
        let mut manifests = Manifests::default();
        let mut first = self.round(last_round).await.map_or(0, |newest| newest.first_needed());
        self.read_manifests(first..last_round + 1, &mut manifests).await?;
        let mut verified = BTreeSet::new();
        let mut damaged = BTreeSet::new();
        let mut damage = Vec::new();
        loop {
            if !manifests.damage.is_empty() || !damaged.is_empty() {
                self.read_manifests(0..std::mem::take(&mut first), &mut manifests).await?;
            }
            let plan = AvailableFiles { rounds: &manifests.rounds, damaged: &damaged }.plan();
            let files: Vec<_> = plan
                .iter()
                .flat_map(RestorePlan::files)
                .filter(|stored| verified.insert(stored.file.clone()))
                .cloned()
                .collect();
            if files.is_empty() {
                let needed = manifests.rounds.values().next_back().map_or(0, ArchiveRound::first_needed);
                damage.extend(manifests.damage.split_off(&needed).into_values());
                return Ok(ArchiveInspection { last_round, plan, damage });
            }
            let verify =
                stream::iter(files).map(async |stored| (self.location.verify(&stored, progress).await, stored.file));
            for (result, file) in verify.buffered(REQUESTS_AT_ONCE).collect::<Vec<_>>().await {
                if let Err(error) = result {
                    damage.push(as_damage(error)?);
                    damaged.insert(file);
                }
            }
        }
    }

    async fn read_manifests(&self, range: Range<u64>, manifests: &mut Manifests) -> Result<(), BackupError> {
        // Of a run of missing manifests, only the first is requested and reported.
        let mut numbers = BTreeSet::from([range.start.max(1)]);
        for (first, directory) in self.log_directories().await? {
            if first < range.end && range.start < first + super::ROUNDS_PER_DIRECTORY {
                numbers.extend(
                    directory
                        .files()
                        .await?
                        .iter()
                        .filter_map(|name| number_of(name))
                        .flat_map(|number| [number, number + 1]),
                );
            }
        }
        let read = stream::iter(numbers.range(range)).map(async |number| (*number, self.round(*number).await));
        for (number, result) in read.buffered(REQUESTS_AT_ONCE).collect::<Vec<_>>().await {
            match result {
                Ok(round) => drop(manifests.rounds.insert(number, round)),
                Err(error) => drop(manifests.damage.insert(number, as_damage(error)?)),
            }
        }

        // The directory may have been renamed, so the majority of the manifests decides which archive it is.
        let mut votes = BTreeMap::<String, usize>::new();
        for round in manifests.rounds.values() {
            *votes.entry(round.archive.clone()).or_default() += 1;
        }
        let (name, _) = votes.into_iter().max_by_key(|(_, votes)| *votes).unwrap_or_default();
        for (number, round) in manifests.rounds.extract_if(.., |_, round| round.archive != name) {
            let error = self.location.damage_error(&manifest_name(number), &format!("it belongs to {}", round.archive));
            manifests.damage.insert(number, error.message);
        }
        Ok(())
    }
}

/// Returns the message of an error about damage. Propagates other errors, because an unreachable file may be intact.
fn as_damage(error: BackupError) -> Result<String, BackupError> {
    if error.kind == BackupErrorKind::Damaged { Ok(error.message) } else { Err(error) }
}
