//! Row 5: no `suppress_while` holds, nor its cool-down, and every `require_before` does.

use std::sync::Arc;

use baton_model::decision::CheckRecord;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::PolicyId;
use baton_rules::{DecisionBudget, Document, Scope};

use super::{Refusal, Subject, named, passed, ruled};
use crate::ledger::{Cooldown, Ledger};
use crate::policy::{Policy, PolicyCheck, SuppressWhile, applicable};
use crate::world::World;

/// Refuses while a policy's rule holds; the row can pass at the rule's next flip, plus the cool-down.
pub(super) fn check(
    subject: &Subject<'_>,
    budget: &mut DecisionBudget,
    checks: &mut Vec<CheckRecord>,
) -> Option<Refusal> {
    let mut refusal = None;
    for (id, policy) in applicable(subject.world, subject.message).flat_map(|policy| {
        policy.checks.iter().filter_map(|check| match check {
            PolicyCheck::SuppressWhile(check) => Some((&policy.id, check.as_ref())),
            _ => None,
        })
    }) {
        if policy.exempt.covers(subject.send) {
            checks.push(passed(named(policy.silence.name(), id), "exempt"));
            continue;
        }
        if let Some(further) = ask(subject, id, policy, budget, checks) {
            Refusal::join(&mut refusal, further);
        }
    }
    refusal
}

/// Whether a rule of that policy refuses the message.
pub(super) fn blocks(subject: &Subject<'_>, policy: &Policy, budget: &mut DecisionBudget) -> bool {
    policy.checks.iter().any(|check| match check {
        PolicyCheck::SuppressWhile(rule) if !rule.exempt.covers(subject.send) => {
            ask(subject, &policy.id, rule, budget, &mut Vec::new()).is_some()
        }
        _ => false,
    })
}

/// Asks one policy.
fn ask(
    subject: &Subject<'_>,
    id: &PolicyId,
    policy: &SuppressWhile,
    budget: &mut DecisionBudget,
    checks: &mut Vec<CheckRecord>,
) -> Option<Refusal> {
    let world = subject.world;
    let name = policy.silence.name();
    let failures = budget.failures();
    let explain = budget.explain(document(id), &policy.when, &world.facts(subject.ledger), &Scope::at(world.at));
    // A rule without a value withholds the message.
    let holds = explain.value || budget.failures() > failures;
    let next_flip = explain.next_flip;
    let cooled = |instant| policy.resume.map_or(instant, |resume| resume.after(instant, world.zone));
    let cools_until = match subject.ledger.cooldowns().get(id) {
        Some(Cooldown::Since(since)) => Some(cooled(*since)).filter(|until| world.at < *until),
        _ => None,
    };
    let (detail, seen, wake) = match (holds, cools_until) {
        (true, _) => (format!("`{id}`"), format!("`{id}`"), next_flip.map(cooled)),
        (false, Some(until)) => {
            let resume = policy.resume.map(|resume| format!("{} ", resume.in_words())).unwrap_or_default();
            let seen = format!("silent until {resume}after its rule was last true");
            (format!("`{id}` is waiting to resume"), seen, Some(until))
        }
        (false, None) => {
            checks.push(ruled(named(name, id), true, String::new(), explain));
            return None;
        }
    };
    checks.push(ruled(named(name, id), false, seen, explain));
    let action = policy.action.unwrap_or(subject.message.on_suppressed);
    Some(Refusal { reason: Reason::for_check(ReasonCode::SuppressWhile, name, detail), action, wake })
}

/// Notes for each policy with a cool-down whether its rule holds, or since when it does not.
pub(crate) fn watch(ledger: &mut Arc<Ledger>, world: &World<'_>, budget: &mut DecisionBudget) {
    let gone: Vec<_> = ledger.cooldowns().keys().filter(|id| !world.policies.contains_key(*id)).cloned().collect();
    for id in gone {
        Arc::make_mut(ledger).set_cooldown(&id, None);
    }
    for policy in world.policies.values() {
        for check in &policy.checks {
            if let PolicyCheck::SuppressWhile(check) = check
                && check.resume.is_some()
            {
                watch_one(ledger, world, &policy.id, check, budget);
            }
        }
    }
}

fn watch_one(
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
    id: &PolicyId,
    policy: &SuppressWhile,
    budget: &mut DecisionBudget,
) {
    let failures = budget.failures();
    let outcome = budget.evaluate(document(id), &policy.when, &world.facts(ledger), &Scope::at(world.at));
    let before = ledger.cooldowns().get(id).copied();
    let over = |since| policy.resume.is_none_or(|resume| resume.after(since, world.zone) <= world.at);
    let now = match (outcome.value || budget.failures() > failures, before) {
        (true, _) => Some(Cooldown::Holding { next_flip: outcome.next_flip }),
        (false, Some(Cooldown::Holding { .. })) => Some(Cooldown::Since(world.at)),
        (false, Some(Cooldown::Since(since))) => Some(Cooldown::Since(since)).filter(|_| !over(since)),
        (false, None) => None,
    };
    if now != before {
        Arc::make_mut(ledger).set_cooldown(id, now);
    }
}

fn document(id: &PolicyId) -> Document<'_> {
    Document::new("policy", id.as_str())
}
