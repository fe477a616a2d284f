//! The faults of Baton that the model would find. Generated scripts avoid them, unless `BATON_MODEL_FAULTS` names them.
//! When you fix one, delete its entry, and save its script as a regression test.

use crate::model::Model;
use crate::operation::{ClusterOperation, Id, Operation};

#[derive(Clone, Copy)]
pub(crate) struct KnownFault {
    name: &'static str,
    /// Whether the operation can lead to the fault, if it comes next.
    pub is_shown_by: fn(&Model, Operation) -> bool,
}

const KNOWN_FAULTS: [KnownFault; 1] = [
    // The customer is missing: `join a x; backup; erase a; allow a; opt-in a; restore-supplement; cart b; merge a b`.
    KnownFault { name: "restore-loses-opt-in", is_shown_by: restores_opt_in_of_erased_id },
];

impl KnownFault {
    /// Returns all faults except those in a list of names, which are separated by commas.
    pub fn all_except(names: &str) -> Vec<Self> {
        let names: Vec<_> = names.split_terminator(',').collect();
        for name in &names {
            assert!(KNOWN_FAULTS.iter().any(|fault| fault.name == *name), "`{name}` is not a known fault");
        }
        KNOWN_FAULTS.into_iter().filter(|fault| !names.contains(&fault.name)).collect()
    }
}

fn restores_opt_in_of_erased_id(model: &Model, operation: Operation) -> bool {
    let Some(backup) = model.backup() else { return false };
    let has_returned = |id| model.customer(id).has_opted_in_after_erasure_since(backup.customer(id));
    operation == Operation::Cluster(ClusterOperation::RestoreSupplement) && Id::ALL.into_iter().any(has_returned)
}
