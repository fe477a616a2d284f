//! Orders a graph of linked nodes into a list of steps.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::document::ImportedStep;

/// The target of dangling links: a step that ends the enrolment.
pub(crate) const END: &str = "";

/// A node, as far as it matters for the order.
#[derive(Debug)]
pub(crate) struct NodeOutline<'a> {
    /// The node's id in the source.
    pub(crate) key: &'a str,
    /// The text from which the step's id is derived.
    pub(crate) preferred_id: &'a str,
    /// The keys of the nodes that it leads to; the first is its natural successor.
    pub(crate) links: Vec<&'a str>,
}

/// The steps in order, with their ids.
#[derive(Debug)]
pub(crate) struct StepGraph<'a> {
    order: Vec<&'a str>,
    ids: BTreeMap<&'a str, String>,
    last: String,
}

impl<'a> StepGraph<'a> {
    /// Orders the nodes that are reachable from `first`.
    pub(crate) fn new(first: &'a str, outlines: &[NodeOutline<'a>]) -> Self {
        let outlines: BTreeMap<&str, &NodeOutline<'a>> =
            outlines.iter().map(|outline| (outline.key, outline)).collect();
        let mut graph = Self { order: Vec::new(), ids: BTreeMap::new(), last: "end".to_owned() };
        let mut waiting = vec![first];
        while let Some(key) = waiting.pop() {
            let outline = outlines.get(key);
            let key = outline.map_or(END, |outline| outline.key);
            if graph.ids.contains_key(key) {
                continue;
            }
            let id = graph.unused_id(&slug(outline.map_or("end", |outline| outline.preferred_id)));
            graph.order.push(key);
            graph.ids.insert(key, id);
            waiting.extend(outline.iter().flat_map(|outline| outline.links.iter().rev().copied()));
        }
        // Ends come last, where people look for them.
        let leads_on = |key: &str| outlines.get(key).is_some_and(|outline| !outline.links.is_empty());
        graph.order.sort_by_key(|key| !leads_on(key));
        graph.last = graph.ids.get(END).cloned().unwrap_or(graph.last);
        graph
    }

    /// An id that no step has.
    fn unused_id(&self, preferred_id: &str) -> String {
        let taken = |id: &str| self.ids.values().any(|other| other == id);
        let numbered = (2_usize..).map(|number| format!("{preferred_id}-{number}"));
        std::iter::once(preferred_id.to_owned()).chain(numbered).find(|id| !taken(id)).unwrap_or_default()
    }

    /// The id of the step that a node became.
    pub(crate) fn id(&self, key: &str) -> &str {
        self.ids.get(key).unwrap_or(&self.last)
    }

    /// Whether the node is reachable, and so becomes a step.
    pub(crate) fn reaches(&self, key: &str) -> bool {
        self.ids.contains_key(key)
    }

    /// Builds the steps. `convert` returns a node's name, its action and, unless the action specifies it, its
    /// successor.
    pub(crate) fn steps(&self, mut convert: impl FnMut(&'a str) -> ConvertedNode<'a>) -> Vec<ImportedStep> {
        let mut steps = Vec::new();
        for (index, key) in self.order.iter().enumerate() {
            let end = || ConvertedNode { name: None, action: json!({"exit": "completed"}), next: None };
            let ConvertedNode { name, action, next } = if *key == END { end() } else { convert(key) };
            let next = next.map(|next| self.id(next));
            let following = self.order.get(index + 1).map(|key| self.id(key));
            let next = next.filter(|next| Some(*next) != following).map(ToOwned::to_owned);
            let action = if let Value::Object(action) = action { action } else { Map::new() };
            steps.push(ImportedStep { id: self.id(key).to_owned(), name, action, next });
        }
        steps
    }
}

/// A node as a step.
pub(crate) struct ConvertedNode<'a> {
    pub(crate) name: Option<String>,
    /// The step's type with its fields; `null` for a placeholder.
    pub(crate) action: Value,
    pub(crate) next: Option<&'a str>,
}

/// Converts a string to an id of lower-case letters, digits and hyphens.
pub(crate) fn slug(text: &str) -> String {
    let lower = text.to_lowercase();
    let words: Vec<&str> = lower.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
    if words.is_empty() { "unnamed".to_owned() } else { words.join("-") }
}
