//! Compiles the input as an expression of a rule and of a source, and evaluates the latter. Both have the same
//! evaluator.

#![no_main]

use std::sync::LazyLock;

use baton_model::value::Value;
use baton_rules::{EvaluationBudget, Expression, Formula, RuleSite};

const EVENT: &str = r#"{"name": "Zoë", "timestamp": "2025-03-30T00:30:00Z",
    "properties": {"total": 4.5, "count": -9223372036854775808, "none": null, "items": [{"sku": "a"}, 1e308, "1h", true, []]}}"#;

static VALUE: LazyLock<Value> = LazyLock::new(|| serde_json::from_str(EVENT).expect("it is JSON"));

libfuzzer_sys::fuzz_target!(|source: &str| {
    // Parsing is the slow part, so each input tries one of the two ways in which rules may use `now`.
    drop(Expression::compile(source, if source.len() % 2 == 0 { RuleSite::WHERE } else { RuleSite::WAIT }));
    if let Ok(formula) = Formula::compile(source, &["event"]) {
        drop(formula.evaluate(&[&VALUE], &mut EvaluationBudget::default()).map_err(|reason| reason.to_string()));
    }
});
