//! How far the logs of others agree with this replica's, as they said when they voted for it.
//!
//! openraft finds out by sending entries from ever further on, up to 300 at a time, before anything new is committed. But a leader never
//! replaces an entry of its own, and whoever takes one has all before it. So two logs whose last entries are of one leader agree up to the
//! shorter one's end, and no entry before that needs to be sent.
//!
//! The follower is still asked whether it has the last of them. openraft takes every answer for a sign of life, so answering in the
//! follower's place would let a leader that is cut off right after its election serve stale reads.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use openraft::raft::{VoteRequest, VoteResponse};

use crate::type_config::{LogId, TypeConfig, Vote};

/// By replica: the term in which it voted for this one, and the last entry that both had then.
#[derive(Debug, Default)]
pub(crate) struct Agreed(Mutex<BTreeMap<u64, (u64, LogId)>>);

impl Agreed {
    /// Notes what a replica answered.
    pub(super) fn note(&self, replica: u64, asked: &VoteRequest<TypeConfig>, answer: &VoteResponse<TypeConfig>) {
        let (Some(own), Some(its)) = (asked.last_log_id, answer.last_log_id) else { return };
        if answer.vote_granted && own.committed_leader_id() == its.committed_leader_id() {
            let mut agreed = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            agreed.insert(replica, (asked.vote.leader_id.term, own.min(its)));
        }
    }

    /// Whether a replica has all entries up to that one of the leader with this vote, which is this replica.
    pub(super) fn has(&self, replica: u64, vote: &Vote, upto: LogId) -> bool {
        let agreed = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        agreed.get(&replica).is_some_and(|(term, last)| *term == vote.leader_id.term && upto <= *last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VOTER: u64 = 2;

    /// What is known when a replica with this last entry votes, in term 9, for one that has the other.
    fn voted(own: LogId, its: LogId, vote_granted: bool) -> Agreed {
        let agreed = Agreed::default();
        let vote = Vote::new(9, 1);
        let answer = VoteResponse { vote, vote_granted, last_log_id: Some(its) };
        agreed.note(VOTER, &VoteRequest::new(vote, Some(own)), &answer);
        agreed
    }

    #[test]
    fn logs_agree_up_to_the_shorter_end_if_one_leader_wrote_both() {
        let agreed = voted(LogId::new_term_index(8, 70), LogId::new_term_index(8, 60), true);
        let vote = Vote::new_committed(9, 1);
        assert!(
            agreed.has(VOTER, &vote, LogId::new_term_index(8, 60))
                && agreed.has(VOTER, &vote, LogId::new_term_index(5, 40))
        );
        assert!(!agreed.has(VOTER, &vote, LogId::new_term_index(8, 61)));
        assert!(!agreed.has(3, &vote, LogId::new_term_index(8, 60)), "it said nothing");
        assert!(
            !agreed.has(VOTER, &Vote::new_committed(10, 1), LogId::new_term_index(8, 60)),
            "that was another election"
        );
    }

    #[test]
    fn nothing_follows_from_entries_of_two_leaders_or_a_refusal() {
        let vote = Vote::new_committed(9, 1);
        assert!(!voted(LogId::new_term_index(8, 70), LogId::new_term_index(7, 60), true).has(
            VOTER,
            &vote,
            LogId::new_term_index(7, 50)
        ));
        assert!(!voted(LogId::new_term_index(8, 70), LogId::new_term_index(8, 60), false).has(
            VOTER,
            &vote,
            LogId::new_term_index(8, 50)
        ));
    }
}
