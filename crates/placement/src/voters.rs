//! Chooses the voters of the system group, the Raft group for cluster-wide state, which has a replica on every node. It
//! aims for three or five voters, spread across zones.
//!
//! No change lowers the number of node or zone failures that the group survives. A learner therefore replaces an absent
//! voter instead of being added beside it. No fourth voter is added: four survive one failure, as three do, and may
//! have two votes in one zone.
//!
//! Only a lost or decommissioned voter is replaced regardless of zones, because an absent one may just be restarting.
//! Such a voter gives up its vote even if no other node can take it, so that its removal costs nothing.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use baton_model::ids::ReplicaId;

/// A replica, as the leader of the group sees it.
#[derive(Debug, Clone, Copy)]
pub struct VoterCandidate<'a> {
    /// The replica.
    pub replica: ReplicaId,
    /// The zone of its node.
    pub zone: &'a str,
    /// The replica's role and health.
    pub role: ReplicaRole,
    /// Whether its node has replicas of shards, or is about to get some.
    pub has_shards: bool,
}

/// The role and health of a replica. The order matters: of two voters, the later variant loses its vote first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplicaRole {
    /// A non-voter that is not ready for promotion.
    LaggingLearner,
    /// A non-voter that can be promoted: it responds, and its log is close to the leader's.
    Learner,
    /// The leader, which also votes.
    Leader,
    /// A healthy voter.
    Voter,
    /// A voter whose node is being decommissioned.
    LeavingVoter,
    /// A voter whose node does not respond, or is in maintenance and may therefore stop at any moment.
    AbsentVoter,
    /// A voter whose node has been silent for long enough that the balancer treats it as lost, or is both silent and
    /// decommissioned.
    LostVoter,
}

/// Returns the voters after the next change, or `None` if no change is needed or possible. `replicas` must not include
/// learners whose nodes are silent, in maintenance or decommissioned.
pub fn next_voters(replicas: &[VoterCandidate<'_>]) -> Option<BTreeSet<ReplicaId>> {
    let voters: Vec<_> = replicas.iter().filter(|candidate| candidate.role >= ReplicaRole::Leader).collect();
    let votes_in = |zone: &str| {
        voters.iter().filter(|candidate| candidate.role <= ReplicaRole::Voter && candidate.zone == zone).count()
    };
    let learners = || replicas.iter().filter(|candidate| candidate.role == ReplicaRole::Learner);
    let first = learners().min_by_key(|candidate| (votes_in(candidate.zone), candidate.replica));
    let second = first.and_then(|first| {
        let others = learners().filter(|candidate| candidate.replica != first.replica);
        others.min_by_key(|candidate| {
            (votes_in(candidate.zone) + usize::from(candidate.zone == first.zone), candidate.replica)
        })
    });
    let weakness = |candidate: &&VoterCandidate<'_>| (candidate.role, votes_in(candidate.zone), candidate.replica);
    let weakest = voters.iter().copied().max_by_key(weakness)?;
    let with = |new: &[_]| [&voters, new].concat();
    let without = |old: ReplicaId| voters.iter().copied().filter(move |candidate| candidate.replica != old);
    let swap = first.and_then(|new| {
        let swapped = |old: &VoterCandidate<'_>| without(old.replica).chain([new]).collect::<Vec<_>>();
        let keeps_zones = |old: &VoterCandidate<'_>| zones_survived(&swapped(old)) >= zones_survived(&voters);
        let yields = |old: &&VoterCandidate<'_>| match old.role {
            ReplicaRole::LostVoter | ReplicaRole::LeavingVoter => true,
            ReplicaRole::AbsentVoter => keeps_zones(old),
            ReplicaRole::Voter => votes_in(old.zone) > votes_in(new.zone) + 1 && keeps_zones(old),
            ReplicaRole::Leader | ReplicaRole::Learner | ReplicaRole::LaggingLearner => false,
        };
        voters.iter().copied().filter(yields).max_by_key(weakness).map(swapped)
    });
    let next = match (voters.len(), first, second) {
        (1, Some(first), Some(second)) => with(&[first, second]),
        // Two voters lose their quorum when either fails. That is acceptable only if shards depend on both nodes
        // anyway.
        (1, Some(first), None) if first.has_shards => with(&[first]),
        (2, Some(first), _) => with(&[first]),
        (3.., _, _) if swap.is_some() => swap?,
        (3, Some(first), Some(second)) if zones_survived(&with(&[first, second])) >= zones_survived(&voters) => {
            with(&[first, second])
        }
        (4 | 6.., _, _) => without(weakest.replica).collect(),
        (5, _, _) if weakest.role == ReplicaRole::LostVoter => without(weakest.replica).collect(),
        (2.., _, _) if weakest.role == ReplicaRole::LeavingVoter && replicas.len() == voters.len() => {
            without(weakest.replica).collect()
        }
        _ => return None,
    };
    Some(next.into_iter().map(|candidate| candidate.replica).collect())
}

/// Returns how many zones can fail, in the worst case, without these voters losing their quorum.
fn zones_survived(voters: &[&VoterCandidate<'_>]) -> usize {
    let mut zones = BTreeMap::<&str, usize>::new();
    for voter in voters {
        *zones.entry(voter.zone).or_default() += 1;
    }
    let mut votes: Vec<usize> = zones.into_values().collect();
    votes.sort_unstable_by_key(|votes| Reverse(*votes));
    (1..votes.len()).take_while(|failed| 2 * votes[*failed..].iter().sum::<usize>() > voters.len()).count()
}

#[cfg(test)]
mod tests;
