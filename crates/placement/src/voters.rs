//! Which replicas vote in the system group, which has a replica on every node: three or five, spread over zones.
//!
//! No change lowers the number of node or zone failures that the group survives. So a learner takes the vote of an absent voter
//! instead of voting beside it, and there is no fourth voter: four survive one failure, as three do, and may have two votes in one zone.
//! Only a voter that is lost or decommissioned gives its vote to a learner in any zone: an absent one may just be restarting.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use baton_model::ids::ReplicaId;

/// A replica, as the leader of the group sees it.
#[derive(Debug, Clone, Copy)]
pub struct Candidate<'a> {
    /// The replica.
    pub replica: ReplicaId,
    /// The zone of its node.
    pub zone: &'a str,
    /// What it does.
    pub part: Part,
    /// Its node has replicas of shards, or is about to get some.
    pub has_shards: bool,
}

/// The part of a replica in its group. Of two voters, the later one in this list gives up its vote first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// It does not vote, and is not ready to.
    LaggingLearner,
    /// It does not vote, and might: it answers, and its log is close to the leader's.
    Learner,
    /// It leads, and votes.
    Leader,
    /// It votes.
    Voter,
    /// It votes, and its node is being decommissioned.
    LeavingVoter,
    /// It votes, and its node does not answer.
    AbsentVoter,
    /// It votes, and its node has been silent for the balancer's patience, or is both silent and decommissioned.
    LostVoter,
}

/// The next voters, if they are to change.
pub fn next_voters(replicas: &[Candidate<'_>]) -> Option<BTreeSet<ReplicaId>> {
    let voters: Vec<_> = replicas.iter().filter(|one| one.part >= Part::Leader).collect();
    let votes_in = |zone: &str| voters.iter().filter(|one| one.part <= Part::Voter && one.zone == zone).count();
    let learners = || replicas.iter().filter(|one| one.part == Part::Learner);
    let first = learners().min_by_key(|one| (votes_in(one.zone), one.replica));
    let second = first.and_then(|first| {
        let others = learners().filter(|one| one.replica != first.replica);
        others.min_by_key(|one| (votes_in(one.zone) + usize::from(one.zone == first.zone), one.replica))
    });
    let weakness = |one: &&Candidate<'_>| (one.part, votes_in(one.zone), one.replica);
    let weakest = voters.iter().copied().max_by_key(weakness)?;
    let with = |new: &[_]| [&voters, new].concat();
    let without = |old: ReplicaId| voters.iter().copied().filter(move |one| one.replica != old);
    let swap = first.and_then(|new| {
        let swapped = |old: &Candidate<'_>| without(old.replica).chain([new]).collect::<Vec<_>>();
        let keeps_zones = |old: &Candidate<'_>| zones_survived(&swapped(old)) >= zones_survived(&voters);
        let yields = |old: &&Candidate<'_>| match old.part {
            Part::LostVoter | Part::LeavingVoter => true,
            Part::AbsentVoter => keeps_zones(old),
            Part::Voter => votes_in(old.zone) > votes_in(new.zone) + 1 && keeps_zones(old),
            Part::Leader | Part::Learner | Part::LaggingLearner => false,
        };
        voters.iter().copied().filter(yields).max_by_key(weakness).map(swapped)
    });
    let next = match (voters.len(), first, second) {
        (1, Some(first), Some(second)) => with(&[first, second]),
        // Two voters stop when either fails. That costs nothing only if shards depend on both nodes anyway.
        (1, Some(first), None) if first.has_shards => with(&[first]),
        (2, Some(first), _) => with(&[first]),
        (3.., _, _) if swap.is_some() => swap?,
        (3, Some(first), Some(second)) if zones_survived(&with(&[first, second])) >= zones_survived(&voters) => {
            with(&[first, second])
        }
        (4 | 6.., _, _) => without(weakest.replica).collect(),
        (5, _, _) if weakest.part == Part::LostVoter => without(weakest.replica).collect(),
        _ => return None,
    };
    Some(next.into_iter().map(|one| one.replica).collect())
}

/// How many zones can fail, whichever they are, without costing these voters their quorum.
fn zones_survived(voters: &[&Candidate<'_>]) -> usize {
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

    /// Replicas from 1 on, each a zone and a part: `l` leads, `v` votes, `d` votes and is decommissioned, `a` votes and is absent, `x`
    /// votes and is lost, `f` follows, `e` follows and has no shards, `-` is behind.
    fn candidates(replicas: &str) -> Vec<Candidate<'_>> {
        let candidate = |(number, text)| {
            let (zone, does) = str::split_at(text, 1);
            let part = match does {
                "l" => Part::Leader,
                "v" => Part::Voter,
                "d" => Part::LeavingVoter,
                "a" => Part::AbsentVoter,
                "x" => Part::LostVoter,
                "f" | "e" => Part::Learner,
                _ => Part::LaggingLearner,
            };
            Candidate { replica: ReplicaId(number), zone, part, has_shards: does != "e" }
        };
        (1..).zip(replicas.split(' ')).map(candidate).collect()
    }

    #[test]
    fn the_next_voters() {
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
        // The voters that answer, beyond a quorum.
        let spare = |voters: &[&Candidate<'_>]| {
            voters.iter().filter(|one| one.part < Part::AbsentVoter).count().checked_sub(voters.len() / 2 + 1)
        };
        let words = ["Av", "Bv", "Cv", "Aa", "Ca", "Bx", "Cd", "Af", "Bf", "Cf", "A-"];
        for mut digits in 0..words.len().pow(5) {
            let mut replicas = "Al".to_owned();
            for _ in 0..5 {
                replicas = replicas + " " + words[digits % words.len()];
                digits /= words.len();
            }
            let all = candidates(&replicas);
            let before: Vec<_> = all.iter().filter(|one| one.part >= Part::Leader).collect();
            let Some(next) = next_voters(&all) else { continue };
            let after: Vec<_> = all.iter().filter(|one| next.contains(&one.replica)).collect();
            assert!(spare(&after) >= spare(&before) && next.contains(&ReplicaId(1)), "{replicas}: {next:?}");
            let is_given_up = |one: &&Candidate<'_>| matches!(one.part, Part::LeavingVoter | Part::LostVoter);
            if !before.iter().any(|one| is_given_up(one) && !next.contains(&one.replica)) {
                assert!(zones_survived(&after) >= zones_survived(&before), "{replicas}: {next:?}");
            }
        }
    }
}
