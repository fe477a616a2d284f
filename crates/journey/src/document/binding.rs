//! The syntax of a value: a string is an expression, other scalars and lists are literals, and `{value: ..}` makes its
//! content a literal.

use baton_model::value::Value;
use schemars::{Schema, SchemaGenerator, json_schema};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use crate::text::digits::is_numeric_identifier;

/// A value that is either computed or literal.
#[derive(Debug, Clone, PartialEq, schemars::JsonSchema)]
#[schemars(rename = "Value", schema_with = "forms")]
pub enum BindingDocument {
    /// In CEL.
    Expression(String),
    /// As it is.
    Literal(Value),
}

/// The schema of the forms in which a value can be written.
fn forms(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"anyOf": [
        {"type": "string", "description": "A CEL expression, such as `customer.traits.first_name`."},
        {"type": ["number", "boolean", "array", "null"], "description": "A literal value."},
        {
            "type": "object",
            "properties": {"value": {"description": "A literal value of any type, such as `{value: some text}`."}},
            "required": ["value"],
            "additionalProperties": false,
        },
    ]})
}

impl<'de> Deserialize<'de> for BindingDocument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Value::deserialize(deserializer)? {
            // As an expression, a postcode or phone number would evaluate to a number.
            Value::String(digits) if is_numeric_identifier(&digits) => Ok(Self::Literal(Value::String(digits))),
            Value::String(source) => Ok(Self::Expression(source)),
            Value::Map(mut fields) => match fields.remove("value") {
                Some(value) if fields.is_empty() => Ok(Self::Literal(value)),
                _ => Err(D::Error::custom(
                    "expected a value or an expression, found a map: for a literal map, wrap it in `{value: ...}`",
                )),
            },
            value => Ok(Self::Literal(value)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::SourceText;
    use crate::text::deserializer::read;
    use crate::text::yaml::parse;

    #[test]
    fn numeric_identifiers_stay_literal_strings() {
        let check = |text: &str, expected: BindingDocument| {
            let tree = parse(&SourceText::new("t", text)).unwrap();
            assert_eq!(read::<BindingDocument>(&tree).unwrap(), expected, "{text}");
        };
        let text = |digits: &str| BindingDocument::Literal(Value::from(digits));
        for digits in ["01067", "+493012345"] {
            check(digits, text(digits));
            check(&format!("'{digits}'"), text(digits));
            check(&format!("{{value: {digits}}}"), text(digits));
        }
        check("1067", BindingDocument::Literal(Value::Int(1067)));
        check("+5", BindingDocument::Literal(Value::Int(5)));
        check("customer.traits.postcode", BindingDocument::Expression("customer.traits.postcode".to_owned()));
    }
}
