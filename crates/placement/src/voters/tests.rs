//! Tests which voters the system group chooses, and that no change weakens it.

use super::*;

/// Parses replicas, numbered from 1. Each word is a zone letter and a role: `l` leader, `v` voter, `d`
/// decommissioned voter, `a` absent voter (silent, or in maintenance), `x` lost voter, `f` learner, `e` learner without
/// shards, `-` lagging learner.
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
        ("Al Bv Cd", "1 2", "a voter that leaves gives up its vote even without a successor"),
        ("Al Bd", "1", "down to a single voter"),
        ("Al Av Av Av Ad", "1 2 3 4", "and as one of five"),
        ("Al Bv Cd C-", "", "but it waits for a learner that is catching up"),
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
