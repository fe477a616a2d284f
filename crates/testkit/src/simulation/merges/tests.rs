//! The invariants hold when a leader is lost at any step and in random storms, and each check finds a rule that is
//! broken on purpose.

use std::collections::{BTreeMap, BTreeSet};

use baton_storage::records::kinds::RowKind;

use super::clients::MergeClientAction::{self, Erase, Identify, Merge, SignUp, Upload};
use super::cluster::{LeaderLoss, MergeDisruption};
use super::fault::MergeBug;
use super::restore::restore;
use super::split::{SplitDisruption, split};
use super::{RunPlan, simulate};
use crate::seeded::SimRng;
use crate::simulation::tests::seeds_or;

/// The last digit of an id decides its shard.
const USERS: [&str; 4] = ["user-0", "user-1", "user-2", "user-3"];
const VISITORS: [&str; 2] = ["anonymous:v0", "anonymous:v1"];

/// The default seeds. Set `BATON_SEEDS=from..to` to run others.
const SEEDS: std::ops::Range<u64> = 0..100;

/// Each of these occurs in at least three of those seeds. The first three are the reasons of refused merges.
const CASES: [&str; 10] = [
    "already_merged",
    "busy",
    "erased",
    "a deposed leader finishes a request",
    "a primary becomes an alias",
    "a primary is erased during a merge",
    "a secondary is erased during a merge",
    "a seal overtakes an erasure",
    "an erasure spares another customer's alias",
    "an event under an alias is a duplicate",
];

#[test]
fn merges_and_erasures_survive_the_loss_of_a_leader_at_every_step() {
    let [ada, ben, ..] = USERS;
    let [_, visitor] = VISITORS;
    let scripts = [
        // A visitor with a running journey and two pieces of history signs in. Then another user claims the visitor.
        vec![
            (0, SignUp(visitor)),
            (200, Upload(visitor)),
            (300, Identify(visitor, ada)),
            (320, SignUp(visitor)),
            (900, Identify(visitor, ben)),
        ],
        // An operator merges two users, and erases both by the alias.
        vec![(0, SignUp(ada)), (0, SignUp(ben)), (300, Merge(ben, ada)), (800, Erase(ben))],
        // The primary is erased while it is absorbing the visitor.
        vec![(0, SignUp(visitor)), (200, Upload(visitor)), (300, Identify(visitor, ada)), (308, Erase(ada))],
    ];
    let mut covered = BTreeSet::new();
    let mut cases = BTreeSet::new();
    for actions in scripts {
        let run = |disruption| {
            let plan = RunPlan { seed: 0, actions: actions.clone(), disruption, fault: None };
            simulate(&plan).unwrap_or_else(|found| panic!("{actions:?} with {disruption:?}: {found}"))
        };
        let undisturbed = run(MergeDisruption::None);
        cases.extend(undisturbed.cases);
        for (index, step) in undisturbed.steps.into_iter().enumerate() {
            for loss in LeaderLoss::all() {
                assert_eq!(run(MergeDisruption::AtStep(index, loss)).steps[index], step, "runs are not repeatable");
            }
            covered.insert(step);
        }
    }
    assert_eq!(covered.len(), 11, "a kind of step is missing from {covered:?}");
    assert!(cases.contains("a secondary is erased during a merge"), "{cases:?}");
}

#[test]
fn concurrent_merges_and_erasures_keep_the_invariants_in_a_storm() {
    let seeds = seeds_or(SEEDS);
    let mut cases = BTreeMap::<&str, usize>::new();
    for seed in seeds.clone() {
        let summary = simulate(&storm(seed, None)).unwrap_or_else(|found| {
            panic!("{found}\nrepeat it: BATON_SEEDS={seed}..{} cargo xtask test simulation::merges", seed + 1)
        });
        for case in summary.cases {
            *cases.entry(case).or_default() += 1;
        }
    }
    let is_frequent = |case: &&str| cases.get(case).is_some_and(|times| *times >= 3);
    assert!(seeds != SEEDS || CASES.iter().all(is_frequent), "a case was hardly tried: {cases:#?}");
}

#[test]
fn shards_that_are_restored_from_different_moments_agree_about_merges_and_erasures() {
    let [ada, ben, ..] = USERS;
    let visitor = VISITORS[1];
    let scripts = [
        vec![(0, SignUp(visitor)), (300, Identify(visitor, ada)), (320, SignUp(visitor)), (900, Erase(ada))],
        vec![(0, SignUp(ada)), (0, SignUp(visitor)), (300, Identify(visitor, ada)), (600, Merge(ada, ben))],
        vec![(0, SignUp(ada)), (0, SignUp(ben)), (300, Merge(ben, ada)), (800, Erase(ben))],
    ];
    let mut found = Vec::new();
    for (script, actions) in scripts.into_iter().enumerate() {
        let log = simulate(&RunPlan { seed: 0, actions, disruption: MergeDisruption::None, fault: None }).unwrap().log;
        let steps: Vec<_> =
            (0..=log.len()).filter(|end| log.get(*end).is_none_or(|(_, batch)| batch.step.is_some())).collect();
        let mut cuts = steps.iter().flat_map(|first| steps.iter().map(|second| [*first, *second]));
        for ends in cuts.clone() {
            let next = ends.map(|end| log.get(end).map(|(_, batch)| (batch.step, batch.customer.as_str())));
            found.extend(
                restore(&log, ends, true)
                    .first()
                    .map(|violation| format!("script {script}, before {next:?}: {violation}")),
            );
        }
        assert!(cuts.any(|ends| !restore(&log, ends, false).is_empty()), "script {script} needs no repair");
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn a_split_survives_the_loss_of_a_node_at_every_step() {
    let mut kinds = Vec::new();
    for seed in seeds_or(0..4) {
        let log = simulate(&storm(seed, None)).unwrap().log;
        kinds.extend(
            log[log.len() / 3..]
                .iter()
                .flat_map(|(_, batch)| &batch.writes)
                .filter_map(|row| RowKind::from_key(&row.key)),
        );
        for step in 0..split(&log, None).unwrap() {
            for disruption in SplitDisruption::ALL {
                split(&log, Some((step, disruption)))
                    .unwrap_or_else(|found| panic!("seed {seed}, {disruption:?} at step {step}: {found}"));
            }
        }
    }
    assert!(
        [RowKind::Timer, RowKind::Outbox, RowKind::Request, RowKind::PendingErasure, RowKind::Tombstone]
            .iter()
            .all(|kind| kinds.contains(kind))
    );
}

#[test]
fn each_check_finds_a_broken_rule() {
    let faults = [
        (MergeBug::ForgetsRequests, "never finishes"),
        (MergeBug::AbsorbsWithoutSeal, "is live twice"),
        (MergeBug::AbsorbsWithoutSeal, "is sent twice"),
        (MergeBug::ForcesSeals, "is in a cycle"),
        (MergeBug::GivesUpClaims, "neither lists nor claims"),
        (MergeBug::GivesUpClaims, "is incomplete"),
        (MergeBug::ConfirmsEarly, "is decided twice"),
        (MergeBug::SkipsPieces, "has 0 copies"),
        (MergeBug::DropsEnrolments, "is live in no customer"),
        (MergeBug::DropsEnrolments, "were delivered"),
        (MergeBug::DropsSends, "exceeds the cap"),
        (MergeBug::ErasesOnlyNamedId, "gets a permit"),
        (MergeBug::SparesOpenClaims, "outlives the erasure"),
        (MergeBug::ErasesOthersAliases, "is erased without its primary"),
        (MergeBug::ErasesNewAliases, "is erased without its primary"),
        (MergeBug::LeavesRecords, "still has a row"),
    ];
    let is_missed = |fault: &_| SEEDS.clone().all(|seed| simulate(&storm(seed, Some(*fault))).is_ok());
    assert_eq!(faults.into_iter().filter(is_missed).collect::<Vec<_>>(), []);
}

/// Returns a plan with random faults and bursts of conflicting calls.
fn storm(seed: u64, fault: Option<(MergeBug, &'static str)>) -> RunPlan {
    let mut rng = SimRng::new(!seed);
    let mut actions = Vec::new();
    for burst in 0..5 {
        let first = rng.below(USERS.len());
        let visitor = rng.choose(&VISITORS);
        let [a, b, c] = [0, 1, 2].map(|offset| USERS[(first + offset) % USERS.len()]);
        let mut calls: Vec<MergeClientAction> = match rng.below(6) {
            0 => vec![SignUp(visitor), Identify(visitor, a), Identify(visitor, b)],
            1 => vec![SignUp(a), Merge(a, b), Merge(b, a)],
            2 => vec![SignUp(a), Identify(visitor, a), Merge(a, b), Merge(b, c)],
            3 => vec![SignUp(a), Upload(a), Merge(a, c)],
            4 => vec![Identify(visitor, a), Identify(visitor, b), Erase(b)],
            _ => vec![SignUp(visitor), Identify(visitor, a)],
        };
        calls.push(SignUp(rng.choose(&[a, b, visitor])));
        if rng.once_in(4) {
            calls.push(Erase(rng.choose(&[a, b, visitor])));
        }
        actions.extend(calls.into_iter().map(|act| (burst * 1_000 + i64::try_from(rng.below(60)).unwrap(), act)));
    }
    RunPlan { seed, actions, disruption: MergeDisruption::Storm, fault }
}
