//! A path into the properties of an event. It may lead through lists.

use baton_model::value::{EncodedFields, Value};

/// The names below `event.properties`; at least one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PropertyPath(Vec<String>);

impl PropertyPath {
    /// Parses a path such as `event.properties.cart.skus`.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let names: Vec<_> =
            text.trim().strip_prefix("event.properties.").unwrap_or("").split('.').map(str::to_owned).collect();
        if names.iter().any(|name| name.is_empty() || name.contains(['[', '(', ' '])) {
            return Err(format!("`{text}` is not a property: expected a path such as `event.properties.name`"));
        }
        Ok(Self(names))
    }

    /// Returns the name of the top-level property.
    pub(crate) fn property(&self) -> &str {
        &self.0[0]
    }

    /// Returns the strings and integers at this path, all as strings.
    pub fn strings(&self, properties: &EncodedFields) -> Vec<String> {
        let mut strings = Vec::new();
        if let Some(value) = properties.get(&self.0[0]) {
            collect(&value, &self.0[1..], &mut strings);
        }
        strings
    }
}

fn collect(value: &Value, names: &[String], strings: &mut Vec<String>) {
    match (value, names) {
        (Value::List(all), _) => all.iter().for_each(|one| collect(one, names, strings)),
        (Value::Map(fields), [name, rest @ ..]) => {
            if let Some(inner) = fields.get(name.as_str()) {
                collect(inner, rest, strings);
            }
        }
        (Value::String(text), []) if !text.trim().is_empty() => strings.push(text.trim().to_owned()),
        (Value::Int(number), []) => strings.push(number.to_string()),
        _ => {}
    }
}
