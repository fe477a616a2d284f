//! The faults of Baton that the model would find. Generated scripts avoid them, unless `BATON_MODEL_FAULTS` names them.
//! When you fix one, delete its entry, and save its script as a regression test.

use crate::model::Model;
use crate::operation::{ClusterOperation, Event, Id, Operation};

#[derive(Clone, Copy)]
pub(crate) struct KnownFault {
    name: &'static str,
    /// Whether the operation can lead to the fault, if it comes next.
    pub is_shown_by: fn(&Model, Operation) -> bool,
}

const KNOWN_FAULTS: [KnownFault; 6] = [
    // The order counts twice: `cart a; cart b; order a tea; order b tea; merge a b`.
    KnownFault { name: "order-under-two-ids", is_shown_by: sends_order_of_another_customer },
    // The order or its refund gets the rate of the merge: `cart a; order b pot; publish; merge b a`.
    KnownFault { name: "merge-revalues-order", is_shown_by: merges_order_with_earlier_rate },
    // The copy with the earlier timestamp counts: `cart a; order b tea; order b tea late 2; merge a b`.
    KnownFault { name: "merge-takes-other-copy", is_shown_by: sends_late_copy_before_merge },
    // Insights keep the whole order: `cart a; cart b; order a tea; refund b tea; merge b a`.
    KnownFault { name: "merge-misses-refund", is_shown_by: merges_refund_with_its_order },
    // The order does not count: `join a x; cart a; pause a; cart b; merge a b; order b bag late 3`.
    KnownFault { name: "merge-forgets-earlier-entry", is_shown_by: sends_late_order_after_merge },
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

fn sends_order_of_another_customer(model: &Model, operation: Operation) -> bool {
    let Some(sent) = model.event_of(operation) else { return false };
    let Event::Order(order) = sent.event else { return false };
    let has_order = |id| model.customer(id).ledger.has(order);
    !has_order(sent.id) && Id::ACCOUNTS.into_iter().any(has_order)
}

fn sends_late_copy_before_merge(model: &Model, operation: Operation) -> bool {
    let Some(sent) = model.event_of(operation).filter(|sent| sent.before_step.is_some()) else { return false };
    let is_copy = matches!(sent.event, Event::Order(order) if model.customer(sent.id).ledger.has(order));
    is_copy && model.primary(Id::A) != model.primary(Id::B)
}

fn merges_order_with_earlier_rate(model: &Model, operation: Operation) -> bool {
    let has_such_order = |id| model.customer(id).ledger.has_order_at_other_rate(model.rate());
    matches!(operation, Operation::Merge(..)) && Id::ACCOUNTS.into_iter().any(has_such_order)
}

fn merges_refund_with_its_order(model: &Model, operation: Operation) -> bool {
    let [a, b] = Id::ACCOUNTS.map(|id| &model.customer(id).ledger);
    let have_both_entered = a.has_entered() && b.has_entered();
    matches!(operation, Operation::Merge(..)) && have_both_entered && (a.has_refund_for(b) || b.has_refund_for(a))
}

fn sends_late_order_after_merge(model: &Model, operation: Operation) -> bool {
    let Some(sent) = model.event_of(operation).filter(|sent| sent.before_step.is_some()) else { return false };
    matches!(sent.event, Event::Order(_)) && model.primary(Id::A) == model.primary(Id::B)
}

fn restores_opt_in_of_erased_id(model: &Model, operation: Operation) -> bool {
    let Some(backup) = model.backup() else { return false };
    let has_returned = |id| model.customer(id).has_opted_in_after_erasure_since(backup.customer(id));
    operation == Operation::Cluster(ClusterOperation::RestoreSupplement) && Id::ALL.into_iter().any(has_returned)
}
