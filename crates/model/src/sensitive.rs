//! Event properties that only the recipient may see, such as a login code.
//!
//! They are taken out of an event before it is stored, and placeholders take their place. History, rules, explanations
//! and exports therefore never have them. Only an enrolment (the journey run that the event starts) keeps the values,
//! until it ends.

use std::fmt;

use crate::value::{EncodedFields, Fields, Value};

const PLACEHOLDER_PREFIX: &str = "[sensitive: ";

/// The values, by the names of their properties.
#[derive(Clone, PartialEq, Default)]
pub struct SensitiveValues(pub Fields);

impl SensitiveValues {
    /// Replaces the named properties with placeholders, and returns their values.
    pub fn take<'n>(properties: &mut EncodedFields, names: impl Iterator<Item = &'n String>) -> Self {
        let mut values = Fields::new();
        for name in names {
            // A value that contains a placeholder was built by a journey step from one that is already concealed.
            let is_concealed =
                |value: &Value| value.as_str().is_some_and(|text| placeholders_in(text).next().is_some());
            if let Some(value) = properties.get(name).filter(|value| !is_concealed(value)) {
                *properties = properties.with(name, Value::String(placeholder(name)));
                values.insert(name.clone(), value);
            }
        }
        Self(values)
    }

    /// Returns the fields with each placeholder replaced by its value. A step may have copied a placeholder to another
    /// field, or into a longer string.
    pub fn reveal(&self, fields: &EncodedFields) -> EncodedFields {
        fields.to_fields().into_iter().map(|(name, field)| (name, self.reveal_in(field))).collect()
    }

    fn reveal_in(&self, field: Value) -> Value {
        let Value::String(mut text) = field else { return field };
        for (name, value) in &self.0 {
            let placeholder = placeholder(name);
            if text == placeholder {
                return value.clone();
            }
            if let Some(value) = crate::taxonomy::text_or_number(value) {
                text = text.replace(&placeholder, &value);
            }
        }
        Value::String(text)
    }

    /// Drops the values that have no placeholder among the fields.
    pub fn retain_used_by(&mut self, fields: &EncodedFields) {
        self.0.retain(|name, _| placeholders(fields).any(|used| used == name));
    }

    /// Hides the values in an error message.
    pub fn redact(&self, message: String) -> String {
        self.texts().iter().fold(message, |message, text| message.replace(text, "(hidden)"))
    }

    /// Returns the strings and integers in the values, which an error message may quote.
    pub fn texts(&self) -> Vec<String> {
        let mut texts = Vec::new();
        let mut pending: Vec<&Value> = self.0.values().collect();
        while let Some(value) = pending.pop() {
            match value {
                Value::List(items) => pending.extend(items),
                Value::Map(fields) => pending.extend(fields.values()),
                other => texts.extend(crate::taxonomy::text_or_number(other).map(String::from)),
            }
        }
        texts
    }
}

impl fmt::Debug for SensitiveValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

/// Returns the properties whose placeholders are among the fields.
pub fn placeholders(fields: &EncodedFields) -> impl Iterator<Item = &str> {
    fields.names().filter_map(|name| fields.text(name)).flat_map(placeholders_in)
}

/// Returns the names of the properties whose placeholders occur in `text`.
pub fn placeholders_in(text: &str) -> impl Iterator<Item = &str> {
    text.split(PLACEHOLDER_PREFIX).skip(1).filter_map(|rest| Some(rest.split_once(']')?.0))
}

fn placeholder(name: &str) -> String {
    format!("{PLACEHOLDER_PREFIX}{name}]")
}
