//! Finds the policies under trial that block a message. A *trial* waives a policy for a random share of customers to
//! measure its effect, and a customer takes part from the first message that the policy blocks or would block.
//!
//! The result does not depend on whether the policy is waived for the customer, so both groups join in the same
//! situations.

use baton_model::send::{Category, SendState};
use baton_rules::DecisionBudget;

use super::{PipelineStage, SendCandidate, caps, first_refusal, spacing, suppression};
use crate::policy::{Policy, policies_including_waived};

/// Returns the policies under trial that block the candidate, or would if they were not waived. Returns none if the
/// message could not be sent anyway.
pub(crate) fn blocking_policies<'s>(candidate: &SendCandidate<'s>, budget: &mut DecisionBudget) -> Vec<&'s Policy> {
    let SendCandidate { send, message, ledger, context } = *candidate;
    let mut under_trial: Vec<_> =
        policies_including_waived(context, message).filter(|policy| policy.trial.is_some()).collect();
    // The checks that no trial waives: the send is paused, has already ended, has no address, or is not permitted.
    let stages = [PipelineStage::Pauses, PipelineStage::Ended, PipelineStage::Reachability, PipelineStage::Permission];
    if under_trial.is_empty()
        || send.kind.category != Category::Marketing
        || first_refusal(&stages, candidate, budget, &mut Vec::new()).is_some()
    {
        return Vec::new();
    }
    // Frequency caps and spacing apply only to a send that still waits to be released for delivery.
    let checks_frequency = matches!(send.state, SendState::Deferred { .. }) && !ledger.is_exempt(send);
    under_trial.retain(|policy| {
        (checks_frequency && (caps::blocks(candidate, policy) || spacing::blocks(candidate, policy)))
            || suppression::blocks(candidate, policy, budget)
    });
    under_trial
}
