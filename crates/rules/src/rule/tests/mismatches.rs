//! Tests how explanations describe missing and mistyped operands.

use baton_model::explain::RuleExplanation;

use super::{NOON, compile};
use crate::budget::EvaluationBudget;
use crate::facts::RuleScope;
use crate::testing::{TestCustomer, fields, instant};

fn customer() -> TestCustomer {
    let mut customer = TestCustomer::new();
    customer.profile.traits = fields(
        r#"{"amount": "90000", "n": 5, "nothing": null, "vip": "yes", "address": {"city": "Ulm"}, "tags": "a,b", "codes": [1, 2],
            "when": "soon", "address-2": "x", "utm.source": "ads", "plan-2": "pro", "offers": [{"price": "7"}], "id": 820982911946154508}"#,
    );
    customer.add_event("Paid", instant("2026-03-01T12:00:00Z"), r#"{"total": "120", "by": "card"}"#);
    customer.add_event("Paid", instant("2026-03-02T11:00:00Z"), r#"{"total": "130", "by": "card"}"#);
    customer
}

/// Returns all mismatched operands, and the similar names that were found for a missing one.
fn mismatches(explain: &RuleExplanation) -> Vec<String> {
    let own = explain.operands.iter().filter_map(|operand| match operand.describe_mismatch() {
        Some(text) => Some(format!("{} {text}", operand.name)),
        None if operand.name.ends_with(']') => Some(format!("{} = {}", operand.name, operand.value)),
        None => None,
    });
    own.chain(explain.parts.iter().flat_map(mismatches)).collect()
}

#[test]
fn mismatches_show_actual_and_expected_types() {
    let customer = customer();
    let check = |json: &str, value: bool, expected: &[&str]| {
        let rule = compile(json, &customer).unwrap_or_else(|errors| panic!("{json}: {errors:?}"));
        let explain = rule.explain(&customer.facts(), &RuleScope::at(instant(NOON)), &mut EvaluationBudget::default());
        assert_eq!(explain.value, value, "{json}");
        assert_eq!(mismatches(&explain), expected, "{json}");
    };
    let amount = "customer.traits.amount is the string \"90000\", not a number";
    check(r#""customer.traits.amount > 58000""#, false, &[amount]);
    check(r#""58000 < customer.traits.amount""#, false, &[amount]);
    check(r#""customer.traits.amount == 90000""#, false, &[amount]);
    check(r#""customer.traits.amount != 90000""#, true, &[amount]);
    check(r#""customer.traits.amount * 2 > 3 || customer.traits.n > 4""#, true, &[amount]);
    check(r#""customer.traits.country != 'FR'""#, false, &["customer.traits.country is missing"]);
    check(r#""has(customer.traits.country)""#, false, &["customer.traits.country is missing"]);
    check(r#""customer.traits.n == '5'""#, false, &["customer.traits.n is the number 5, not a string"]);
    check(r#""customer.traits.nothing > 5""#, false, &["customer.traits.nothing is null, not a number"]);
    check(r#""customer.traits.nothing == null""#, true, &[]);
    check(r#""customer.traits.n != null""#, true, &[]);
    check(r#""customer.traits.address == 'Ulm'""#, false, &["customer.traits.address is an object, not a string"]);
    check(r#""customer.traits.vip && true""#, false, &["customer.traits.vip is the string \"yes\", not true or false"]);
    check(r#""customer.traits.vip""#, false, &["customer.traits.vip is the string \"yes\", not true or false"]);
    check(r#""'a' in customer.traits.tags""#, false, &["customer.traits.tags is the string \"a,b\", not a list"]);
    check(r#""customer.traits.n in ['5']""#, false, &["customer.traits.n is the number 5, not a string"]);
    check(r#""customer.traits.n in customer.traits.codes""#, false, &[]);
    check(r#""now > customer.traits.when""#, false, &["customer.traits.when is the string \"soon\", not a timestamp"]);
    check(r#""customer.traits.n.contains('x')""#, false, &["customer.traits.n is the number 5, not a string"]);
    check(r#""int(customer.traits.when) > 3""#, false, &["customer.traits.when is the string \"soon\", not a number"]);
    check(r#""customer.traits.offers.exists(o, o.price > 3)""#, false, &["o.price is the string \"7\", not a number"]);
    check(
        r#""customer.traits.utm.source == 'ads'""#,
        false,
        &["customer.traits.utm.source is missing", "customer.traits['utm.source'] = \"ads\""],
    );
    check(r#""customer.traits.address.zip == '1'""#, false, &["customer.traits.address.zip is missing"]);
    let plan = ["customer.traits.plan is missing", "customer.traits['plan-2'] = \"pro\""];
    check(r#""customer.traits.plan-2 == 'pro'""#, false, &plan);
    let total = "event.properties.total is the string \"130\", not a number";
    check(r#"{"did": {"event": "Paid", "where": "event.properties.total > 100"}}"#, false, &[total]);
    check(r#"{"aggregate": {"event": "Paid", "property": "total", "fn": "sum", "is": {"eq": 250}}}"#, true, &[]);
    let sum = r#"{"aggregate": {"event": "Paid", "property": "by", "fn": "sum", "is": {"gt": 1}}}"#;
    check(sum, false, &["event.properties.by is the string \"card\", not a number"]);
    let sum = r#"{"aggregate": {"event": "Paid", "property": "value", "fn": "sum", "is": {"gt": 1}}}"#;
    check(sum, false, &["event.properties.value is missing"]);
    let last = r#"{"aggregate": {"event": "Paid", "property": "by", "fn": "last", "is": {"gt": 1}}}"#;
    check(last, false, &["last is the string \"card\", not a number"]);
}
