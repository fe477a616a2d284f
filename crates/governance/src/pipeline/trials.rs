//! Which policies with a trial stand in the way of a message. Customers take part in a trial from then on.
//!
//! The answer does not depend on whether the policy is waived for the customer, so both groups begin to take part in the same situations.

use baton_model::send::{Category, SendState};
use baton_rules::DecisionBudget;

use super::{Row, Subject, caps, first_refusal, spacing, suppression};
use crate::policy::{Policy, concerning};

/// The policies with a trial that block the message, or would. A message that cannot be sent in any case has none.
pub(crate) fn blocking<'s>(subject: &Subject<'s>, budget: &mut DecisionBudget) -> Vec<&'s Policy> {
    let Subject { send, message, ledger, world } = *subject;
    let mut tried: Vec<_> = concerning(world, message).filter(|policy| policy.trial.is_some()).collect();
    let rows = [Row::Holds, Row::Ended, Row::Reachability, Row::Permission];
    if tried.is_empty()
        || send.kind.category != Category::Marketing
        || first_refusal(&rows, subject, budget, &mut Vec::new()).is_some()
    {
        return Vec::new();
    }
    let needs_place = matches!(send.state, SendState::Deferred { .. }) && !ledger.is_exempt(send);
    tried.retain(|policy| {
        (needs_place && (caps::blocks(subject, policy) || spacing::blocks(subject, policy)))
            || suppression::blocks(subject, policy, budget)
    });
    tried
}
