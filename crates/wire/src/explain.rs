//! Evaluated rules: [`Explain`] → `baton.v1.Explain`.

use baton_model::explain::{RuleExplanation, RuleOperand};
use baton_model::value::Fields;

use crate::pb::v1 as pb;
use crate::{fields, instant, json};

/// The operand that says why an expression has no value.
const FALSE_BECAUSE: &str = "false because";

/// The operand that says why a whole rule is neither true nor false.
const NO_VALUE_BECAUSE: &str = "no value because";

/// Converts the explanation of a rule and its parts to protobuf.
pub fn to_pb(explain: &RuleExplanation) -> pb::Explain {
    pb::Explain {
        rule: explain.rule.clone(),
        combinator: combinator(&explain.rule).to_owned(),
        value: explain.value,
        operands: explain.operands.iter().map(operand).collect(),
        events: explain.events.iter().map(ToString::to_string).collect(),
        next_flip: explain.next_flip.map(instant::to_pb),
        parts: explain.parts.iter().map(to_pb).collect(),
    }
}

/// Extracts `all`, `any` or `not` from a rule's name. Stored records have it only there.
fn combinator(name: &str) -> &str {
    name.split(' ').next().filter(|keyword| ["all", "any", "not"].contains(keyword)).unwrap_or_default()
}

/// Returns the leaves that determined a rule's value, descending through `all`, `any` and `not`.
pub fn deciding(rule: &pb::Explain) -> Vec<&pb::Explain> {
    if rule.combinator.is_empty() || rule.parts.is_empty() {
        return vec![rule];
    }
    let counts = |part: &&pb::Explain| rule.combinator == "not" || part.value == rule.value;
    rule.parts.iter().filter(counts).flat_map(deciding).collect()
}

/// Describes a leaf's result briefly: `no Order Completed within P30D`, `customer.traits.country is missing`.
pub fn words(rule: &pb::Explain) -> String {
    let because = rule.operands.iter().find(|operand| operand.name == NO_VALUE_BECAUSE);
    if let Some(pb::Operand { value: Some(why), .. }) = because {
        let why = json::from_value(why);
        return format!("the rule could not be evaluated because {}", why.as_str().unwrap_or_default());
    }
    if let Some(misfit) = rule.operands.iter().find(|operand| !operand.detail.is_empty()) {
        return describe_operand(misfit);
    }
    let (kind, what) = rule.rule.split_once(": ").unwrap_or(("", rule.rule.as_str()));
    match (kind, rule.value) {
        ("did", false) if !what.contains(" times") => format!("no {what}"),
        ("ticket", true) => format!("ticket {what}"),
        ("segment", false) => format!("not in segment {what}"),
        ("segment", true) => format!("in segment {what}"),
        ("consent", false) => format!("no consent to {what}"),
        ("expr", value) => {
            let seen = seen(rule).into_iter().map(|operand| format!(", {operand}"));
            format!("{what} is {value}{}", seen.collect::<String>())
        }
        (_, value) => format!("{} is {value}", rule.rule.replacen(": ", " ", 1)),
    }
}

/// Describes the operands that a rule read. The general reason why it is false is omitted if an operand has its own.
pub fn seen(rule: &pb::Explain) -> Vec<String> {
    let has_details = rule.operands.iter().any(|operand| !operand.detail.is_empty());
    let shown = rule.operands.iter().filter(|operand| !has_details || operand.name != FALSE_BECAUSE);
    shown.map(describe_operand).collect()
}

/// Describes an operand: `times = 0`, `customer.traits.amount is a list, not a number`.
fn describe_operand(operand: &pb::Operand) -> String {
    match &operand.value {
        _ if !operand.detail.is_empty() => format!("{} {}", operand.name, operand.detail),
        _ if !operand.value_json.is_empty() => format!("{} = {}", operand.name, operand.value_json),
        Some(value) => format!("{} = {}", operand.name, json::from_value(value)),
        None => format!("{} has no value", operand.name),
    }
}

fn operand(operand: &RuleOperand) -> pb::Operand {
    let RuleOperand { name, value, misfit: _ } = operand;
    let is_exact = fields::exact_text(&Fields::from_iter([(name.clone(), value.clone())])).is_empty();
    pb::Operand {
        name: name.clone(),
        value: Some(fields::value_to_pb(value)),
        detail: operand.describe_mismatch().unwrap_or_default(),
        value_json: if is_exact { String::new() } else { value.to_string() },
    }
}

#[cfg(test)]
mod tests {
    use baton_model::explain::OperandMismatch;
    use baton_model::value::{Value, ValueKind};

    use super::*;

    #[test]
    fn a_rule_without_a_value_states_no_fact() {
        let operands = vec![RuleOperand::new(NO_VALUE_BECAUSE, "it is too expensive")];
        let rule = to_pb(&RuleExplanation { operands, ..RuleExplanation::leaf("did: Page Viewed within P90D", false) });
        assert_eq!(words(&rule), "the rule could not be evaluated because it is too expensive");
    }

    #[test]
    fn operand_keeps_its_digits_and_explains_a_mismatch() {
        let check = |value: Value, misfit: Option<OperandMismatch>, detail: &str, value_json: &str| {
            let has_details = operand(&RuleOperand { misfit, ..RuleOperand::new("id", value) });
            assert_eq!((has_details.detail.as_str(), has_details.value_json.as_str()), (detail, value_json));
        };
        let misfit = |is, meant| Some(OperandMismatch::Kind { is, meant });
        check(Value::Int(7), None, "", "");
        check(Value::Int(820_982_911_946_154_508), None, "", "820982911946154508");
        check(Value::Int(7), misfit(ValueKind::Number, ValueKind::Text), "is the number 7, not a string", "");
        check("7".into(), misfit(ValueKind::Text, ValueKind::Number), "is the string \"7\", not a number", "");
        check(true.into(), misfit(ValueKind::Bool, ValueKind::Number), "is true, not a number", "");
        check(Value::Null, misfit(ValueKind::Null, ValueKind::Number), "is null, not a number", "");
        check(Value::List(Vec::new()), misfit(ValueKind::List, ValueKind::Number), "is a list, not a number", "");
        check(Value::Null, Some(OperandMismatch::Missing), "is missing", "");
    }
}
