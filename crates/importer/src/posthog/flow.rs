//! Actions, and the edges between them.

use std::collections::BTreeMap;

use serde_json::Value;

use super::TOPIC;
use crate::graph::{END, NodeOutline};

/// A workflow as a graph.
pub(super) struct WorkflowGraph<'a> {
    actions: BTreeMap<&'a str, &'a Value>,
    edges: Vec<WorkflowEdge<'a>>,
}

/// An edge between two actions. `index` is the number of its condition, if it has one.
struct WorkflowEdge<'a> {
    from: &'a str,
    to: &'a str,
    index: Option<u64>,
}

impl<'a> WorkflowGraph<'a> {
    pub(super) fn from_resource(resource: &'a Value) -> Self {
        let list = |field: &str| resource[field].as_array().into_iter().flatten();
        let edge = |edge: &'a Value| {
            let index = (edge["type"] == "branch").then(|| edge["index"].as_u64().unwrap_or_default());
            Some(WorkflowEdge { from: edge["from"].as_str()?, to: edge["to"].as_str()?, index })
        };
        let actions = list("actions").filter_map(|action| Some((action["id"].as_str()?, action))).collect();
        Self { actions, edges: list("edges").filter_map(edge).collect() }
    }

    pub(super) fn action(&self, key: &str) -> &'a Value {
        self.actions.get(key).copied().unwrap_or(&Value::Null)
    }

    /// Returns the trigger action, if there is one.
    pub(super) fn trigger(&self) -> Option<&'a Value> {
        self.actions.values().find(|action| is_trigger(action)).copied()
    }

    /// Returns the first action after the trigger.
    pub(super) fn first(&self) -> &'a str {
        self.trigger().and_then(|trigger| trigger["id"].as_str()).map_or(END, |trigger| self.next(trigger))
    }

    /// Returns an action's default successor.
    pub(super) fn next(&self, from: &str) -> &'a str {
        self.edge(from, None).unwrap_or(END)
    }

    /// Returns the target of the condition at `index`, or else the default successor.
    pub(super) fn branch(&self, from: &str, index: usize) -> &'a str {
        self.edge(from, u64::try_from(index).ok()).unwrap_or_else(|| self.next(from))
    }

    /// Follows an edge, and skips actions that do nothing.
    fn edge(&self, from: &str, index: Option<u64>) -> Option<&'a str> {
        let find = |from: &str, index| self.edges.iter().find(|edge| edge.from == from && edge.index == index);
        let mut to = find(from, index)?.to;
        for _ in 0..self.actions.len() {
            if !does_nothing(self.action(to)) {
                break;
            }
            to = find(to, None).map_or(END, |edge| edge.to);
        }
        Some(to)
    }

    /// The actions that become steps.
    pub(super) fn outlines(&self) -> Vec<NodeOutline<'a>> {
        let steps = self.actions.iter().filter(|(_, action)| !is_trigger(action) && !does_nothing(action));
        let outline = |(key, action): (&&'a str, &&'a Value)| {
            let ways = ["conditions", "cohorts"].map(|field| action["config"][field].as_array().map_or(0, Vec::len));
            let ways = ways.into_iter().sum::<usize>() + usize::from(action["type"] == "wait_until_condition");
            let branches = (0..ways).map(|index| self.branch(key, index));
            let links = if action["type"] == "exit" { vec![] } else { branches.chain([self.next(key)]).collect() };
            NodeOutline {
                key,
                preferred_id: action["name"].as_str().filter(|name| !name.is_empty()).unwrap_or(key),
                links,
            }
        };
        steps.map(outline).collect()
    }

    /// Returns the fallback time zone for customers who have none.
    pub(super) fn timezone(&self) -> Option<String> {
        let zones = self.actions.values().flat_map(|action| {
            let config = &action["config"];
            [&config["fallback_timezone"], &config["delay_until"]["fallback_timezone"]]
        });
        zones.filter_map(Value::as_str).find(|zone| !zone.is_empty()).map(ToOwned::to_owned)
    }

    /// Returns the topic of each marketing message.
    pub(super) fn marketing_topics(&self) -> Vec<&'a str> {
        self.actions.values().filter_map(|action| topic(action)).collect()
    }
}

fn is_trigger(action: &Value) -> bool {
    action["type"] == "trigger"
}

/// Whether the action waits for a time window that is always open.
fn does_nothing(action: &Value) -> bool {
    let config = &action["config"];
    action["type"] == "wait_until_time_window" && config["day"] == "any" && config["time"] == "any"
}

/// Returns the topic of a marketing message. A message is marketing unless it is marked as transactional.
pub(super) fn topic(action: &Value) -> Option<&str> {
    let is_message = ["function_email", "function_sms", "function_push"].iter().any(|known| action["type"] == *known);
    let config = &action["config"];
    let marketing = is_message && config["message_category_type"] != "transactional";
    marketing.then(|| config["message_category_id"].as_str().filter(|id| !id.is_empty()).unwrap_or(TOPIC))
}
