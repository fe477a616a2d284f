//! The nodes of a journey.

use serde_json::{Value, json};

use super::SegmentIds;
use crate::graph::{ConvertedNode, StepGraph};
use crate::report::ConversionReport;
use crate::rule;

/// The days in the order of Dittofeed's numbers.
const DAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

/// Adds notes about one step to the report.
pub(super) struct StepNotes<'a> {
    pub(super) location: &'a str,
    pub(super) report: &'a mut ConversionReport,
}

impl StepNotes<'_> {
    fn note(&mut self, text: impl Into<String>) {
        self.report.note(self.location, text);
    }
}

/// Returns the basis of a step's id: the node's name, or else its type. Dittofeed's own ids are generated and
/// meaningless.
pub(super) fn preferred_id(node: &Value) -> &str {
    let by_type = match node["type"].as_str().unwrap_or_default() {
        "DelayNode" => "delay",
        "SegmentSplitNode" => "branch",
        "RandomCohortNode" => "split",
        "MessageNode" => node["variant"]["type"].as_str().unwrap_or("message"),
        "WaitForNode" => "wait",
        other => other,
    };
    node["name"].as_str().filter(|name| !name.is_empty()).unwrap_or(by_type)
}

/// Where a node leads, its natural successor first.
pub(super) fn links(node: &Value) -> Vec<&str> {
    let variant = &node["variant"];
    let one = [&node["child"], &variant["trueChild"], &variant["falseChild"]].map(Value::as_str);
    let many = ["segmentChildren", "children"].into_iter().filter_map(|field| node[field].as_array()).flatten();
    let many = many.map(|child| child["id"].as_str());
    one.into_iter().chain(many).chain([node["timeoutChild"].as_str()]).flatten().collect()
}

/// Returns the fallback time zone for customers who have none.
pub(super) fn timezone(node: &Value) -> Option<String> {
    node["variant"]["defaultTimezone"].as_str().filter(|zone| !zone.is_empty()).map(ToOwned::to_owned)
}

/// Converts a node to a step.
pub(super) fn convert<'a>(
    node: &'a Value,
    graph: &StepGraph<'a>,
    topic: Option<&str>,
    segments: &SegmentIds,
    notes: &mut StepNotes<'_>,
) -> ConvertedNode<'a> {
    let target = |value: &Value| graph.id(value.as_str().unwrap_or_default()).to_owned();
    let variant = &node["variant"];
    let action = match node["type"].as_str().unwrap_or_default() {
        "DelayNode" => json!({"delay": delay(variant, notes)}),
        "MessageNode" => json!({"message": message(node, topic, notes)}),
        "SegmentSplitNode" => {
            let segment = segments.id(variant["segment"].as_str().unwrap_or_default(), notes.report);
            let case = json!({"when": {"segment": segment}, "then": target(&variant["trueChild"])});
            json!({"branch": {"cases": [case], "else": target(&variant["falseChild"])}})
        }
        "RandomCohortNode" => json!({"split": split(node, notes, &target)}),
        "WaitForNode" => {
            let children = node["segmentChildren"].as_array().into_iter().flatten();
            let branches: Vec<Value> = children
                .map(|child| {
                    let segment = segments.id(child["segmentId"].as_str().unwrap_or_default(), notes.report);
                    json!({"when": {"segment": segment}, "then": target(&child["id"])})
                })
                .collect();
            let timeout = rule::format_duration(&node["timeoutSeconds"]);
            json!({"wait_for": {"branches": branches, "timeout": timeout, "on_timeout": target(&node["timeoutChild"])}})
        }
        other => {
            notes.note(format!("Baton has no equivalent of `{other}`: define this step yourself"));
            Value::Null
        }
    };
    let name = node["name"].as_str().filter(|name| !name.is_empty()).map(ToOwned::to_owned);
    ConvertedNode { name, action, next: node["child"].as_str() }
}

fn delay(variant: &Value, notes: &mut StepNotes<'_>) -> Value {
    match variant["type"].as_str().unwrap_or_default() {
        "LocalTime" => {
            let number = |field: &str| variant[field].as_u64().unwrap_or_default();
            let mut until = json!({"local_time": format!("{:02}:{:02}", number("hour"), number("minute"))});
            let days = variant["allowedDaysOfWeek"].as_array().into_iter().flatten();
            let days: Vec<&&str> =
                days.filter_map(|day| DAYS.get(usize::try_from(day.as_u64()?).unwrap_or(usize::MAX))).collect();
            if !days.is_empty() && days.len() < DAYS.len() {
                until["days"] = json!(days);
            }
            json!({"until": until})
        }
        "UserProperty" => {
            let property = variant["userProperty"].as_str().unwrap_or_default();
            notes.note(format!("replace `?` with the trait that holds the date of the user property `{property}`"));
            let mut until = json!({"at": "customer.traits.?"});
            if variant["offsetSeconds"].as_u64().is_some_and(|offset| offset > 0) {
                let sign = if variant["offsetDirection"] == "before" { "-" } else { "" };
                until["offset"] = json!(format!("{sign}PT{}S", variant["offsetSeconds"]));
            }
            json!({"until": until})
        }
        _ => json!({"for": rule::format_duration(&variant["seconds"])}),
    }
}

fn message(node: &Value, topic: Option<&str>, notes: &mut StepNotes<'_>) -> Value {
    let variant = &node["variant"];
    let channel = match variant["type"].as_str().unwrap_or_default() {
        "MobilePush" => "push".to_owned(),
        other => other.to_lowercase(),
    };
    notes.report.channel(&channel);
    let template = variant["templateId"].as_str().unwrap_or_default();
    let text = "write a `Template` with this ID: the export does not include message content";
    notes.report.note(&format!("template {template}"), text);
    let mut message = json!({"channel": channel, "template": template});
    if let Some(own) = node["subscriptionGroupId"].as_str().filter(|own| Some(*own) != topic) {
        message["topic"] = json!(own);
    }
    // In Dittofeed, an unsent message ends the journey unless `skipOnFailure` is set.
    if node["skipOnFailure"].as_bool() != Some(true) {
        message["on_failed"] = json!("exit");
        message["on_unreachable"] = json!("exit");
    }
    if let Some(provider) = variant["providerOverride"].as_str() {
        notes.note(format!(
            "the message is sent through `{provider}`: set `providers: [..]` to that provider's name in your \
             configuration"
        ));
    }
    message
}

fn split(node: &Value, notes: &StepNotes<'_>, target: &impl Fn(&Value) -> String) -> Value {
    let children: Vec<&Value> = node["children"].as_array().into_iter().flatten().collect();
    let percent = |child: &Value| child["percent"].as_f64().unwrap_or_default();
    let sum: f64 = children.iter().map(|child| percent(child)).sum();
    let variants = children.iter().enumerate().map(|(index, child)| {
        let id = child["name"].as_str().filter(|name| !name.is_empty());
        let id = id.map_or_else(|| format!("{}", index + 1), ToOwned::to_owned);
        json!({"id": id, "weight": rule::share(percent(child), sum), "then": target(&child["id"])})
    });
    json!({
        "experiment": notes.location.replace("journey ", "").replace(", step ", "/"),
        "variants": variants.collect::<Vec<_>>(),
    })
}
