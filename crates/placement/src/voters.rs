//! Chooses the voters of the system group, the Raft group for cluster-wide state, which has a replica on every node. It
//! aims for three or five voters, spread across zones.
//!
//! No change lowers the number of node or zone failures that the group survives. A learner therefore replaces an absent
//! voter instead of being added beside it. No fourth voter is added: four survive one failure, as three do, and may
//! have two votes in one zone.
//!
//! Only a lost or decommissioned voter is replaced regardless of zones, because an absent one may just be restarting.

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
    /// A voter whose node does not respond.
    AbsentVoter,
    /// A voter whose node has been silent for long enough that the balancer treats it as lost, or is both silent and
    /// decommissioned.
    LostVoter,
}

/// Returns the voters after the next change, or `None` if no change is needed or possible.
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
mod tests {
    use super::*;

    /// Parses replicas, numbered from 1. Each word is a zone letter and a role: `l` leader, `v` voter, `d`
    /// decommissioned voter, `a` absent voter, `x` lost voter, `f` learner, `e` learner without shards, `-` lagging
    /// learner.
    fn candidates(replicas: &str) -> Vec<VoterCandidate<'_>> {
        let candidate = |(number, text)| {
            let (zone, letter) = str::split_at(text, 1);
            let role = match letter {
                "l" => ReplicaRole::Leader,
                "v" => ReplicaRole::Voter,
                "d" => ReplicaRole::LeavingVoter,
                "a" => ReplicaRole::AbsentVoter,
                "x" => ReplicaRole::LostVoter,
                "f" | "e" => ReplicaRole::Learner,
                _ => ReplicaRole::LaggingLearner,
            };
            VoterCandidate { replica: ReplicaId(number), zone, role, has_shards: letter != "e" }
        };
        (1..).zip(replicas.split(' ')).map(candidate).collect()
    }

    #[test]
    fn voters_change_according_to_roles_and_zones() {
        for (replicas, expected, why) in [
            ("Al Be", "", "a second voter would be one more way to fail"),
            ("Al A- Af", "1 3", "shards need both nodes anyway"),
            ("Al Be Ce", "1 2 3", "two learners make three voters in one step"),
            ("Al Av Af Bf", "1 2 4", "the zone with the fewest votes comes first"),
            ("Al Bv Cv Af", "", "there is no fourth voter"),
            ("Al Bv Cv Af Bf", "1 2 3 4 5", "two learners make five voters"),
            ("Al Bv Cv Af Af", "", "zone A would have the majority"),
            ("Al Av Av Av Av Af", "", "five are enough"),
            ("Al Av Bv Cf", "1 3 4", "a new zone takes a vote from a crowded one"),
            ("Al Av Bv Bv Cv Cf Af", "", "nothing would be more even"),
            ("Al Bv Ca Cf", "1 2 4", "a learner takes the vote of an absent voter"),
            ("Al Bv Ca Af", "", "unless zone A would have the majority"),
            ("Al Bv Cx Af", "1 2 4", "which is better than counting on a lost voter"),
            ("Al Bd Ca Bf", "1 3 4", "the absent one is alone in its zone, so the one that leaves goes first"),
            ("Al Bv Ca C-", "", "but not before it has caught up"),
            ("Al Bd Cv Bf", "1 3 4", "and the vote of one that leaves"),
            ("Al Bd Ca Df", "1 2 4", "the absent one first"),
            ("Al Av Bv Cv", "1 3 4", "three of four are as good, and spread better"),
            ("Al Ba Av Cv", "1 3 4", "and better if one is absent"),
            ("Al Av Aa Av Av", "", "one of five may be restarted"),
            ("Al Av Ax Av Ax", "1 2 3 4", "lost voters of five leave one by one"),
            ("Al Av Ax", "", "two of two would be no better than two of three"),
        ] {
            let next = next_voters(&candidates(replicas)).unwrap_or_default();
            let next: Vec<String> = next.iter().map(ToString::to_string).collect();
            assert_eq!(next.join(" "), expected, "{replicas}: {why}");
        }
    }

    #[test]
    fn no_change_lowers_the_failures_that_the_group_survives() {
        // The number of responsive voters in excess of a quorum, or `None` without a quorum.
        let spare = |voters: &[&VoterCandidate<'_>]| {
            voters
                .iter()
                .filter(|candidate| candidate.role < ReplicaRole::AbsentVoter)
                .count()
                .checked_sub(voters.len() / 2 + 1)
        };
        let words = ["Av", "Bv", "Cv", "Aa", "Ca", "Bx", "Cd", "Af", "Bf", "Cf", "A-"];
        for mut digits in 0..words.len().pow(5) {
            let mut replicas = "Al".to_owned();
            for _ in 0..5 {
                replicas = replicas + " " + words[digits % words.len()];
                digits /= words.len();
            }
            let all = candidates(&replicas);
            let before: Vec<_> = all.iter().filter(|candidate| candidate.role >= ReplicaRole::Leader).collect();
            let Some(next) = next_voters(&all) else { continue };
            let after: Vec<_> = all.iter().filter(|candidate| next.contains(&candidate.replica)).collect();
            assert!(spare(&after) >= spare(&before) && next.contains(&ReplicaId(1)), "{replicas}: {next:?}");
            let is_given_up = |candidate: &&VoterCandidate<'_>| {
                matches!(candidate.role, ReplicaRole::LeavingVoter | ReplicaRole::LostVoter)
            };
            if !before.iter().any(|candidate| is_given_up(candidate) && !next.contains(&candidate.replica)) {
                assert!(zones_survived(&after) >= zones_survived(&before), "{replicas}: {next:?}");
            }
        }
    }
}
