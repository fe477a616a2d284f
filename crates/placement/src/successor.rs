//! Chooses the follower to which the leader of a Raft group transfers leadership.

use baton_model::ids::{NodeId, ReplicaId};

/// A successor that is more log entries behind than this would keep clients waiting while it catches up.
const LAG_ENTRIES_MAX: u64 = 64;

/// The replicas of a group, as its leader sees them.
#[derive(Debug, Clone)]
pub struct SuccessorCandidates {
    /// The leader itself.
    pub leader: ReplicaId,
    /// The index of the leader's last log entry. `None` if the log is empty.
    pub last_index: Option<u64>,
    /// The replicas that should lead, in order: the preferred leader, then the replica that substitutes while it is
    /// down.
    pub preferred: Vec<ReplicaId>,
    /// All other replicas.
    pub followers: Vec<FollowerProgress>,
}

/// A follower, and how ready it is to take over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowerProgress {
    /// The replica.
    pub replica: ReplicaId,
    /// Its node.
    pub node: NodeId,
    /// The index up to which the follower's log is known to match the leader's.
    pub matched: Option<u64>,
    /// Whether the follower is a voter, and its node accepts leadership.
    pub may_lead: bool,
}

impl SuccessorCandidates {
    /// Returns the first replica in `preferred` that ranks above the current leader and can take over, if any.
    pub fn preferred_successor(&self) -> Option<FollowerProgress> {
        let mut before_leader = self.preferred.iter().take_while(|replica| **replica != self.leader);
        before_leader.find_map(|replica| self.ready_followers().find(|follower| follower.replica == *replica))
    }

    /// Returns the follower to use when leadership must move now: the most preferred one if it is ready, or else the
    /// ready one with the longest log.
    pub fn soonest_successor(&self) -> Option<FollowerProgress> {
        let preferred = self.preferred.iter().find(|replica| **replica != self.leader);
        self.ready_followers()
            .max_by_key(|follower| (Some(&follower.replica) == preferred, follower.matched, follower.replica))
    }

    /// Returns the followers that can take over immediately.
    fn ready_followers(&self) -> impl Iterator<Item = FollowerProgress> {
        let follows_closely = |follower: &FollowerProgress| {
            follower.matched.zip(self.last_index).is_some_and(|(matched, last)| matched + LAG_ENTRIES_MAX >= last)
        };
        self.followers.iter().copied().filter(move |follower| follower.may_lead && follows_closely(follower))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a group whose leader, replica 1, has 1,000 log entries. Each follower is
    /// `(replica, matched index, may lead)`.
    fn candidates(preferred: &[u64], followers: &[(u64, u64, bool)]) -> SuccessorCandidates {
        let follower = |(replica, matched, may_lead): &(u64, u64, bool)| FollowerProgress {
            replica: ReplicaId(*replica),
            node: NodeId(*replica),
            matched: Some(*matched),
            may_lead: *may_lead,
        };
        SuccessorCandidates {
            leader: ReplicaId(1),
            last_index: Some(1_000),
            preferred: preferred.iter().copied().map(ReplicaId).collect(),
            followers: followers.iter().map(follower).collect(),
        }
    }

    fn preferred(candidates: &SuccessorCandidates) -> Option<u64> {
        candidates.preferred_successor().map(|follower| follower.replica.0)
    }

    fn soonest(candidates: &SuccessorCandidates) -> Option<u64> {
        candidates.soonest_successor().map(|follower| follower.replica.0)
    }

    #[test]
    fn the_first_in_order_that_can_take_over_is_preferred() {
        assert_eq!(preferred(&candidates(&[2, 3], &[(2, 936, true), (3, 1_000, true)])), Some(2));
        assert_eq!(preferred(&candidates(&[2, 3], &[(2, 935, true), (3, 1_000, true)])), Some(3), "2 is behind");
        assert_eq!(preferred(&candidates(&[2, 3], &[(2, 1_000, false), (3, 1_000, true)])), Some(3), "2 may not lead");
        assert_eq!(
            preferred(&candidates(&[2], &[(2, 0, true), (3, 1_000, true)])),
            None,
            "3 is not in the order of preference"
        );
        assert_eq!(preferred(&candidates(&[1, 2], &[(2, 1_000, true)])), None, "the preferred leader leads");
        assert_eq!(preferred(&candidates(&[2, 1], &[(2, 0, true)])), None, "the leader substitutes for 2");
        assert_eq!(preferred(&candidates(&[2, 1], &[(2, 1_000, true)])), Some(2), "2 is back");
    }

    #[test]
    fn the_longest_log_takes_over_if_the_preferred_successor_cannot() {
        assert_eq!(soonest(&candidates(&[1, 2], &[(2, 940, true), (3, 1_000, true)])), Some(2));
        assert_eq!(soonest(&candidates(&[1, 2], &[(2, 900, true), (3, 950, true), (4, 960, true)])), Some(4));
        assert_eq!(soonest(&candidates(&[], &[(2, 950, true), (3, 960, false)])), Some(2));
        assert_eq!(soonest(&candidates(&[2], &[(2, 900, true), (3, 0, true)])), None, "they are all behind");
        let without_log = SuccessorCandidates { last_index: None, ..candidates(&[2], &[(2, 1_000, true)]) };
        assert_eq!(soonest(&without_log), None);
    }
}
