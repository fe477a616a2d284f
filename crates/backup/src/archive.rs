//! An archive: a base of each Raft group, and the rows that the group has written and deleted since, in numbered
//! [rounds](Round).
//!
//! ```text
//! archive-TIME-RANDOM/
//!   base/ROUND-GROUP-RANDOM.rows       all rows of a group, from some instant after that round
//!   log/THOUSAND/ROUND-RANDOM.rows     the changes of the groups that one node read in that round
//!   log/THOUSAND/ROUND.json            the manifest of the round
//!   heartbeat.json                     when the cluster last showed that it is running
//!   successor-EPOCH.json               a cluster that has replaced this one
//!   expired                            the successor has deleted the data
//! ```
//!
//! Only the heartbeat is ever replaced, and a file of rows counts only if a manifest names it.

mod audit;
mod changes;
mod contents;
mod inspection;
mod plan;
mod round;
pub(crate) mod rows;
mod succession;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use baton_placement::observed::RaftGroup;
use futures::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;

pub use self::audit::ArchiveAudit;
pub(crate) use self::contents::ArchiveContents;
pub use self::inspection::ArchiveInspection;
pub use self::plan::RestorePlan;
pub use self::round::{
    ArchiveBase, ArchiveLog, ArchiveRound, ArchiveSchedule, ArchivedGroup, ArchivedPosition, RoundReport,
};
pub use self::rows::{LogPiece, PIECE_BYTES};
pub use self::succession::Successor;
use crate::{AgeRecipients, BackupError, BackupErrorKind, PartWriter, StoreDirectory, series};

const PREFIX: &str = "archive-";
const SYSTEM_GROUP: u32 = RaftGroup::System.number();
const SUPPRESSION_GROUP: u32 = RaftGroup::SuppressionList.number();

/// Keeps directory listings short.
const ROUNDS_PER_DIRECTORY: u64 = 1_000;

/// Most files are small, so their requests mostly wait.
const REQUESTS_AT_ONCE: usize = 16;

/// How many manifests are tried in search of the newest intact one.
const DAMAGED_ROUNDS_MAX: usize = 20;

/// The directory of one archive.
#[derive(Debug, Clone)]
pub struct ClusterArchive {
    /// The archive's root directory.
    pub location: StoreDirectory,
}

/// Whether an archive has continued with a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppendOutcome {
    /// It has the round's manifest.
    Stored,
    /// The previous manifest is gone.
    Gone,
    /// A copy of the cluster has written this round, or a later one.
    Taken,
}

impl ClusterArchive {
    /// Returns the archive at `location`, or the archives in it, newest first.
    pub(crate) async fn all_in(location: &StoreDirectory) -> Result<Vec<Self>, BackupError> {
        let names: BTreeSet<String> = location.subdirectories().await?.into_iter().collect();
        let has_data = names.contains("log") && names.contains("base");
        if has_data || name_in(&location.address().to_string()).is_some() {
            return Ok(vec![Self { location: location.clone() }]);
        }
        Ok(names
            .iter()
            .rev()
            .filter(|name| name.starts_with(PREFIX))
            .map(|name| Self { location: location.subdirectory(name) })
            .collect())
    }

    /// Its name according to one of its rounds, which still holds if the directory has been renamed.
    pub(crate) fn name(&self, round: &ArchiveRound) -> String {
        let address = self.location.address().to_string();
        if round.number > 0 { round.archive.clone() } else { name_in(&address).unwrap_or_default().to_owned() }
    }

    /// Begins a file of changes.
    pub fn log_writer(&self, round: u64, recipients: &AgeRecipients) -> PartWriter {
        PartWriter::new(&self.location, format!("{}-{}", stem(round), random()), recipients)
    }

    /// Begins a base, which is a full copy of a group's rows.
    pub fn base_writer(&self, group: u32, after_round: u64, recipients: &AgeRecipients) -> PartWriter {
        let group = match RaftGroup::from_number(group) {
            RaftGroup::System => "system".to_owned(),
            RaftGroup::SuppressionList => "suppressions".to_owned(),
            RaftGroup::Shard(shard) => format!("shard-{shard}"),
        };
        PartWriter::new(&self.location, format!("base/{after_round:012}-{group}-{}", random()), recipients)
    }

    /// Stores the manifest of a round, unless it is there.
    pub async fn append(&self, round: &ArchiveRound) -> Result<AppendOutcome, BackupError> {
        let name = manifest_name(round.number);
        let text = round.to_text().into_bytes();
        if round.number > 1 && self.location.get(&manifest_name(round.number - 1)).await?.is_none() {
            // The round of a cluster on an old copy of its disks may have expired.
            let is_behind = self.newest_number().await? > round.number;
            return Ok(if is_behind { AppendOutcome::Taken } else { AppendOutcome::Gone });
        }
        // Not every server honours the condition of `create`.
        if self.location.get(&name).await?.is_none() && self.location.create(&name, text.clone()).await? {
            return Ok(AppendOutcome::Stored);
        }
        let is_same = self.location.get(&name).await?.is_some_and(|stored| stored == text);
        Ok(if is_same { AppendOutcome::Stored } else { AppendOutcome::Taken })
    }

    /// Deletes the bases and the log from before a round, including files that no manifest names.
    pub async fn expire(&self, before: u64) -> Result<(), BackupError> {
        remove_before(&self.location.subdirectory("base"), before).await?;
        for (first, directory) in self.log_directories().await? {
            if first + ROUNDS_PER_DIRECTORY <= before {
                directory.delete().await?;
            } else if first < before {
                remove_before(&directory, before).await?;
            }
        }
        Ok(())
    }

    /// The number of the newest round that was stored; 0 if there is none.
    pub async fn newest_number(&self) -> Result<u64, BackupError> {
        // The files of a round come before its manifest, and after that of the previous round.
        let stored = |name: &String| Some(number_of(name)?.saturating_sub(u64::from(name.get(12..) != Some(".json"))));
        for (_, directory) in self.log_directories().await?.iter().rev() {
            if let Some(number) = directory.files().await?.iter().filter_map(stored).max() {
                return Ok(number);
            }
        }
        Ok(0)
    }

    /// The newest intact manifest, or the default if there is none.
    pub async fn newest_round(&self) -> Result<ArchiveRound, BackupError> {
        for number in (1..=self.newest_number().await?).rev().take(DAMAGED_ROUNDS_MAX) {
            match self.round(number).await {
                Err(error) if error.kind == BackupErrorKind::Damaged => {}
                round => return round,
            }
        }
        Ok(ArchiveRound::default())
    }

    /// Reads the manifest of a round.
    pub async fn round(&self, number: u64) -> Result<ArchiveRound, BackupError> {
        let name = manifest_name(number);
        match self.location.read_manifest::<ArchiveRound>(&name).await? {
            Some(round) if round.number == number => Ok(round),
            Some(round) => Err(self
                .location
                .damage_error(&name, &format!("it is the manifest of round {} of {}", round.number, round.archive))),
            None => Err(self.location.damage_error(&name, "it is missing")),
        }
    }

    /// Returns the first round and the location of each log directory, oldest first.
    async fn log_directories(&self) -> Result<Vec<(u64, StoreDirectory)>, BackupError> {
        let log = self.location.subdirectory("log");
        let names: BTreeSet<String> = log.subdirectories().await?.into_iter().collect();
        Ok(names.iter().filter_map(|name| Some((number_of(name)?, log.subdirectory(name)))).collect())
    }
}

/// Returns the name of the archive at an address, or `None` for the address of a location.
pub fn name_in(address: &str) -> Option<&str> {
    let name = address.trim_end_matches('/').rsplit('/').next()?;
    let (time, _random) = name.strip_prefix(PREFIX)?.rsplit_once('-')?;
    series::parse_name(time).map(|_| name)
}

async fn remove_before(directory: &StoreDirectory, round: u64) -> Result<(), BackupError> {
    let mut names = directory.files().await?;
    names.retain(|name| number_of(name).is_some_and(|number| number < round));
    stream::iter(names)
        .map(|name| async move { directory.remove(&name).await })
        .buffer_unordered(REQUESTS_AT_ONCE)
        .try_collect()
        .await
}

fn new_name(now: Timestamp) -> String {
    format!("{PREFIX}{}-{}", now.strftime(series::NAME_FORMAT), random())
}

fn stem(round: u64) -> String {
    format!("log/{:012}/{round:012}", round - round % ROUNDS_PER_DIRECTORY)
}

fn manifest_name(round: u64) -> String {
    format!("{}.json", stem(round))
}

fn number_of(name: &str) -> Option<u64> {
    name.get(..12)?.parse().ok()
}

fn random() -> String {
    format!("{:.12}", uuid::Uuid::new_v4().simple().to_string())
}
