//! Merges and erasures on two shards whose leaders are killed, with calls that are lost, delayed and repeated.
//!
//! The decisions, the rows, the order of a request's steps and the encoding of calls are the product's own. A new
//! leader knows only the committed rows. The product's call handlers and job scheduling need gRPC and actors, so
//! [`driver`] and [`jobs`] model them and must be changed along with them.
//!
//! The parent module checks that a shard commits a prefix of its leader's batches. This simulation assumes that, and
//! has no Raft.

mod clients;
mod cluster;
mod driver;
mod fault;
mod jobs;
mod node;
mod oracle;
mod restore;
mod shard;
mod split;
mod tests;

use std::collections::BTreeSet;

use clients::MergeClientAction;
use cluster::{MergeCluster, MergeDisruption};
use fault::MergeBug;
use node::MergeNode;
use shard::ProtocolStep;

/// A run that takes more steps than this counts as stuck.
const STEPS_MAX: usize = 20_000;

/// The inputs of a run.
struct RunPlan {
    seed: u64,
    /// What clients do, each with its time in milliseconds.
    actions: Vec<(i64, MergeClientAction)>,
    disruption: MergeDisruption,
    /// An injected bug, and a substring of the violation that it must cause. Other violations are then ignored.
    fault: Option<(MergeBug, &'static str)>,
}

/// What happened in a run.
struct RunSummary {
    /// The batches of merges and erasures that were next to be committed, in order.
    steps: Vec<ProtocolStep>,
    /// The difficult situations that occurred.
    cases: BTreeSet<&'static str>,
    /// The committed batches of both shards, each with its time.
    log: Vec<(i64, shard::SimBatch)>,
}

/// Runs until nothing is left to do, and returns the first violation.
fn simulate(plan: &RunPlan) -> Result<RunSummary, String> {
    let node = MergeNode::new(MergeCluster::new(plan));
    for (number, (millis, act)) in plan.actions.iter().enumerate() {
        node.spawn(None, *millis, node.clone().perform(number, *act));
    }
    let wanted = plan.fault.map_or("", |(_, violation)| violation);
    let violation = || node.cluster().oracle.violations.drain(..).find(|violation| violation.contains(wanted));
    let mut found = None;
    for step in 1..=STEPS_MAX {
        if !node.step() {
            let cluster = &mut *node.cluster();
            cluster.oracle.check_end(&cluster.shards);
            break;
        }
        if step == STEPS_MAX {
            node.cluster().oracle.violations.push("a request or a call never finishes".to_owned());
        }
        found = violation();
        if found.is_some() {
            break;
        }
    }
    let found = found.or_else(violation);
    let cluster = &mut *node.cluster();
    // The tasks refer to the cluster, so it would never be freed.
    cluster.tasks.clear();
    match found {
        Some(violation) => Err(format!("{violation}, after:\n{}", cluster.oracle.trace.join("\n"))),
        None => Ok(RunSummary {
            steps: cluster.steps.clone(),
            cases: cluster.oracle.cases.clone(),
            log: std::mem::take(&mut cluster.log),
        }),
    }
}
