//! Makes the scripts of one run from its seed.
//!
//! An opt-out can be seen to fail only while nothing else stops the message, and chance alone rarely leaves it that way
//! after a merge, a move and an erasure. The model is cheap, so each world takes the one of several random scripts that
//! has the most *situations* which the run has not had yet.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;

use crate::known_faults::KnownFault;
use crate::model::{MessageKind, Model, Truth};
use crate::operation::ClusterOperation::{
    Backup, Crash, LoseArchives, Publish, RestoreArchive, RestoreBackup, RestoreOlder, RestoreSupplement, Return,
    RollBack, Split,
};
use crate::operation::{Addresses, ClusterOperation, Event, Id, Mailbox, Operation, OperationKind, Subject};
use crate::script::Script;

const WORLDS: usize = 120;

/// Every so many worlds are about revenue, and the others about permission.
const REVENUE_EVERY: usize = 4;
const SMS_EVERY: usize = 7;
const UNPROVEN_EVERY: usize = 3;

/// The number of scripts from which a world chooses.
const CANDIDATES: usize = 12;

/// The numbers of operations in each world before the first operation on the cluster, after each, and between a backup
/// and its restore.
const STEPS_FIRST: usize = 5;
const STEPS_BETWEEN: usize = 2;
const STEPS_LOST: usize = 3;

/// A random script, and what happens in it.
struct Candidate {
    script: Script,
    situations: BTreeSet<String>,
}

pub(crate) fn generate(seed: u64, avoided: &[KnownFault]) -> Vec<Script> {
    let mut rng = Rng::with_seed(seed);
    let plan = plan(&mut rng);
    let kinds = OperationKind::all();
    let mut counts = BTreeMap::<String, u32>::new();
    let mut scripts = Vec::new();
    for world in 0..WORLDS {
        let addresses = match (world % SMS_EVERY, world % UNPROVEN_EVERY) {
            (0, _) => Addresses::Phones,
            (_, 0) => Addresses::Unproven,
            _ => Addresses::Proven,
        };
        let candidates = std::iter::repeat_with(|| {
            let menu = menu(&mut rng, &kinds, world % REVENUE_EVERY == 0);
            candidate(&mut rng, &plan, &menu, addresses, avoided)
        });
        let novelty = |situation: &String| 1_000_000 / (1 + counts.get(situation).copied().unwrap_or(0)).pow(2);
        let candidates = candidates.flatten().take(CANDIDATES);
        let best = candidates.max_by_key(|it| it.situations.iter().map(novelty).sum::<u32>()).unwrap();
        for situation in best.situations {
            *counts.entry(situation).or_default() += 1;
        }
        scripts.push(best.script);
    }
    scripts
}

/// The steps of all scripts. `None` is a world's own. The parts come in a random order, and chance decides which copies
/// the restore of a backup finds.
fn plan(rng: &mut Rng) -> Vec<Option<ClusterOperation>> {
    let mut after_backup = |lost: &[Option<ClusterOperation>], restores: &[ClusterOperation]| {
        let restore = rng.choice(restores).copied();
        let ending = if rng.bool() { [Some(LoseArchives), restore] } else { [restore, Some(Return)] };
        [&[Some(Backup)], lost, &ending].concat()
    };
    let mut parts = [
        vec![Some(Publish)],
        vec![Some(Split)],
        vec![Some(Crash), None, Some(RollBack)],
        after_backup(&[None; STEPS_LOST], &[RestoreSupplement]),
        // The last cluster is the successor of a successor.
        after_backup(&[None, None, Some(RestoreArchive), None], &[RestoreBackup, RestoreOlder]),
    ];
    rng.shuffle(&mut parts);
    let mut plan = vec![None; STEPS_FIRST];
    for part in parts {
        plan.extend(part);
        plan.extend([None; STEPS_BETWEEN]);
    }
    plan
}

/// Chooses the kinds of operations for one script, each as often as its weight says. With few kinds, the same ones meet
/// more often.
fn menu<'k>(rng: &mut Rng, kinds: &'k [OperationKind], is_about_revenue: bool) -> Vec<&'k OperationKind> {
    let percent = |subject| match (subject, is_about_revenue) {
        (Subject::Address, false) | (Subject::Revenue, true) => 100,
        (Subject::Identity, _) => 70,
        (Subject::OptIn, false) => 40,
        (Subject::OptOut, false) | (Subject::Address, true) => 20,
        _ => 0,
    };
    let chosen = kinds.iter().filter(|kind| rng.u8(..100) < percent(kind.subject));
    chosen.flat_map(|kind| std::iter::repeat_n(kind, kind.weight)).collect()
}

/// Returns `None` if the model does not accept an operation on the cluster after the random ones.
fn candidate(
    rng: &mut Rng,
    plan: &[Option<ClusterOperation>],
    menu: &[&OperationKind],
    addresses: Addresses,
    avoided: &[KnownFault],
) -> Option<Candidate> {
    let mut model = Model::new(addresses);
    let mut operations = Vec::new();
    let mut names = Vec::new();
    let mut situations = BTreeSet::new();
    for planned in plan {
        let (operation, next) = loop {
            let operation = match planned {
                Some(operation) => Operation::Cluster(*operation),
                // Without a consent, no opt-out could make a difference.
                None if operations.is_empty() => {
                    Operation::Send { id: Id::A, event: Event::Join(Mailbox::X), late: None }
                }
                None => {
                    let kind = rng.choice(menu)?;
                    *rng.choice(&kind.operations)?
                }
            };
            let is_avoided = avoided.iter().any(|fault| (fault.is_shown_by)(&model, operation));
            match model.after(operation).filter(|_| !is_avoided) {
                Some(next) => break (operation, next),
                None if planned.is_some() => return None,
                None => {}
            }
        };
        operations.push(operation);
        names.push(operation.name());
        situations.extend(situations_after(&model, &next, &names));
        model = next;
    }
    Some(Candidate { script: Script { addresses, operations }, situations })
}

/// Describes a step: its operation, what it does to the revenue, and each opt-out that alone stops a newsletter.
fn situations_after(before: &Model, after: &Model, names: &[String]) -> Vec<String> {
    let name = &names[names.len() - 1];
    let mut situations = vec![name.clone()];
    let revenue = after.figures().revenue;
    if revenue != 0 {
        situations.push(format!("{name} makes revenue {:?}", revenue.cmp(&before.figures().revenue)));
    }
    for verdict in after.verdicts.iter().filter(|it| it.kind == MessageKind::Newsletter && it.arrives == Truth::No) {
        if let Some(first) = verdict.obstacles.iter().find(|it| it.holds.is_certain())
            && verdict.obstacles.iter().all(|it| !it.holds.is_certain() || it.via == first.via)
        {
            situations.push(format!("{} through {:?}", names[first.step], first.via));
        }
    }
    situations
}
