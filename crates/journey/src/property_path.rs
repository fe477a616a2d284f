//! A place in the properties of events, which may lead through lists.

use baton_model::value::{EncodedFields, Value};

/// The names below `event.properties`; at least one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PropertyPath(Vec<String>);

impl PropertyPath {
    /// The path that is written like `event.properties.cart.skus`.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let names: Vec<_> =
            text.trim().strip_prefix("event.properties.").unwrap_or("").split('.').map(str::to_owned).collect();
        if names.iter().any(|name| name.is_empty() || name.contains(['[', '(', ' '])) {
            return Err(format!("`{text}` is not a property: expected a path such as `event.properties.name`"));
        }
        Ok(Self(names))
    }

    /// The strings and whole numbers at this place, as text.
    pub fn texts(&self, properties: &EncodedFields) -> Vec<String> {
        let mut texts = Vec::new();
        if let Some(value) = properties.get(&self.0[0]) {
            collect(&value, &self.0[1..], &mut texts);
        }
        texts
    }
}

fn collect(value: &Value, names: &[String], texts: &mut Vec<String>) {
    match (value, names) {
        (Value::List(all), _) => all.iter().for_each(|one| collect(one, names, texts)),
        (Value::Map(fields), [name, rest @ ..]) => {
            if let Some(inner) = fields.get(name.as_str()) {
                collect(inner, rest, texts);
            }
        }
        (Value::String(text), []) if !text.trim().is_empty() => texts.push(text.trim().to_owned()),
        (Value::Int(number), []) => texts.push(number.to_string()),
        _ => {}
    }
}
