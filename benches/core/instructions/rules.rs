//! Instruction counts for evaluating a rule over 1,000 events, and for also computing when its value next changes.

use baton_rules::{EvaluationBudget, RuleScope, RuleSite};
use benches_core::rule_fixture::{RuleFixture, did, event, rule, sum, tree};
use serde_json::json;

/// Events of a busy customer.
const EVENTS: u32 = 1_000;

pub fn count() {
    let known = RuleFixture::with_events(EVENTS);
    let event = event(1, known.now);
    let scope = RuleScope { event: Some(&event), context: None, vars: None, at: known.now };
    let awaited = RuleSite { event: true, ..RuleSite::SEGMENT };
    let cases = [
        ("rule/path", json!("customer.traits.plan == 'pro'"), RuleSite::ENTRY),
        ("rule/did_30d", did("30d"), RuleSite::ENTRY),
        ("rule/did_30d_awaited", did("30d"), awaited),
        ("rule/sum_365d", sum(), RuleSite::ENTRY),
        ("rule/tree", tree(), RuleSite::ENTRY),
        ("rule/tree_awaited", tree(), awaited),
    ];
    for (name, document, place) in cases {
        let rule = rule(&document, place);
        crate::case(name, || (), |()| rule.evaluate(&known.facts(), &scope, &mut EvaluationBudget::default()));
    }
    let rule = rule(&tree(), RuleSite::ENTRY);
    crate::case(
        "rule/explain_tree",
        || (),
        |()| rule.explain(&known.facts(), &scope, &mut EvaluationBudget::default()),
    );
}
