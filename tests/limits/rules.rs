//! Expressions of rules and sources over a long list and a long string.

use std::cell::Cell;

use baton_model::value::Value;
use baton_rules::{EvaluationBudget, Formula};
use baton_testkit::seeded::SimRng;

use crate::{AllocationLimit, MIB, for_seeds, json, pick};

/// A step makes or searches 64 bytes, so the steps bound the memory too.
const STEPS: u64 = 50_000;
const LIMIT: AllocationLimit = AllocationLimit { peak_bytes: 16 * MIB, allocations: 500_000 };

fn list(rng: &mut SimRng, depth: u32) -> String {
    let Some(depth) = depth.checked_sub(1) else {
        return pick(rng, &["body.list", "body.objects", "[body.text, body]"]).to_owned();
    };
    let inner = list(rng, depth);
    match rng.below(6) {
        0 => format!("({inner} + {})", list(rng, depth)),
        1 => format!("{inner}.map(x, {})", list(rng, depth)),
        2 => format!("{inner}.map(x, {})", text(rng, depth)),
        3 => format!("{inner}.filter(x, {})", condition(rng, depth)),
        4 => format!("{inner}.map(x, {})", pick(rng, &["[x, x, x]", "{'a': x, 'b': body}", "body"])),
        _ => inner,
    }
}

fn text(rng: &mut SimRng, depth: u32) -> String {
    match depth.checked_sub(1) {
        Some(depth) if rng.once_in(2) => format!("({} + {})", text(rng, depth), text(rng, depth)),
        _ => "body.text".to_owned(),
    }
}

fn condition(rng: &mut SimRng, depth: u32) -> String {
    match rng.below(5) {
        0 => format!("{}.matches('(a|b)+c')", text(rng, depth)),
        1 => format!("!{}.contains({})", text(rng, depth), text(rng, depth)),
        2 => format!("{} == {}", list(rng, depth), list(rng, depth)),
        3 => format!("!({} in {})", text(rng, depth), list(rng, depth)),
        _ => format!("{}.all(y, size({}) > 0)", list(rng, depth), list(rng, depth)),
    }
}

#[test]
fn an_expression_takes_memory_and_work_in_proportion_to_its_steps() {
    let numbers = json::list("0", 6_000);
    let objects = json::list(r#"{"":[[]]}"#, 20_000);
    let text = "ab".repeat(10_000);
    let body: Value =
        serde_json::from_str(&format!(r#"{{"list":{numbers},"objects":{objects},"text":"{text}"}}"#)).unwrap();
    let exhausted = Cell::new(false);
    for_seeds(100, |rng| {
        let source = if rng.once_in(2) { list(rng, 3) } else { condition(rng, 2) };
        let formula = Formula::compile(&source, &["body"]).map_err(|errors| format!("{source}: {errors:?}"))?;
        let mut budget = EvaluationBudget::new(STEPS);
        LIMIT.check(&source, || drop(formula.evaluate(&[&body], &mut budget)))?;
        exhausted.set(exhausted.get() || budget.is_exhausted());
        Ok(())
    });
    assert!(exhausted.get() || std::env::var_os("BATON_SEEDS").is_some(), "no expression reached the budget");
}
