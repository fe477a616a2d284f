//! The manifest of a *round*, in which the nodes archive the new changes of every Raft group. Each manifest follows
//! from the previous one, and has all the state of archiving.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{BackupFile, manifest};

/// One round. Groups are named by their numbers in the Raft log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveRound {
    format: u32,
    /// The name of its archive.
    pub archive: String,
    /// Where the cluster has written it. From data format 11.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The names of the archives that this one continues, each with the last of its rounds that this one replaces.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub predecessors: BTreeMap<String, u64>,
    /// The addresses of those that a restore must read, until they are past their retention. From data format 11.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub needed_predecessors: BTreeSet<String>,
    /// From 1, without gaps.
    pub number: u64,
    /// When it began, by the wall clock.
    pub time: Timestamp,
    /// Everything that was acknowledged before this can be restored.
    pub restorable_time: Option<Timestamp>,
    /// Set while the cluster waits for its release. It lacks what its predecessor had acknowledged after this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreleased_since: Option<Timestamp>,
    /// Whether it waits because it runs on an earlier copy of its disks. It then also lacks the keys since that time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_behind: bool,
    /// The id of the cluster.
    pub cluster: String,
    /// The id of the first cluster in its chain of restores, if it was restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lineage: Option<String>,
    /// The groups of the shards that owned the slots when it began.
    pub shards: BTreeSet<u32>,
    /// The data format of the rows.
    pub rows_format: u32,
    /// The public keys that new files are encrypted to.
    pub recipients: Vec<String>,
    /// How far each group is archived.
    pub groups: BTreeMap<u32, ArchivedGroup>,
    /// The changes in this round.
    pub logs: Vec<ArchiveLog>,
    /// The bases that were finished in it.
    pub bases: Vec<ArchiveBase>,
    /// The round since which every group needs a new base, and its time.
    renewal: (u64, Timestamp),
    /// The first round that a restore needed at each time, within the retention.
    starts: Vec<(Timestamp, u64)>,
}

/// How far a group is archived.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchivedGroup {
    /// Its last archived entry.
    pub position: ArchivedPosition,
    /// The round in which it was last read.
    pub round: u64,
    /// After this round its log has no gap.
    pub log_start: u64,
    /// The last round that read its log to the end, and the time of that round.
    pub complete: (u64, Timestamp),
    /// The round after which its newest base was read, unless there has been a gap since.
    pub base_after: Option<u64>,
    /// The newest documents that have reached every customer whom they concern.
    pub adopted_version: u64,
}

/// The position of a Raft log entry, and the state of the group's gate (which rejects batches of former leaders) after
/// it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchivedPosition {
    /// The replica from which the shard was last rebuilt, or 0. After a rebuild, an index can name another entry.
    pub rebuild: u64,
    /// The index of the entry.
    pub index: u64,
    /// The epoch, which identifies the leader's activation.
    pub epoch: u64,
    /// The number of the last batch in that epoch.
    pub seq: u64,
    /// The version of the documents in use.
    pub definitions_version: u64,
    /// The customer time of the last batch.
    pub at: Timestamp,
}

/// The changes that one node has read in a round.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveLog {
    /// The groups whose pieces a restore uses. Other pieces in the files are ignored.
    pub groups: BTreeSet<u32>,
    /// The files with the changes; usually one.
    pub files: Vec<BackupFile>,
}

/// All rows of a group. Applying changes that a base already has is harmless, so its exact position is not recorded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveBase {
    /// The group.
    pub group: u32,
    /// It has all changes of this round, and none beyond the round that lists it.
    pub after_round: u64,
    /// Its rows in the order of their keys.
    pub files: Vec<BackupFile>,
}

/// What one node has done in a round.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct RoundReport {
    /// The new state of the groups that it has read.
    pub groups: BTreeMap<u32, ArchivedGroup>,
    /// Their changes.
    pub log: ArchiveLog,
    /// The bases that it had finished before it read them.
    pub bases: Vec<ArchiveBase>,
}

/// The settings that rounds depend on.
#[derive(Debug, Clone, Default)]
pub struct ArchiveSchedule {
    /// The time from one base to the next.
    pub base_every: SignedDuration,
    /// When an operator last asked for a base.
    pub base_requested: Option<Timestamp>,
    /// How long files are kept after a restore has stopped needing them.
    pub retention: SignedDuration,
    /// The public keys to encrypt to.
    pub recipients: Vec<String>,
}

impl ArchiveRound {
    /// The state before the first round of a new archive.
    pub fn begin(cluster: String, now: Timestamp) -> Self {
        Self {
            format: manifest::NEWEST_FORMAT,
            archive: super::new_name(now),
            cluster,
            renewal: (0, now),
            ..Self::default()
        }
    }

    /// The next round, before any node has reported.
    #[must_use]
    pub fn next(&self, now: Timestamp, schedule: &ArchiveSchedule) -> Self {
        let mut next = Self {
            number: self.number + 1,
            time: now,
            recipients: schedule.recipients.clone(),
            logs: Vec::new(),
            bases: Vec::new(),
            ..self.clone()
        };
        // Bases that take longer than their period must still finish.
        let is_due = now.duration_since(self.renewal.1) >= schedule.base_every
            && !self.groups.values().any(|state| self.needs_base(state));
        if is_due || schedule.base_requested > Some(self.renewal.1) || next.recipients != self.recipients {
            next.renewal = (next.number, now);
        }
        let expired = self.starts.partition_point(|(time, _)| now.duration_since(*time) >= schedule.retention);
        next.starts.drain(..expired.saturating_sub(1));
        if next.has_outlived_predecessors(now, schedule.retention) {
            next.needed_predecessors.clear();
        }
        next
    }

    /// Whether the archive has had a complete base for the whole retention, as an older base needs in order to expire.
    pub fn has_outlived_predecessors(&self, now: Timestamp, retention: SignedDuration) -> bool {
        self.starts.first().is_some_and(|(time, _)| now.duration_since(*time) >= retention)
    }

    /// Sets the groups of the current shards, and forgets retired ones. The `children` of running splits are archived
    /// while they are copied, so that they need no base when they take over.
    pub fn set_shards(&mut self, shards: BTreeSet<u32>, children: &[u32]) {
        self.shards = shards;
        let kept: BTreeSet<_> = self.all_groups().chain(children.iter().copied()).collect();
        self.groups.retain(|group, _| kept.contains(group));
    }

    /// Whether a base of the group is missing or old.
    pub fn needs_base(&self, state: &ArchivedGroup) -> bool {
        state.base_after.is_none_or(|round| !self.accepts_base(state, round))
    }

    /// Whether a base that was read after that round is new enough.
    pub fn accepts_base(&self, state: &ArchivedGroup, after_round: u64) -> bool {
        after_round >= state.log_start.max(self.renewal.0)
    }

    /// Adds a report. If leadership has moved and two nodes report a group, the first counts.
    pub fn add(&mut self, RoundReport { mut groups, mut log, bases }: RoundReport) {
        groups.retain(|group, _| self.groups.get(group).is_none_or(|known| known.round < self.number));
        log.groups.retain(|group| groups.contains_key(group));
        self.logs.extend((!log.groups.is_empty()).then_some(log));
        for base in bases {
            // Otherwise the base may be ahead of the archived log.
            let state = groups.get_mut(&base.group).filter(|state| state.complete.0 == self.number);
            if let Some(state) =
                state.filter(|state| self.needs_base(state) && self.accepts_base(state, base.after_round))
            {
                state.base_after = Some(base.after_round);
                self.bases.push(base);
            }
        }
        self.groups.extend(groups);

        let start_of = |group| self.groups.get(&group).filter(|state| state.complete.0 == self.number)?.base_after;
        if let Some(start) = self.all_groups().map(start_of).min().flatten() {
            self.restorable_time = Some(self.time);
            if start > self.first_needed() {
                self.starts.push((self.time, start));
            }
        }
    }

    /// Whether `next` would add nothing to this round, provided that no group has changed.
    pub fn is_as_good_as(&self, next: &Self) -> bool {
        self.restorable_time == Some(self.time)
            && (&self.shards, self.unreleased_since) == (&next.shards, next.unreleased_since)
            && !next.groups.values().any(|state| next.needs_base(state))
    }

    /// Whether a group had more entries than this round could take.
    pub fn has_backlog(&self) -> bool {
        self.groups.values().any(|state| state.round == self.number && state.complete.0 < self.number)
    }

    /// The first round that the retention keeps.
    pub fn first_retained(&self) -> u64 {
        self.starts.first().map_or(0, |(_, round)| *round)
    }

    /// The first round that a restore needs.
    pub fn first_needed(&self) -> u64 {
        self.starts.last().map_or(0, |(_, round)| *round)
    }

    /// The groups that a restore needs.
    pub fn all_groups(&self) -> impl Iterator<Item = u32> {
        self.shards.iter().copied().chain([super::SYSTEM_GROUP, super::SUPPRESSION_GROUP])
    }

    pub(super) fn log_of(&self, group: u32) -> Option<&ArchiveLog> {
        self.logs.iter().find(|log| log.groups.contains(&group))
    }

    /// The manifest as it is stored.
    pub fn to_text(&self) -> String {
        manifest::to_text(self)
    }

    /// Reads what [`Self::to_text`] wrote.
    pub fn from_text(text: &str) -> Result<Self, manifest::ManifestError> {
        manifest::from_text(text)
    }
}
