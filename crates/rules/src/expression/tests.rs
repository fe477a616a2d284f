//! Tests the values and compile errors of expressions, and the time at which a result next changes (its *flip*). Uses a
//! `TestCustomer`.

mod against_cel;

use baton_model::value::Value;
use proptest::prelude::*;

use super::Expression;
use crate::budget::EvaluationBudget;
use crate::facts::RuleScope;
use crate::outcome::RuleOutcome;
use crate::site::RuleSite;
use crate::testing::{TestCustomer, fields, instant, stored_event};
use crate::trace::NoopTrace;

/// A customer, an event and a context with some values of each type.
fn customer() -> TestCustomer {
    let mut customer = TestCustomer::new();
    customer.zone = baton_model::time::zone("Europe/Berlin").unwrap();
    customer.profile.traits = fields(
        r#"{"plan": "pro", "age": 41, "score": 1.5, "vip": true, "nothing": null, "tags": ["a", "b"],
            "address": {"country": "DE"}, "trial_ends": "2026-03-01T12:00:00Z", "birthday": "1990-03-01", "odd name": 7}"#,
    );
    customer.segments.insert("churned".parse().unwrap(), instant("2026-01-01T00:00:00Z"));
    customer
}

fn evaluate(source: &str) -> Result<Option<Value>, String> {
    evaluate_within(source, &mut EvaluationBudget::default())
}

fn evaluate_within(source: &str, budget: &mut EvaluationBudget) -> Result<Option<Value>, String> {
    let expression = Expression::compile(source, RuleSite::WHERE)
        .map_err(|errors| errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))?;
    let customer = customer();
    let event =
        stored_event("Order Completed", 1, instant("2026-03-01T10:00:00Z"), r#"{"total": 20, "items": [1, 2, 3]}"#);
    let context = fields(r#"{"cart": {"id": "c1"}}"#).into();
    let scope =
        RuleScope { event: Some(&event), context: Some(&context), vars: None, at: instant("2026-03-01T11:00:00Z") };
    Ok(expression.evaluate(&customer.facts(), &scope, budget))
}

#[test]
fn expressions_have_the_expected_values() {
    let cases = [
        ("customer.traits.plan", "\"pro\""),
        ("customer.traits['odd name'] + 1", "8"),
        ("customer.traits.address.country == 'DE'", "true"),
        ("event.properties.total * 1.5", "30.0"),
        ("event.name + '!'", "\"Order Completed!\""),
        ("event.timestamp", "\"2026-03-01T10:00:00Z\""),
        ("context.cart.id", "\"c1\""),
        ("customer.segments", "[\"churned\"]"),
        ("'churned' in customer.segments", "true"),
        ("customer.timezone", "\"Europe/Berlin\""),
        ("1 == 1.0 && 2 > 1.5 && 9007199254740993 > 9007199254740992.0", "true"),
        ("7 / 2", "3"),
        ("7 % 4 - -1", "4"),
        ("customer.traits.age == customer.traits.plan", "false"),
        ("[1, 2] + [3] == event.properties.items", "true"),
        ("event.properties.items.map(x, x * 2)", "[2,4,6]"),
        ("event.properties.items.map(x, x > 1, x * 2)", "[4,6]"),
        ("event.properties.items.filter(x, x > 1)", "[2,3]"),
        ("event.properties.items.all(x, x > 0)", "true"),
        ("event.properties.items.exists(x, x == 2)", "true"),
        ("event.properties.items.exists_one(x, x > 1)", "false"),
        ("[[1], [2]].exists(x, x.exists(y, y == 2))", "true"),
        ("{'a': 1}.a + {'b': 2}['b']", "3"),
        ("{'a': 1}.map(name, name)", "[\"a\"]"),
        ("size('äö') + size([1]) + {'a': 1}.size()", "4"),
        ("'shopping'.contains('hop') && 'shop'.startsWith('sh') && 'shop'.endsWith('op')", "true"),
        ("'abc'.matches('b+') && !'abc'.matches('^b')", "true"),
        ("int('42') + int(1.9)", "43"),
        ("double('1.5') + 1", "2.5"),
        ("string(1) + string(true) + string(2.5)", "\"1true2.5\""),
        ("bool('true')", "true"),
        ("timestamp('2026-03-01T00:00:00Z') + duration('1h30m')", "\"2026-03-01T01:30:00Z\""),
        ("now - event.timestamp", "\"PT1H\""),
        ("(now - event.timestamp).getMinutes()", "60"),
        ("now < customer.traits.trial_ends", "true"),
        ("timestamp(0) < now", "true"),
        ("timestamp(1772366400) == timestamp(1772366400000)", "true"),
        // Dates are in the customer's time zone, where it is noon.
        ("2026-03-01", "\"2026-02-28T23:00:00Z\""),
        ("now > 2026-03-01 && now < 2026-03-02", "true"),
        ("now - timestamp('2026-03-01T11:00') == duration('1h')", "true"),
        ("now >= customer.traits.birthday + duration('1h')", "true"),
        ("customer.traits.birthday.getMonth() == now.getMonth() && customer.traits.birthday.getDate() == 1", "true"),
        // A date with spaces, or an invalid date, is a subtraction.
        ("2026 - 03 - 01", "2022"),
        ("2026-02-30", "1994"),
        ("now.getHours() * 100 + now.getHours(customer.timezone)", "1112"),
        ("now.getDayOfWeek() == 0 && now.getMonth() == 2 && now.getDate() == 1 && now.getFullYear() == 2026", "true"),
        ("has(customer.traits.plan) && !has(customer.traits.no) && !has(customer.traits.no.more)", "true"),
        ("customer.traits.vip ? 'yes' : 'no'", "\"yes\""),
        ("customer.traits.nothing == null", "true"),
        ("false && customer.traits.no > 1", "false"),
        ("customer.traits.no > 1 || true", "true"),
        ("[1, 'a'].exists(x, x > 1 || true)", "true"),
    ];
    for (source, expected) in cases {
        let value = evaluate(source).unwrap().map(|value| value.to_string());
        assert_eq!(value.as_deref(), Some(expected), "{source}");
    }
}

#[test]
fn missing_or_mistyped_operands_give_no_value() {
    let sources = [
        "customer.traits.no",
        "customer.traits.no == 1",
        "!(customer.traits.no == 1)",
        "customer.traits.no.more",
        "customer.traits.plan > 3",
        "customer.traits.plan && true",
        "customer.traits.age ? 1 : 2",
        "-customer.traits.plan",
        "customer.consents.marketing == 'granted'",
        "event.properties.items[3]",
        "event.properties.items['a']",
        "1 / 0",
        "1 % 0",
        "1.0 / 0.0",
        "9223372036854775807 + 1",
        "-9223372036854775807 - 2",
        "int('x')",
        "int(1e30)",
        "timestamp(customer.traits.plan)",
        "now < customer.traits.plan",
        "now.getHours(customer.traits.plan)",
        "customer.traits.age.exists(x, true)",
        "[1, 2].map(x, x / 0)",
        "[1, 2].all(x, x / 0 > 1)",
        "timestamp('9999-12-30T00:00:00Z') + duration('20000h')",
    ];
    for source in sources {
        assert_eq!(evaluate(source), Ok(None), "{source}");
    }
}

#[test]
fn a_chain_may_be_longer_than_parentheses_may_be_deep() {
    assert_eq!(evaluate(&["1"; 120].join("+")), evaluate("120"));
    assert!(evaluate(&format!("{}1{}", "(".repeat(2_000), ")".repeat(2_000))).is_err());
}

#[test]
fn errors_suggest_a_fix() {
    let deep = format!("{}1{}", "(".repeat(40), ")".repeat(40));
    let chain = vec!["1"; 300].join("+");
    let long = format!("'{}'", "x".repeat(5000));
    let cases = [
        ("1 +", "invalid CEL expression `1 +`: line 1, column 4"),
        ("customer.traits.plan = 'pro'", "unknown operator `=`: write `==`"),
        ("customer.traits.age <> 3", "unknown operator `<>`: write `!=`"),
        ("customer.traits.age >= 3 AND customer.traits.vip", "unknown operator `and`: write `&&`"),
        ("customer.traits.or == 'a = b' +", "+`: line 1"),
        ("customer.plan", "`customer.plan`: use `customer.traits.plan`"),
        ("event.total", "`event.total`: use `event.properties.total`"),
        ("plan == 'pro'", "unknown variable `plan`"),
        ("customer.timezone.x", "`customer.timezone` has no field `x`"),
        ("customer.traits.imported-segment == '4'", "write `customer.traits['imported-segment']`"),
        ("event.properties.a-b-c > 4", "write `event.properties['a-b-c']`"),
        ("context.cart-id.x == 4", "write `context['cart-id'].x`"),
        ("event.properties.total - discount > 4", "unknown variable `discount`: expected"),
        ("customer.traits.first name == 'Ada'", "write `customer.traits['first name']`"),
        ("customer.traits.first name == 'Ada'", "invalid CEL expression"),
        ("customer.traits.größe == 'XL'", "`customer.traits.größe`: write `customer.traits['größe']`"),
        ("customer.traits.a-b == 3 &&", "invalid CEL expression `customer.traits.a-b == 3 &&`"),
        ("has(customer.traits.first-name)", "write `customer.traits['first-name']`"),
        ("clock()", "unknown function `clock`: expected one of has, all"),
        ("size()", "`size` requires an argument"),
        ("contains('a', 'b')", "`contains` must be called as `x.contains(..)`"),
        ("'a'.int()", "`int` must be called as `int(x)`"),
        ("'a'.contains(1)", "`contains` cannot be applied to a number"),
        ("'a'.contains()", "`contains` cannot be called with 0 arguments besides the value it applies to"),
        ("1u", "use `1`"),
        ("b'a'", "use a string"),
        ("a.B{c: 1}", "message types such as `a.B{..}` are not supported"),
        ("now > 3", "`>` cannot be applied to a timestamp and a number"),
        ("1 == 'a'", "`==` cannot be applied to a number and a string"),
        ("1 && true", "`&&` requires true or false, not a number"),
        ("[1].exists(1, true)", "must be a variable name"),
        ("[1].exists(x, 1)", "`exists` requires true or false, not a number"),
        ("'a'.exists(x, true)", "requires a list or an object, not a string"),
        ("'a'.matches(customer.traits.plan)", "a constant pattern"),
        ("'a'.matches('(')", "invalid pattern `(`"),
        ("'a'.matches('[a-z]{1000}{1000}')", "invalid pattern"),
        ("timestamp('soon')", "expected an RFC 3339 timestamp"),
        ("duration('1d')", "expected hours, minutes and seconds"),
        ("now.getHours('Berln')", "unknown time zone `Berln`"),
        ("now > 2026-01-31T09:00", "write `timestamp('2026-01-31T09:00')`"),
        ("has(1)", "`has` requires a field"),
        (&deep, "invalid CEL expression"),
        (&chain, "nested too deeply"),
        (&long, "the limit is 4096"),
    ];
    for (source, expected) in cases {
        let error = evaluate(source).unwrap_err();
        assert!(error.contains(expected), "{source}: {error}");
    }
}

proptest! {
    /// Integers keep their full precision, even when they are compared with floats.
    #[test]
    fn integers_compare_exactly(number in any::<i64>(), other in any::<i64>(), near in 1..9_i64) {
        let mut customer = customer();
        let near = number.checked_add(near).unwrap_or(number - near);
        customer.profile.traits.insert("id".to_owned(), Value::Int(number));
        let holds = |source: &str| {
            let expression = Expression::compile(source, RuleSite::STEP).unwrap();
            expression.evaluate(
                &customer.facts(),
                &RuleScope::at(instant("2026-03-01T11:00:00Z")),
                &mut EvaluationBudget::default(),
            )
        };
        for other in [number, near, other] {
            let same = Some(Value::Bool(other == number));
            prop_assert_eq!(holds(&format!("customer.traits.id == {other}")), same.clone());
            prop_assert_eq!(holds(&format!("customer.traits.id in [0.5, {other}]")), same.clone());
            prop_assert_eq!(holds(&format!("string(customer.traits.id) == '{other}'")), same.clone());
            prop_assert_eq!(holds(&format!("customer.traits.id < {other}")), Some(Value::Bool(number < other)));
        }
    }
}

#[test]
fn a_loop_cannot_outrun_its_budget() {
    let list = format!("[{}]", vec!["1"; 100].join(","));
    let source = format!("{list}.all(a, {list}.all(b, {list}.all(c, a + b + c > 0)))");
    let mut budget = EvaluationBudget::default();
    assert_eq!(evaluate_within(&source, &mut budget), Ok(None));
    assert!(budget.is_exhausted());
}

#[test]
fn unavailable_variables_are_rejected() {
    let check = |source: &str, site: RuleSite, expected: &str| {
        let errors = Expression::compile(source, site).unwrap_err();
        assert!(errors[0].message.contains(expected), "{source}: {errors:?}");
    };
    check("event.name == 'a'", RuleSite::SEGMENT, "there is no current event");
    check("context.a == 1", RuleSite::SEGMENT, "`context` only exists in an enrolment");
    check("context.a == 1", RuleSite::ENTRY, "`context` only exists in an enrolment");
}

#[test]
fn awaited_rules_restrict_the_use_of_now() {
    let check = |source: &str, expected: Option<&str>| {
        let compiled = Expression::compile(source, RuleSite::WAIT);
        match (compiled, expected) {
            (Ok(_), None) => {}
            (Err(errors), Some(expected)) => assert!(errors[0].message.contains(expected), "{source}: {errors:?}"),
            (compiled, _) => panic!("{source}: {compiled:?}"),
        }
    };
    check("now > timestamp(customer.traits.a)", None);
    check("customer.traits.a <= now", None);
    check("now - customer.traits.a >= duration('24h')", None);
    check("duration('24h') < now - timestamp(customer.traits.a)", None);
    check("customer.traits.l.exists(t, now > t)", None);
    check("[1].exists(now, now > 1)", None);
    check("now + duration('1h') > customer.traits.a", Some("`now` can only be compared here"));
    check("now - now > duration('1h')", Some("`now` can only be compared here"));
    check("now.getHours() > 8", Some("`now` can only be compared here"));
    check("now - customer.traits.a > now - customer.traits.b", Some("`now` can only be compared here"));
    check("string(now) == 'x'", Some("`now` can only be compared here"));
    check("now > 3", Some("`>` cannot be applied to a timestamp and a number"));
    check("now - customer.traits.a > 3", Some("must be compared with a duration"));
}

#[test]
fn a_comparison_with_now_knows_when_it_changes() {
    let bound = "2026-03-01T12:00:00Z";
    let before = "2026-03-01T11:59:59.999Z";
    let after = "2026-03-01T12:00:00.001Z";
    let check = |source: &str, at: &str, value: bool, next_flip: Option<&str>| {
        let expression = Expression::compile(source, RuleSite::WAIT).unwrap();
        let customer = customer();
        let scope = RuleScope::at(instant(at));
        let outcome =
            expression.evaluate_condition(&customer.facts(), &scope, &mut EvaluationBudget::default(), &mut NoopTrace);
        assert_eq!(outcome, RuleOutcome { value, next_flip: next_flip.map(instant) }, "{source} at {at}");
    };
    check("now < customer.traits.trial_ends", before, true, Some(bound));
    check("now < customer.traits.trial_ends", bound, false, None);
    check("now <= customer.traits.trial_ends", bound, true, Some(after));
    check("now <= customer.traits.trial_ends", after, false, None);
    check("now > customer.traits.trial_ends", bound, false, Some(after));
    check("now >= customer.traits.trial_ends", before, false, Some(bound));
    check("now == customer.traits.trial_ends", before, false, Some(bound));
    check("now == customer.traits.trial_ends", bound, true, Some(after));
    check("now == customer.traits.trial_ends", after, false, None);
    check("now != customer.traits.trial_ends", bound, false, Some(after));
    check("customer.traits.trial_ends > now", before, true, Some(bound));
    check(
        "now - customer.traits.trial_ends > duration('-1h')",
        "2026-03-01T10:00:00Z",
        false,
        Some("2026-03-01T11:00:00.001Z"),
    );
    check("now < timestamp('2026-03-01T12:00:00.0005Z')", bound, true, Some(after));
    check("now < customer.traits.no", before, false, None);
    check("false && now < customer.traits.trial_ends", before, false, None);
    check("now < customer.traits.trial_ends || customer.traits.no > 1", before, true, Some(bound));
    check("customer.traits.no > 1 && now > customer.traits.trial_ends", before, false, Some(after));
}
