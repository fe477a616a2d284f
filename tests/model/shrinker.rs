//! Shortens a failing script. The variants of each pass run as worlds of one node, so a pass costs less than a run.

use crate::known_faults::KnownFault;
use crate::operation::Operation;
use crate::runner::run;
use crate::script::Script;
use crate::world::Failure;

type Variants = fn(&[Operation]) -> Vec<Vec<Operation>>;

/// Each list of operations on the cluster needs a node of its own, so those go one by one only when few others remain.
const PASSES: [Variants; 4] = [without_the_cluster, simpler_steps, without_one_on_the_cluster, simpler_steps];

/// Returns the shortest variant that still fails. It does not turn into one of the avoided faults.
pub(crate) async fn shrink(mut failure: Failure, avoided: &[KnownFault]) -> Failure {
    for variants in PASSES {
        loop {
            let mut scripts = Vec::new();
            for operations in variants(&failure.script.operations) {
                let script = Script { operations, ..failure.script };
                if script != failure.script && script.evaluate(avoided).is_ok() && !scripts.contains(&script) {
                    scripts.push(script);
                }
            }
            let Some(shorter) = run(scripts).await.into_iter().next() else { break };
            println!("shrunk to: {}", shorter.script);
            failure = shorter;
        }
    }
    failure
}

/// Tries without any operation on the cluster, and with only its last ones.
fn without_the_cluster(operations: &[Operation]) -> Vec<Vec<Operation>> {
    let on_cluster = indexes(operations, true);
    [0, 1, 2, 3].map(|kept| without(operations, &on_cluster[..on_cluster.len().saturating_sub(kept)])).to_vec()
}

fn without_one_on_the_cluster(operations: &[Operation]) -> Vec<Vec<Operation>> {
    let on_cluster = indexes(operations, true);
    // A backup goes together with its restore.
    on_cluster.windows(1).chain(on_cluster.windows(2)).map(|removed| without(operations, removed)).collect()
}

/// Removes runs of the world's own steps, or all that have the same name, or makes a late event punctual.
fn simpler_steps(operations: &[Operation]) -> Vec<Vec<Operation>> {
    let own = indexes(operations, false);
    let runs = [1, 2, 3, 5, 8].into_iter().flat_map(|length| own.windows(length));
    let mut variants: Vec<_> = runs.map(|removed| without(operations, removed)).collect();
    for index in own {
        let name = operations[index].name();
        variants.push(operations.iter().copied().filter(|operation| operation.name() != name).collect());
        let mut punctual = operations.to_vec();
        if let Operation::Send { late, .. } = &mut punctual[index] {
            *late = None;
        }
        variants.push(punctual);
    }
    variants
}

fn indexes(operations: &[Operation], is_on_cluster: bool) -> Vec<usize> {
    (0..operations.len()).filter(|index| operations[*index].on_cluster().is_some() == is_on_cluster).collect()
}

fn without(operations: &[Operation], removed: &[usize]) -> Vec<Operation> {
    (0..operations.len()).filter(|index| !removed.contains(index)).map(|index| operations[index]).collect()
}
