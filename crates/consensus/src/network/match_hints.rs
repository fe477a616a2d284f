//! Infers from vote responses how far each voter's log matches that of a new leader.
//!
//! openraft finds the matching index by probing with up to 300 entries at a time, before anything new is committed. But
//! a leader never replaces its own entries, and a replica that accepts an entry has all earlier ones. So two logs that
//! end with entries of the same leader match up to the end of the shorter log, and those entries need not be sent.
//!
//! The leader still sends each probe, without its entries. openraft counts every response towards the lease, so faking
//! one would let a leader that is isolated right after its election serve stale reads.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use openraft::raft::{VoteRequest, VoteResponse};

use crate::type_config::{LogId, TypeConfig, Vote};

/// Maps each voter's replica id to the term in which it voted for this replica, and the last entry that both had then.
#[derive(Debug, Default)]
pub(crate) struct MatchHints(Mutex<BTreeMap<u64, (u64, LogId)>>);

impl MatchHints {
    /// Records the hint that follows from a vote response, if any.
    pub(super) fn record_vote(
        &self,
        replica: u64,
        request: &VoteRequest<TypeConfig>,
        response: &VoteResponse<TypeConfig>,
    ) {
        let (Some(own_last), Some(voter_last)) = (request.last_log_id, response.last_log_id) else { return };
        if response.vote_granted && own_last.committed_leader_id() == voter_last.committed_leader_id() {
            let mut hints = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            hints.insert(replica, (request.vote.leader_id.term, own_last.min(voter_last)));
        }
    }

    /// Returns whether `replica` is known to have this leader's log through `upto`. Only a hint from the term of `vote`
    /// counts.
    pub(super) fn has_entries_through(&self, replica: u64, vote: &Vote, upto: LogId) -> bool {
        let hints = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        hints.get(&replica).is_some_and(|(term, last)| *term == vote.leader_id.term && upto <= *last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VOTER: u64 = 2;

    /// Returns the hints after `VOTER` responds to a vote request in term 9, given the last entries of the candidate
    /// and the voter.
    fn hints_after_vote(own_last: LogId, voter_last: LogId, vote_granted: bool) -> MatchHints {
        let hints = MatchHints::default();
        let vote = Vote::new(9, 1);
        let response = VoteResponse { vote, vote_granted, last_log_id: Some(voter_last) };
        hints.record_vote(VOTER, &VoteRequest::new(vote, Some(own_last)), &response);
        hints
    }

    #[test]
    fn logs_agree_up_to_the_shorter_end_if_one_leader_wrote_both() {
        let hints = hints_after_vote(LogId::new_term_index(8, 70), LogId::new_term_index(8, 60), true);
        let vote = Vote::new_committed(9, 1);
        assert!(
            hints.has_entries_through(VOTER, &vote, LogId::new_term_index(8, 60))
                && hints.has_entries_through(VOTER, &vote, LogId::new_term_index(5, 40))
        );
        assert!(!hints.has_entries_through(VOTER, &vote, LogId::new_term_index(8, 61)));
        assert!(!hints.has_entries_through(3, &vote, LogId::new_term_index(8, 60)), "replica 3 did not vote");
        assert!(
            !hints.has_entries_through(VOTER, &Vote::new_committed(10, 1), LogId::new_term_index(8, 60)),
            "the hint is from an earlier term"
        );
    }

    #[test]
    fn different_terms_or_a_rejected_vote_give_no_hint() {
        let vote = Vote::new_committed(9, 1);
        assert!(
            !hints_after_vote(LogId::new_term_index(8, 70), LogId::new_term_index(7, 60), true).has_entries_through(
                VOTER,
                &vote,
                LogId::new_term_index(7, 50)
            )
        );
        assert!(
            !hints_after_vote(LogId::new_term_index(8, 70), LogId::new_term_index(8, 60), false).has_entries_through(
                VOTER,
                &vote,
                LogId::new_term_index(8, 50)
            )
        );
    }
}
