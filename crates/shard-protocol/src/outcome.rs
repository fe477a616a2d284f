//! The outcome of a log entry that a leader proposed, and the status that it reports to the waiting callers.

use baton_model::ids::Seq;

use crate::entry::ApplyOutcome;

/// The outcome of a proposed entry, as far as its proposer knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProposalOutcome {
    /// The entry is applied on this replica, which either accepted or refused it.
    Applied(ApplyOutcome),
    /// The entry was never appended, so it will never be applied.
    NotAppended {
        /// The error message.
        reason: String,
    },
    /// The entry may be applied, now or later.
    Unknown {
        /// The error message.
        reason: String,
    },
}

/// Whether a decision was committed, as reported to its caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommitStatus {
    /// The decision and everything that it depends on are applied, up to this batch.
    Applied(Seq),
    /// The decision was certainly not applied.
    Retry,
    /// The decision may or may not have been applied.
    Unknown,
}

impl ProposalOutcome {
    /// Returns the status of the decisions in batch `seq`, which had this outcome.
    pub fn commit_status(&self, seq: Seq) -> CommitStatus {
        match self {
            Self::Applied(ApplyOutcome::Accepted) => CommitStatus::Applied(seq),
            Self::Applied(_) | Self::NotAppended { .. } => CommitStatus::Retry,
            Self::Unknown { .. } => CommitStatus::Unknown,
        }
    }
}
