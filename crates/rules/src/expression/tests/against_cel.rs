//! A differential test: a random expression must have the same value as in the `cel` crate, whenever that crate can
//! evaluate it.

use std::collections::HashMap;
use std::sync::Arc;

use baton_model::value::Value;
use proptest::prelude::*;

use super::Expression;
use crate::budget::EvaluationBudget;
use crate::facts::RuleScope;
use crate::site::RuleSite;
use crate::testing::{TestCustomer, fields, instant};

const TRAITS: &str = r#"{"i": 3, "d": 2.5, "s": "shop", "b": true, "l": [1, 2, 3], "m": {"k": 1}, "n": null}"#;

/// Converts a value to the type of the `cel` crate.
fn to_cel(value: &Value) -> cel::Value {
    match value {
        Value::Null => cel::Value::Null,
        Value::Bool(value) => cel::Value::Bool(*value),
        Value::Int(number) => cel::Value::Int(*number),
        Value::Double(number) => cel::Value::Float(*number),
        Value::String(text) => cel::Value::String(Arc::new(text.clone())),
        Value::List(items) => cel::Value::List(Arc::new(items.iter().map(to_cel).collect())),
        Value::Map(fields) => {
            let fields: HashMap<String, cel::Value> =
                fields.iter().map(|(name, value)| (name.clone(), to_cel(value))).collect();
            fields.into()
        }
    }
}

/// Returns the result of the `cel` crate, or `None` if it fails.
fn evaluate_with_cel(source: &str) -> Option<cel::Value> {
    let program = cel::Program::compile(source).unwrap();
    let traits = to_cel(&Value::Map(fields(TRAITS)));
    let customer: HashMap<String, cel::Value> = [("traits".to_owned(), traits)].into();
    let mut context = cel::Context::default();
    context.add_variable_from_value("customer", customer);
    program.execute(&context).ok()
}

fn evaluate_with_baton(source: &str) -> Result<Option<Value>, String> {
    let expression = Expression::compile(source, RuleSite::STEP).map_err(|errors| format!("{errors:?}"))?;
    let mut customer = TestCustomer::new();
    customer.profile.traits = fields(TRAITS);
    let scope = RuleScope::at(instant("2026-01-01T00:00:00Z"));
    Ok(expression.evaluate(&customer.facts(), &scope, &mut EvaluationBudget::default()))
}

/// Generates one of these strings.
fn one_of(choices: &[&'static str]) -> BoxedStrategy<String> {
    prop::sample::select(choices.to_vec()).prop_map(str::to_owned).boxed()
}

/// Generates `a <operator> b`.
fn binary(a: BoxedStrategy<String>, operators: &[&'static str], b: BoxedStrategy<String>) -> BoxedStrategy<String> {
    (a, one_of(operators), b).prop_map(|(a, sign, b)| format!("({a} {sign} {b})")).boxed()
}

/// Generates `template` with `{}` replaced by `a`.
fn wrapped(a: BoxedStrategy<String>, template: &'static str) -> BoxedStrategy<String> {
    a.prop_map(move |a| template.replace("{}", &a)).boxed()
}

/// Generates an integer expression.
fn integer(depth: u32) -> BoxedStrategy<String> {
    let leaf = one_of(&["0", "1", "(-3)", "7", "customer.traits.i", "customer.traits.l[1]", "customer.traits.m.k"]);
    let Some(depth) = depth.checked_sub(1) else { return leaf };
    let chosen = (boolean(depth), integer(depth), integer(depth)).prop_map(|(a, b, c)| format!("({a} ? {b} : {c})"));
    prop_oneof![
        1 => leaf,
        2 => binary(integer(depth), &["+", "-", "*", "/", "%"], integer(depth)),
        1 => wrapped(text(depth), "size({})"),
        1 => wrapped(list(depth), "{}.size()"),
        1 => chosen,
    ]
    .boxed()
}

/// Generates a floating-point expression.
fn float(depth: u32) -> BoxedStrategy<String> {
    let leaf = one_of(&["0.5", "2.0", "(-1.5)", "customer.traits.d"]);
    let Some(depth) = depth.checked_sub(1) else { return leaf };
    prop_oneof![1 => leaf, 1 => binary(float(depth), &["+", "-", "*", "/"], float(depth))].boxed()
}

/// Generates a string expression.
fn text(depth: u32) -> BoxedStrategy<String> {
    let leaf = one_of(&["'shop'", "'ho'", "'ö'", "''", "customer.traits.s"]);
    let Some(depth) = depth.checked_sub(1) else { return leaf };
    prop_oneof![1 => leaf, 1 => binary(text(depth), &["+"], text(depth)), 1 => wrapped(integer(depth), "string({})")]
        .boxed()
}

/// Generates an expression for a list of integers.
fn list(depth: u32) -> BoxedStrategy<String> {
    let leaf = one_of(&["[]", "customer.traits.l"]);
    let Some(depth) = depth.checked_sub(1) else { return leaf };
    prop_oneof![
        1 => leaf,
        1 => (integer(depth), integer(depth)).prop_map(|(a, b)| format!("[{a}, {b}]")),
        1 => binary(list(depth), &["+"], list(depth)),
        1 => (list(depth), integer(depth)).prop_map(|(a, b)| format!("{a}.map(x, x * {b})")),
        1 => (list(depth), integer(depth)).prop_map(|(a, b)| format!("{a}.map(x, x > 1, x - {b})")),
        1 => (list(depth), integer(depth)).prop_map(|(a, b)| format!("{a}.filter(x, x < {b})")),
    ]
    .boxed()
}

/// Generates a boolean expression, some of whose operands have no value.
fn boolean(depth: u32) -> BoxedStrategy<String> {
    const ORDER: &[&str] = &["<", "<=", ">", ">=", "==", "!="];
    let leaf = one_of(&[
        "true",
        "false",
        "customer.traits.b",
        "(customer.traits.missing == 1)",
        "has(customer.traits.i)",
        "has(customer.traits.missing)",
        "(customer.traits.n == null)",
        "(customer.traits.s == customer.traits.i)",
        "(customer.traits.m == {'k': 1})",
    ]);
    let Some(depth) = depth.checked_sub(1) else { return leaf };
    let each = one_of(&["all", "exists", "exists_one"]);
    let method = one_of(&["contains", "startsWith", "endsWith"]);
    prop_oneof![
        1 => leaf,
        1 => binary(integer(depth), ORDER, integer(depth)),
        1 => binary(integer(depth), ORDER, float(depth)),
        1 => binary(float(depth), ORDER, integer(depth)),
        1 => binary(text(depth), ORDER, text(depth)),
        1 => binary(list(depth), &["==", "!="], list(depth)),
        1 => binary(integer(depth), &["in"], list(depth)),
        4 => binary(boolean(depth), &["&&", "||"], boolean(depth)),
        1 => wrapped(boolean(depth), "(!{})"),
        1 => (text(depth), method, text(depth)).prop_map(|(a, method, b)| format!("{a}.{method}({b})")),
        2 => (list(depth), each, integer(depth)).prop_map(|(a, each, b)| format!("{a}.{each}(x, 6 / x > {b})")),
    ]
    .boxed()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]

    #[test]
    fn values_match_the_cel_crate(
        source in prop_oneof![4 => boolean(3), 1 => integer(3), 1 => float(3), 1 => list(3)]
    ) {
        if let Some(theirs) = evaluate_with_cel(&source) {
            let ours = evaluate_with_baton(&source).map_err(TestCaseError::fail)?.as_ref().map(to_cel);
            let not_finite = matches!(theirs, cel::Value::Float(number) if !number.is_finite());
            prop_assert!(
                ours == Some(theirs.clone()) || not_finite && ours.is_none(),
                "{source}: {ours:?}, cel: {theirs:?}"
            );
        }
    }
}
