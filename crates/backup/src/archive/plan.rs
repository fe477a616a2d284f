//! Which files give the newest state that an archive can restore.
//!
//! Each group goes as far as its own files allow, with three exceptions:
//!
//! * A shard stops before its first decision under documents that the system group lacks.
//! * The offsets of sources are from before the earliest end of any shard, so that no record is skipped.
//! * The suppression list and the keys also take the changes after a missing file. Each of their rows is complete by
//!   itself. Of a shard's later changes, the statements of recipients become stored events.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::{ArchiveBase, ArchiveLog, ArchiveRound, ArchivedGroup, SYSTEM_GROUP};
use crate::BackupFile;

/// What a restore reads.
#[derive(Debug)]
pub struct RestorePlan {
    /// The newest round.
    pub newest: ArchiveRound,
    /// Everything that was acknowledged before this is restored.
    pub restorable_time: Timestamp,
    pub(super) groups: BTreeMap<u32, GroupPlan>,
    /// The log files in order, each with its round.
    pub(super) logs: Vec<(u64, ArchiveLog)>,
}

/// How one Raft group is restored: a base (a full copy of its rows) and the changes after it.
#[derive(Debug)]
pub(super) struct GroupPlan {
    pub base: ArchiveBase,
    /// Where its changes end.
    pub end: ArchivedGroup,
    pub offsets_round: Option<u64>,
}

/// The rounds that can be read, and the files that cannot.
pub(super) struct AvailableFiles<'a> {
    pub rounds: &'a BTreeMap<u64, ArchiveRound>,
    pub damaged: &'a BTreeSet<String>,
}

impl AvailableFiles<'_> {
    /// Plans the restore. Returns `None` unless every group has a base.
    pub fn plan(&self) -> Option<RestorePlan> {
        let mut tables: Vec<_> = self.rounds.values().collect();
        tables.dedup_by(|one, other| one.shards == other.shards);
        // The children of the latest splits may not be restorable yet, and then their parents are.
        tables.into_iter().rev().find_map(|table| self.plan_for(table))
    }

    /// The plan for the shards of that round.
    fn plan_for(&self, table: &ArchiveRound) -> Option<RestorePlan> {
        let newest = self.rounds.values().next_back()?.clone();
        let version = self.group(SYSTEM_GROUP, u64::MAX)?.end.position.definitions_version;
        let mut groups: BTreeMap<_, _> =
            table.all_groups().map(|group| Some((group, self.group(group, version)?))).collect::<Option<_>>()?;
        let (complete_round, restorable_time) = groups.values().map(|plan| plan.end.complete).min()?;
        for (group, plan) in &mut groups {
            let was_read = |round: &&ArchiveRound| {
                round.groups.get(group).is_some_and(|state| state.round == round.number) && self.has_log(round, *group)
            };
            plan.offsets_round =
                self.rounds.range(..complete_round).map(|(_, round)| round).rfind(was_read).map(|round| round.number);
            // Before it took over, a child had only some of its rows.
            let last_unlisted = self.rounds.range(..table.number).rfind(|(_, round)| !round.shards.contains(group));
            if table.shards.contains(group)
                && last_unlisted
                    .is_some_and(|(number, _)| plan.end.complete.0 <= *number || plan.offsets_round.is_none())
            {
                return None;
            }
        }
        let is_needed = |(round, log): &(u64, ArchiveLog)| {
            let mut plans = log.groups.iter().filter_map(|group| groups.get(group));
            self.is_intact(&log.files)
                && plans.any(|plan| *round > plan.base.after_round || plan.offsets_round == Some(*round))
        };
        let logs = self
            .rounds
            .values()
            .flat_map(|round| round.logs.iter().map(|log| (round.number, log.clone())))
            .filter(is_needed)
            .collect();
        Some(RestorePlan { newest, restorable_time, groups, logs })
    }

    /// Plans a group from the base whose intact log reaches furthest, preferring the newest base.
    fn group(&self, group: u32, version_max: u64) -> Option<GroupPlan> {
        let from_base = |listing: &ArchiveRound| {
            let base = listing.bases.iter().find(|base| base.group == group && self.is_intact(&base.files))?;
            let state_in = |number| {
                let state = self.rounds.get(&number).filter(|round| self.has_log(round, group))?.groups.get(&group)?;
                (state.log_start <= base.after_round && state.position.definitions_version <= version_max)
                    .then_some(*state)
            };
            let end = (base.after_round + 1..u64::MAX)
                .map_while(state_in)
                .last()
                .filter(|end| end.round >= listing.number)?;
            Some(GroupPlan { base: base.clone(), end, offsets_round: None })
        };
        self.rounds.values().filter_map(from_base).max_by_key(|plan| plan.end.round)
    }

    fn has_log(&self, round: &ArchiveRound, group: u32) -> bool {
        round.log_of(group).is_none_or(|log| self.is_intact(&log.files))
    }

    fn is_intact(&self, files: &[BackupFile]) -> bool {
        !files.iter().any(|stored| self.damaged.contains(&stored.file))
    }
}

impl RestorePlan {
    /// The first file of each base, and the newest log. Recipients can change, so an identity must decrypt all of
    /// these.
    pub fn samples(&self) -> Vec<BackupFile> {
        let parts =
            self.groups.values().map(|plan| &plan.base.files).chain(self.logs.last().map(|(_, log)| &log.files));
        parts.filter_map(|files| files.first()).cloned().collect()
    }

    /// The files that it reads.
    pub fn files(&self) -> impl Iterator<Item = &BackupFile> {
        self.groups.values().flat_map(|plan| &plan.base.files).chain(self.logs.iter().flat_map(|(_, log)| &log.files))
    }
}
