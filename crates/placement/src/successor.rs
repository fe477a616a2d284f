//! Chooses the follower to which the leader of a Raft group transfers leadership.

use std::cmp::Reverse;

use baton_model::ids::{NodeId, ReplicaId};

use crate::fitness::Fitness;

/// A successor that is more log entries behind than this would keep clients waiting while it catches up.
const LAG_ENTRIES_MAX: u64 = 64;

/// The replicas of a group, as its leader sees them.
#[derive(Debug, Clone)]
pub struct SuccessorCandidates {
    /// The leader itself.
    pub leader: ReplicaId,
    /// The fitness of the leader's node.
    pub leader_fitness: Fitness,
    /// The index of the leader's last log entry. `None` if the log is empty.
    pub last_index: Option<u64>,
    /// The replicas that should lead, in order: the preferred leader, then the replica that substitutes while it is
    /// down.
    pub preferred: Vec<ReplicaId>,
    /// The other voters.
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
    /// The fitness of its node.
    pub fitness: Fitness,
    /// Whether it [could win](crate::fitness::is_electable) an election now.
    pub is_electable: bool,
}

impl SuccessorCandidates {
    /// Returns the first replica in `preferred` that ranks above the current leader and can take over, if any.
    pub fn preferred_successor(&self) -> Option<FollowerProgress> {
        let mut before_leader = self.preferred.iter().take_while(|replica| **replica != self.leader);
        before_leader.find_map(|replica| self.ready_followers().find(|follower| follower.replica == *replica))
    }

    /// Returns the follower to use when leadership must move now: the most preferred one if it is ready, or else the
    /// ready one with the longest log. A fitter node comes before both.
    pub fn soonest_successor(&self) -> Option<FollowerProgress> {
        let preferred = self.preferred.iter().find(|replica| **replica != self.leader);
        self.ready_followers().max_by_key(|follower| {
            (Reverse(follower.fitness), Some(&follower.replica) == preferred, follower.matched, follower.replica)
        })
    }

    /// Returns the follower in whose favour the leader should resign after an orderly transfer has failed, if any.
    ///
    /// An unfit leader without a quorum may know nothing about its followers. Any of them will do then, because its
    /// late heartbeats would otherwise keep them from electing another leader.
    pub fn forced_successor(&self, has_quorum: bool) -> Option<FollowerProgress> {
        let fittest =
            self.followers.iter().copied().max_by_key(|follower| (Reverse(follower.fitness), follower.matched));
        match self.leader_fitness {
            Fitness::Fit | Fitness::Recovering | Fitness::Excluded => None,
            Fitness::Unfit if !has_quorum => fittest,
            Fitness::Degraded | Fitness::Unfit => self.soonest_successor(),
        }
    }

    /// Returns the followers that can take over immediately.
    fn ready_followers(&self) -> impl Iterator<Item = FollowerProgress> {
        let follows_closely = |follower: &FollowerProgress| {
            follower.matched.zip(self.last_index).is_some_and(|(matched, last)| matched + LAG_ENTRIES_MAX >= last)
        };
        let is_acceptable = |fitness| fitness == Fitness::Fit || fitness < self.leader_fitness.min(Fitness::Excluded);
        // A leader that must not lead has nothing to lose by trying.
        let may_win = |follower: &FollowerProgress| follower.is_electable || self.leader_fitness == Fitness::Excluded;
        self.followers
            .iter()
            .copied()
            .filter(move |follower| is_acceptable(follower.fitness) && may_win(follower) && follows_closely(follower))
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
            is_electable: true,
            fitness: if *may_lead { Fitness::Fit } else { Fitness::Excluded },
        };
        SuccessorCandidates {
            leader: ReplicaId(1),
            leader_fitness: Fitness::Fit,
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
    fn an_impaired_leader_yields_to_the_fittest_follower_that_is_fitter() {
        use Fitness::{Degraded, Excluded, Fit, Recovering, Unfit};
        for (leader_fitness, followers, expected) in [
            (Unfit, [Degraded, Fit], Some(3)),
            (Unfit, [Unfit, Degraded], Some(3)),
            (Degraded, [Degraded, Recovering], Some(3)),
            (Degraded, [Degraded, Unfit], None),
            (Unfit, [Unfit, Excluded], None),
        ] {
            let mut group =
                SuccessorCandidates { leader_fitness, ..candidates(&[2], &[(2, 1_000, true), (3, 990, true)]) };
            group.followers.iter_mut().zip(followers).for_each(|(follower, fitness)| follower.fitness = fitness);
            assert_eq!(soonest(&group), expected, "{leader_fitness:?} among {followers:?}");
            group.followers.iter_mut().for_each(|follower| follower.is_electable = false);
            assert_eq!(group.forced_successor(true), None);
            assert_eq!(group.forced_successor(false).is_some(), leader_fitness == Unfit);
        }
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
