//! Converts PostHog's filters on the properties of people and events.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::rule::{self, RuleResult};

/// Where the properties of the event that started the workflow are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PropertyScope {
    /// In the event that is being evaluated.
    Event,
    /// In the enrolment's context.
    Enrolment,
}

impl PropertyScope {
    pub(super) fn root(self) -> &'static str {
        match self {
            Self::Event => "event.properties",
            Self::Enrolment => "context",
        }
    }
}

/// Whether the filters have any condition.
pub(super) fn has_conditions(filters: &Value) -> bool {
    let has = |value: &Value| value.as_array().is_some_and(|items| !items.is_empty());
    has(&filters["properties"]) || has(&filters["properties"]["values"]) || names_events(filters)
}

/// Whether the filters name an event or action.
pub(super) fn names_events(filters: &Value) -> bool {
    ["events", "actions"].iter().any(|field| filters[*field].as_array().is_some_and(|items| !items.is_empty()))
}

/// Converts `filters.properties`, a list or nested groups, to conditions that must all be true.
pub(super) fn properties(filters: &Value, scope: PropertyScope) -> Result<Vec<Value>, String> {
    let list = filters.get("properties").unwrap_or(&Value::Null);
    match list {
        Value::Array(conditions) => conditions.iter().map(|condition| convert_condition(condition, scope)).collect(),
        Value::Object(_) => Ok(vec![convert_condition(list, scope)?]),
        _ => Ok(Vec::new()),
    }
}

/// A condition, or a group of them.
fn convert_condition(condition: &Value, scope: PropertyScope) -> RuleResult {
    let Some(parts) = condition["values"].as_array() else {
        return property(condition, scope);
    };
    let parts = parts.iter().map(|part| convert_condition(part, scope)).collect::<Result<_, _>>()?;
    Ok(if condition["type"] == "OR" { rule::any(parts) } else { rule::all(parts) })
}

fn property(condition: &Value, scope: PropertyScope) -> RuleResult {
    let key = condition["key"].as_str().unwrap_or_default();
    let value = &condition["value"];
    // A dot in a PostHog property name is literal, and does not start a nested field.
    let field =
        |root: &str| if key.contains('.') { format!("{root}[{}]", rule::quoted(key)) } else { rule::field(root, key) };
    let field = match condition["type"].as_str().unwrap_or("event") {
        "person" => field("customer.traits"),
        "event" => field(scope.root()),
        "cohort" => {
            let segment = json!({"segment": cohort(value)});
            return Ok(if condition["operator"] == "not_in" { rule::not(segment) } else { segment });
        }
        _ => return Err(condition.to_string()),
    };
    let not = |rule: String| rule::not(json!(rule));
    // With several values, any one may match.
    let some = |fits: fn(&str, &str) -> String| {
        let texts = value.as_array().map_or_else(|| vec![value], |values| values.iter().collect());
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), ToOwned::to_owned);
        texts.into_iter().map(|value| fits(&field, &text(value))).collect::<Vec<_>>().join(" || ")
    };
    Ok(match condition["operator"].as_str().unwrap_or("exact") {
        "exact" | "in" => json!(rule::one_of(&field, value)),
        "is_not" | "not_in" => not(rule::one_of(&field, value)),
        "icontains" => json!(some(rule::contains)),
        "not_icontains" => not(some(rule::contains)),
        "regex" => json!(some(rule::matches)),
        "not_regex" => not(some(rule::matches)),
        "is_set" => json!(format!("has({field})")),
        "is_not_set" => not(format!("has({field})")),
        "gt" => return rule::compares(&field, ">", value),
        "gte" => return rule::compares(&field, ">=", value),
        "lt" => return rule::compares(&field, "<", value),
        "lte" => return rule::compares(&field, "<=", value),
        _ => return Err(condition.to_string()),
    })
}

/// Returns the id of the segment that replaces a cohort.
fn cohort(value: &Value) -> String {
    format!("cohort-{}", value.to_string().trim_matches('"'))
}

/// The segments of all cohorts that are named anywhere.
pub(super) fn cohorts(part: &Value) -> BTreeSet<String> {
    let own = (part["type"] == "cohort").then(|| cohort(&part["value"]));
    let parts: Vec<&Value> = match part {
        Value::Array(items) => items.iter().collect(),
        Value::Object(fields) => fields.values().collect(),
        _ => Vec::new(),
    };
    own.into_iter().chain(parts.into_iter().flat_map(cohorts)).collect()
}

/// The events that filters name, each with the condition on it: what `entry`, `exit`, `goal` and `wait_for` take.
pub(super) fn events(filters: &Value) -> Result<Vec<Value>, String> {
    if filters["actions"].as_array().is_some_and(|actions| !actions.is_empty()) {
        return Err(format!("the actions {}", filters["actions"]));
    }
    let common = properties(filters, PropertyScope::Event)?;
    let event = |event: &Value| {
        let name = event["id"].as_str().or(event["name"].as_str()).ok_or("a filter that matches any event")?;
        let mut conditions = properties(event, PropertyScope::Event)?;
        conditions.extend(common.iter().cloned());
        let mut found = json!({"event": name});
        if !conditions.is_empty() {
            found["where"] = rule::all(conditions);
        }
        Ok(found)
    };
    filters["events"].as_array().into_iter().flatten().map(event).collect()
}
