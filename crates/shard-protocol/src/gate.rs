//! Fences earlier leaders by deciding which log entries a shard accepts. Each leader's `Activate` entry starts a new
//! *epoch*.
//!
//! Invariant: a batch is accepted only if it has the current epoch, the next sequence number, and documents no older
//! than those of the previous batch. The gate is stored with the shard's rows, so replicas and snapshots agree on it.

use baton_model::ids::{DefinitionsVersion, Epoch, Seq};
use jiff::Timestamp;

use crate::entry::{Activate, ApplyOutcome, GroupEntry, RowBatch};

/// The value of `seq` that marks a shard as sealed by a split.
const SEALED: Seq = Seq(u64::MAX);

/// The high-water marks against which a shard checks each log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochGate {
    /// The current epoch; 0 before the first activation.
    pub epoch: Epoch,
    /// The last batch accepted in this epoch; 0 before the first.
    pub seq: Seq,
    /// The newest version of the published documents that an accepted batch used.
    pub definitions_version: DefinitionsVersion,
    /// The latest timestamp of any accepted entry.
    pub at: Timestamp,
}

impl Default for EpochGate {
    fn default() -> Self {
        Self { epoch: Epoch(0), seq: Seq(0), definitions_version: DefinitionsVersion(0), at: Timestamp::UNIX_EPOCH }
    }
}

impl EpochGate {
    /// Applies the entry at log index `index`. The caller writes a batch's rows only if it is accepted.
    pub fn apply(&mut self, index: u64, entry: &GroupEntry) -> ApplyOutcome {
        match entry {
            GroupEntry::Unseal if self.is_sealed() => {
                *self = Self { epoch: Epoch(self.epoch.0 + 1), seq: Seq(0), ..*self };
                ApplyOutcome::Accepted
            }
            _ if self.is_sealed() => ApplyOutcome::Refused,
            GroupEntry::Activate(activate) => self.activate(index, activate),
            GroupEntry::Batch(batch) => self.admit(batch),
            GroupEntry::Seal { epoch, seq } if (*epoch, *seq) == (self.epoch, self.seq) => {
                self.seq = SEALED;
                ApplyOutcome::Accepted
            }
            GroupEntry::Seal { .. } | GroupEntry::Unseal => ApplyOutcome::Refused,
        }
    }

    /// Returns whether the shard was split, so that its rows may be out of date.
    pub fn is_sealed(&self) -> bool {
        self.seq == SEALED
    }

    /// Starts an epoch whose number is `index`, the log index of the entry. A restored shard has a new log, so its
    /// epochs instead continue above those in its rows.
    pub fn activate(&mut self, index: u64, activate: &Activate) -> ApplyOutcome {
        let used = self.epoch.max(activate.above);
        self.epoch = Epoch(index.max(used.0 + 1));
        self.seq = Seq(0);
        self.at = self.at.max(activate.at);
        ApplyOutcome::Activated(self.epoch)
    }

    /// Accepts or refuses a batch. A refused batch changes nothing.
    pub fn admit(&mut self, batch: &RowBatch) -> ApplyOutcome {
        let in_order = batch.epoch == self.epoch && batch.seq.0 == self.seq.0 + 1;
        if !in_order || batch.definitions_version < self.definitions_version {
            return ApplyOutcome::Refused;
        }
        self.seq = batch.seq;
        self.definitions_version = batch.definitions_version;
        self.at = self.at.max(batch.at);
        ApplyOutcome::Accepted
    }
}

#[cfg(test)]
mod tests;
