//! Defers a message while a policy depends on a segment whose members are not known yet, because the segment's rule
//! reads a score whose model has not been trained.

use baton_model::reason::{Reason, ReasonCode};
use baton_rules::{EvaluationBudget, RuleScope};

use super::{PipelineStage, SendCandidate, StageRefusal};
use crate::message::RefusalAction;
use crate::policy::{Policy, PolicyCheck};

/// Refuses the candidate if the customer's membership of such a segment depends on the missing score.
///
/// Publishing the trained model wakes every customer, so the wake time covers only the segment's other conditions.
pub(super) fn refusal(candidate: &SendCandidate<'_>) -> Option<StageRefusal> {
    let SendCandidate { ledger, context, .. } = candidate;
    let awaited =
        context.policies.values().flat_map(|policy| policy.awaited.iter().map(move |segment| (policy, segment)));
    awaited.filter(|(policy, segment)| can_affect(policy, segment.is_audience, candidate)).find_map(
        |(policy, segment)| {
            let mut budget = EvaluationBudget::default();
            // Whether the customer is a member with every score, and with at least one.
            let [certain, possible] = segment
                .bounds
                .each_ref()
                .map(|rule| rule.evaluate(&context.facts(ledger), &RuleScope::at(context.at), &mut budget));
            (certain.value != possible.value || budget.is_exhausted()).then(|| {
                let detail = format!("policy `{}` waits for the members of segment `{}`", policy.id, segment.id);
                let wake = certain.next_flip.into_iter().chain(possible.next_flip).min();
                StageRefusal { reason: Reason::new(ReasonCode::Rebuilding, detail), action: RefusalAction::Defer, wake }
            })
        },
    )
}

/// Returns whether the awaited segment can affect the message. `awaits_audience` means that the segment selects the
/// policy's customers, rather than only appearing in a rule.
fn can_affect(
    policy: &Policy,
    awaits_audience: bool,
    SendCandidate { send, message, context, .. }: &SendCandidate<'_>,
) -> bool {
    let applies = |stage: PipelineStage| stage.applies_to(send.kind.category);
    // `Spacing` applies to marketing only, and `QuietHours` to all but transactional messages.
    let could_refuse = |check: &PolicyCheck| match check {
        PolicyCheck::SuppressWhile(rule) => applies(PipelineStage::Suppression) && !rule.exempt.covers(send),
        PolicyCheck::LookAhead(_) | PolicyCheck::Spacing(_) | PolicyCheck::FrequencyCap(_) => {
            awaits_audience && applies(PipelineStage::Spacing)
        }
        PolicyCheck::QuietHours(_) | PolicyCheck::ChannelRole(_) => {
            awaits_audience && applies(PipelineStage::QuietHours)
        }
        PolicyCheck::ExclusiveGroup(_) | PolicyCheck::JourneyConcurrency(_) => false,
    };
    (policy.applies_to_all || message.policies.contains(&policy.id))
        && (awaits_audience || policy.applies_to_customer(context.segments, context.undecided))
        && policy.checks.iter().any(could_refuse)
}
