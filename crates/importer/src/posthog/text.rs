//! Converts PostHog's Liquid and Hog templates.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::condition::PropertyScope;
use crate::rule;

/// The variables that a template uses, each with the expression that supplies it.
#[derive(Debug, Default)]
pub(super) struct WorkflowVariables(BTreeMap<String, String>);

/// A piece of markup that has no equivalent in Baton.
pub(super) type UnconvertedMarkup = String;

impl WorkflowVariables {
    /// The variable for a path such as `person.properties.plan`, if it is one that has a counterpart.
    fn variable(&mut self, path: &str) -> Option<String> {
        let roots = [("person.properties.", "customer.traits"), ("event.properties.", PropertyScope::Enrolment.root())];
        let (name, root) = roots.into_iter().find_map(|(prefix, root)| Some((path.strip_prefix(prefix)?, root)))?;
        let plain = name.trim_start_matches('$').replace('.', "_");
        if plain.is_empty() || !plain.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
            return None;
        }
        let expression = rule::field(root, name);
        let free = |id: &String| self.0.get(id).is_none_or(|other| *other == expression);
        let id = [plain.clone(), format!("event_{plain}")].into_iter().find(free)?;
        self.0.insert(id.clone(), expression);
        Some(id)
    }

    /// The names in a piece of Liquid, replaced by variables.
    fn markup(&mut self, markup: &str) -> String {
        let is_path = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '$');
        let mut text = String::new();
        let mut rest = markup;
        while let Some(start) = rest.find(is_path) {
            let (before, from) = rest.split_at(start);
            let (path, after) = from.split_at(from.find(|c| !is_path(c)).unwrap_or(from.len()));
            text.push_str(before);
            text.push_str(&self.variable(path).map_or_else(|| path.to_owned(), |id| format!("vars.{id}")));
            rest = after;
        }
        text + rest
    }

    /// Converts a Liquid template.
    pub(super) fn liquid(&mut self, source: &str, unconverted: &mut Vec<UnconvertedMarkup>) -> String {
        let mut text = String::new();
        let mut rest = source;
        while let Some(start) = [rest.find("{{"), rest.find("{%")].into_iter().flatten().min() {
            let close = if rest[start..].starts_with("{{") { "}}" } else { "%}" };
            let end = rest[start..].find(close).map_or(rest.len(), |end| start + end + close.len());
            let markup = self.markup(&rest[start..end]);
            if ["person.", "event.", "variables.", "groups."].iter().any(|root| markup.contains(root)) {
                unconverted.push(markup.clone());
            }
            text.push_str(&rest[..start]);
            text.push_str(&markup);
            rest = &rest[end..];
        }
        text + rest
    }

    /// Converts a Hog template, in which single braces contain expressions. `format_variable` gives the replacement for
    /// each variable.
    pub(super) fn hog(
        &mut self,
        source: &str,
        format_variable: fn(&str) -> String,
        unconverted: &mut Vec<UnconvertedMarkup>,
    ) -> String {
        let mut text = String::new();
        let mut rest = source;
        while let Some((start, end)) = rest.find('{').and_then(|start| Some((start, start + rest[start..].find('}')?)))
        {
            text.push_str(&rest[..start]);
            if let Some(id) = self.variable(rest[start + 1..end].trim()) {
                text.push_str(&format_variable(&id));
            } else {
                unconverted.push(rest[start..=end].to_owned());
                text.push_str(&rest[start..=end]);
            }
            rest = &rest[end + 1..];
        }
        text + rest
    }

    /// Returns the template's `vars`, which default to an empty string.
    pub(super) fn declarations(&self) -> Map<String, Value> {
        self.0.keys().map(|id| (id.clone(), json!({"default": ""}))).collect()
    }

    /// Returns the step's `vars`, which supply the values.
    pub(super) fn step_vars(&self) -> Map<String, Value> {
        self.0.iter().map(|(id, expression)| (id.clone(), json!(expression))).collect()
    }
}
