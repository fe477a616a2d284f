//! Measures rule evaluation over histories of 10, 1,000 and 10,000 events (the maximum).
//!
//! For a rule that a journey waits on, this includes computing when its value next changes.

use std::hint::black_box;

use baton_rules::{EvaluationBudget, RuleScope, RuleSite};
use benches_core::rule_fixture::{RuleFixture, did, event, rule, sum, tree};
use criterion::{BenchmarkId, Criterion, criterion_group, criterion_main};
use serde_json::json;

/// Events of a new customer, of a busy one, and of one at the bound.
const HISTORY_LENGTHS: [u32; 3] = [10, 1_000, 10_000];

/// Times rules that do not read the history.
fn without_history(criterion: &mut Criterion) {
    let known = RuleFixture::with_events(10);
    let event = event(1, known.now);
    let scope = RuleScope { event: Some(&event), context: None, vars: None, at: known.now };
    let rules = [
        ("path", json!("customer.traits.plan == 'pro'")),
        ("comparison", json!("event.properties.total * 2.0 > 30.0 && customer.traits.age in [40, 41, 42]")),
        (
            "any_of_three",
            json!({
                "any": [
                    "customer.traits.plan == 'free'",
                    "customer.traits.plan == 'team'",
                    "customer.traits.age >= 40",
                ],
            }),
        ),
    ];
    let mut group = criterion.benchmark_group("rule");
    for (name, document) in rules {
        let rule = rule(&document, RuleSite::ENTRY);
        group.bench_function(name, |bench| {
            bench.iter(|| rule.evaluate(black_box(&known.facts()), &scope, &mut EvaluationBudget::default()));
        });
    }
}

/// Times rules that read the history, and their explanations.
fn over_history(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("rule");
    for length in HISTORY_LENGTHS {
        let known = RuleFixture::with_events(length);
        let event = event(1, known.now);
        let scope = RuleScope { event: Some(&event), context: None, vars: None, at: known.now };
        let awaited = RuleSite { event: true, ..RuleSite::SEGMENT };
        let rules = [
            ("did_720h", did("720h"), RuleSite::ENTRY),
            ("did_30d", did("30d"), RuleSite::ENTRY),
            ("sum_365d", sum(), RuleSite::ENTRY),
            ("tree", tree(), RuleSite::ENTRY),
            ("awaited/did_720h", did("720h"), awaited),
            ("awaited/did_30d", did("30d"), awaited),
            ("awaited/sum_365d", sum(), awaited),
            ("awaited/tree", tree(), awaited),
        ];
        for (name, document, place) in rules {
            let rule = rule(&document, place);
            group.bench_function(BenchmarkId::new(name, length), |bench| {
                bench.iter(|| rule.evaluate(black_box(&known.facts()), &scope, &mut EvaluationBudget::default()));
            });
        }
        let rule = rule(&tree(), RuleSite::ENTRY);
        group.bench_function(BenchmarkId::new("explain_tree", length), |bench| {
            bench.iter(|| rule.explain(black_box(&known.facts()), &scope, &mut EvaluationBudget::default()));
        });
    }
}

criterion_group!(benches, without_history, over_history);
criterion_main!(benches);
