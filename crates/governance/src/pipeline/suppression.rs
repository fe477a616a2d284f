//! Pipeline stage 5: blocks messages while a `suppress_while` rule is true, and during its cool-down (`resume`)
//! afterwards. A `require_before` check is compiled to a `suppress_while` with the negated rule.

use std::sync::Arc;

use baton_model::decision::CheckRecord;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::PolicyId;
use baton_rules::{DecisionBudget, RuleOwner, RuleScope};

use super::{SendCandidate, StageRefusal, passed, policy_check_name, rule_check};
use crate::context::PolicyContext;
use crate::ledger::{Cooldown, SendLedger};
use crate::policy::{Policy, PolicyCheck, SuppressWhile, applicable_policies};

/// Refuses the candidate while a rule suppresses it. The wake time is the rule's *next flip* (when time alone can
/// change its value) plus the cool-down.
pub(super) fn check(
    candidate: &SendCandidate<'_>,
    budget: &mut DecisionBudget,
    checks: &mut Vec<CheckRecord>,
) -> Option<StageRefusal> {
    let mut refusal = None;
    for (id, policy) in applicable_policies(candidate.context, candidate.message).flat_map(|policy| {
        policy.checks.iter().filter_map(|check| match check {
            PolicyCheck::SuppressWhile(check) => Some((&policy.id, check.as_ref())),
            _ => None,
        })
    }) {
        if policy.exempt.covers(candidate.send) {
            checks.push(passed(policy_check_name(policy.kind.name(), id), "exempt"));
            continue;
        }
        if let Some(additional) = check_rule(candidate, id, policy, budget, checks) {
            StageRefusal::accumulate(&mut refusal, additional);
        }
    }
    refusal
}

/// Returns whether a suppression rule of `policy` blocks the candidate.
pub(super) fn blocks(candidate: &SendCandidate<'_>, policy: &Policy, budget: &mut DecisionBudget) -> bool {
    policy.checks.iter().any(|check| match check {
        PolicyCheck::SuppressWhile(rule) if !rule.exempt.covers(candidate.send) => {
            check_rule(candidate, &policy.id, rule, budget, &mut Vec::new()).is_some()
        }
        _ => false,
    })
}

/// Evaluates one suppression rule and its cool-down, and appends the result to `checks`.
fn check_rule(
    candidate: &SendCandidate<'_>,
    id: &PolicyId,
    policy: &SuppressWhile,
    budget: &mut DecisionBudget,
    checks: &mut Vec<CheckRecord>,
) -> Option<StageRefusal> {
    let context = candidate.context;
    let name = policy.kind.name();
    let failures = budget.failures();
    let explain =
        budget.explain(rule_owner(id), &policy.when, &context.facts(candidate.ledger), &RuleScope::at(context.at));
    // Fail closed: a rule that exceeds its evaluation budget blocks the message.
    let is_suppressed = explain.value || budget.failures() > failures;
    let next_flip = explain.next_flip;
    let cooldown_end = |instant| policy.resume.map_or(instant, |resume| resume.after(instant, context.zone));
    let cools_until = match candidate.ledger.cooldowns().get(id) {
        Some(Cooldown::RuleFalseSince(since)) => Some(cooldown_end(*since)).filter(|until| context.at < *until),
        _ => None,
    };
    let (detail, check_detail, wake) = match (is_suppressed, cools_until) {
        (true, _) => (format!("`{id}`"), format!("`{id}`"), next_flip.map(cooldown_end)),
        (false, Some(until)) => {
            let resume = policy.resume.map_or_default(|resume| format!("{} ", resume.in_words()));
            let check_detail = format!("silent until {resume}after its rule was last true");
            (format!("`{id}` is waiting to resume"), check_detail, Some(until))
        }
        (false, None) => {
            checks.push(rule_check(policy_check_name(name, id), true, String::new(), explain));
            return None;
        }
    };
    checks.push(rule_check(policy_check_name(name, id), false, check_detail, explain));
    let action = policy.action.unwrap_or(candidate.message.on_suppressed);
    Some(StageRefusal { reason: Reason::for_check(ReasonCode::SuppressWhile, name, detail), action, wake })
}

/// Records for each policy with a cool-down whether its rule is true, or since when it has been false.
pub(crate) fn update_cooldowns(ledger: &mut Arc<SendLedger>, context: &PolicyContext<'_>, budget: &mut DecisionBudget) {
    let unpublished: Vec<_> =
        ledger.cooldowns().keys().filter(|id| !context.policies.contains_key(*id)).cloned().collect();
    for id in unpublished {
        Arc::make_mut(ledger).set_cooldown(&id, None);
    }
    for policy in context.policies.values() {
        for check in &policy.checks {
            if let PolicyCheck::SuppressWhile(check) = check
                && check.resume.is_some()
            {
                update_cooldown(ledger, context, &policy.id, check, budget);
            }
        }
    }
}

fn update_cooldown(
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
    id: &PolicyId,
    policy: &SuppressWhile,
    budget: &mut DecisionBudget,
) {
    let failures = budget.failures();
    let outcome = budget.evaluate(rule_owner(id), &policy.when, &context.facts(ledger), &RuleScope::at(context.at));
    let before = ledger.cooldowns().get(id).copied();
    let has_cooled_down = |since| policy.resume.is_none_or(|resume| resume.after(since, context.zone) <= context.at);
    let updated = match (outcome.value || budget.failures() > failures, before) {
        (true, _) => Some(Cooldown::RuleTrue { next_flip: outcome.next_flip }),
        (false, Some(Cooldown::RuleTrue { .. })) => Some(Cooldown::RuleFalseSince(context.at)),
        (false, Some(Cooldown::RuleFalseSince(since))) => {
            (!has_cooled_down(since)).then_some(Cooldown::RuleFalseSince(since))
        }
        (false, None) => None,
    };
    if updated != before {
        Arc::make_mut(ledger).set_cooldown(id, updated);
    }
}

/// Identifies the policy to the evaluation budget.
fn rule_owner(id: &PolicyId) -> RuleOwner<'_> {
    RuleOwner::new("policy", id.as_str())
}
