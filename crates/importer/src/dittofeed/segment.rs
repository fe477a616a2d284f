//! The conditions of segments.

use std::cell::Cell;
use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::path;
use crate::rule::{self, RuleResult};

/// The deepest nesting of conditions. Anything deeper is taken to be a cycle.
const DEPTH_MAX: usize = 32;

/// The most conditions. A shared condition counts once for each reference.
const CONDITIONS_MAX: usize = 1_000;

/// The condition of a `SegmentDefinition`.
pub(super) fn rule(definition: &Value, id: &str) -> RuleResult {
    let nodes = definition["nodes"].as_array().into_iter().flatten();
    let nodes = nodes.filter_map(|node| Some((node["id"].as_str()?, node))).collect();
    ConditionTree { nodes, id, conditions_left: Cell::new(CONDITIONS_MAX) }.rule(&definition["entryNode"], 0)
}

/// A segment's nodes, which refer to their children by id.
struct ConditionTree<'a> {
    nodes: BTreeMap<&'a str, &'a Value>,
    id: &'a str,
    conditions_left: Cell<usize>,
}

impl ConditionTree<'_> {
    fn rule(&self, node: &Value, depth: usize) -> RuleResult {
        let text = |field: &str| node[field].as_str().unwrap_or_default();
        match text("type") {
            "And" => Ok(rule::all(self.parts(node, depth)?)),
            "Or" => Ok(rule::any(self.parts(node, depth)?)),
            "Trait" => condition(&path::field("customer.traits", text("path"))?, &node["operator"]),
            "Performed" => performed(node),
            "LastPerformed" => last_performed(node),
            "SubscriptionGroup" => Ok(json!({"subscribed": text("subscriptionGroupId")})),
            "RandomBucket" => Ok(json!({"random": {"seed": self.id, "below": node["percent"]}})),
            "Everyone" => Ok(json!(true)),
            // A manual segment becomes a list, which `list` steps maintain.
            "Manual" => Ok(json!(format!("{} in customer.traits.lists", rule::quoted(self.id)))),
            "Email" if node["templateId"].as_str().is_none_or(str::is_empty) => email(node),
            _ => Err(node.to_string()),
        }
    }

    fn parts(&self, node: &Value, depth: usize) -> Result<Vec<Value>, String> {
        if depth == DEPTH_MAX {
            return Err("a condition that contains itself or is nested too deeply".to_owned());
        }
        let left = self.conditions_left.get().checked_sub(1).ok_or("this many conditions")?;
        self.conditions_left.set(left);
        let children = node["children"].as_array().into_iter().flatten();
        let part = |child: &Value| {
            let node = self.nodes.get(child.as_str().unwrap_or_default());
            self.rule(node.ok_or_else(|| format!("the missing node {child}"))?, depth + 1)
        };
        children.map(part).collect()
    }
}

/// Converts a condition on how often an event happened. The default count is one.
fn performed(node: &Value) -> RuleResult {
    if node["event"].as_str().is_some_and(|event| event.ends_with('*')) {
        return Err(format!("the wildcard event name {}", node["event"]));
    }
    let times = node["times"].as_u64().unwrap_or(1);
    let bound = match node["timesOperator"].as_str().unwrap_or("=") {
        ">=" => "at_least",
        "=" => "exactly",
        "<" if times > 0 => "at_most",
        _ => return Err(node.to_string()),
    };
    let times = if bound == "at_most" { times - 1 } else { times };
    let mut did = json!({"event": node["event"], "times": {bound: times}});
    if node["withinSeconds"].as_f64().is_some_and(|within| within > 0.0) {
        did["within"] = json!(rule::format_duration(&node["withinSeconds"]));
    }
    if let Some(filter) = properties(&node["properties"])? {
        did["where"] = filter;
    }
    Ok(json!({"did": did}))
}

/// Converts a condition on the properties of the latest matching event.
fn last_performed(node: &Value) -> RuleResult {
    let filter = properties(&node["whereProperties"])?;
    let wanted: Vec<&Value> = node["hasProperties"].as_array().into_iter().flatten().collect();
    if wanted.is_empty() {
        let filter = filter.map_or_else(|| json!({}), |filter| json!({"where": filter}));
        let mut did = json!({"event": node["event"]});
        did.as_object_mut().into_iter().for_each(|did| did.extend(filter.as_object().cloned().unwrap_or_default()));
        return Ok(json!({"did": did}));
    }
    let part = |property: &&Value| {
        let operator = &property["operator"];
        let bound = match operator["type"].as_str().unwrap_or_default() {
            "Equals" => "eq",
            "GreaterThanOrEqual" => "gte",
            "LessThan" => "lt",
            _ => return Err(node.to_string()),
        };
        let name = path::property(property["path"].as_str().unwrap_or_default())?;
        let aggregate = |value: &Value| {
            let is = json!({bound: value});
            let mut aggregate = json!({"event": node["event"], "property": name, "fn": "last", "is": is});
            if let Some(filter) = &filter {
                aggregate["where"] = filter.clone();
            }
            json!({"aggregate": aggregate})
        };
        // A numeric string also matches the number.
        let value = &operator["value"];
        let number = value.as_str().and_then(|text| text.parse::<f64>().ok()).filter(|number| number.is_finite());
        let number = number.map(|number| aggregate(&json!(number)));
        Ok(rule::any([Some(aggregate(value)), number].into_iter().flatten().collect()))
    };
    Ok(rule::all(wanted.iter().map(part).collect::<Result<_, String>>()?))
}

/// Converts a condition on the outcome of emails.
fn email(node: &Value) -> RuleResult {
    let status = match node["event"].as_str().unwrap_or_default() {
        "DFInternalMessageSent" => "accepted",
        "DFEmailDelivered" => "delivered",
        "DFEmailOpened" => "opened",
        "DFEmailClicked" => "clicked",
        _ => return Err(node.to_string()),
    };
    Ok(json!({"message": {"channel": "email", "status": status}}))
}

/// Converts the conditions on an event's properties; `None` if there are none.
fn properties(list: &Value) -> Result<Option<Value>, String> {
    let conditions = list.as_array().into_iter().flatten().map(|property| {
        let path = property["path"].as_str().unwrap_or_default();
        condition(&path::field("event.properties", path)?, &property["operator"])
    });
    let conditions = conditions.collect::<Result<Vec<_>, _>>()?;
    Ok((!conditions.is_empty()).then(|| rule::all(conditions)))
}

/// Converts the comparison of one field.
fn condition(field: &str, operator: &Value) -> RuleResult {
    let value = &operator["value"];
    match operator["type"].as_str().unwrap_or_default() {
        "Equals" => Ok(json!(rule::equals(field, value))),
        "NotEquals" => Ok(json!({"not": rule::equals(field, value)})),
        // In Dittofeed an empty string does not exist. A missing field makes the comparison false.
        "Exists" => Ok(json!(format!("{field} != ''"))),
        "NotExists" => Ok(json!({"not": format!("{field} != ''")})),
        "GreaterThanOrEqual" => rule::compares(field, ">=", value),
        "LessThan" => rule::compares(field, "<", value),
        "Within" => Ok(json!(format!("now - timestamp({field}) < duration('{}s')", operator["windowSeconds"]))),
        _ => Err(format!("{field} {operator}")),
    }
}
