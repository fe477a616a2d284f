//! CEL expressions that compare one trait or event property, such as `customer.traits.plan == 'pro'`.

use baton_model::customer_set::LISTS_TRAIT;
use baton_model::tags::TAGS_TRAIT;
use serde_json::Value;

use super::names::NameSuggestions;

pub(super) const TRAITS: FieldScope = FieldScope { prefix: "customer.traits", list: "traits" };
pub(super) const PROPERTIES: FieldScope = FieldScope { prefix: "event.properties", list: "properties" };

/// The label of each operator, and what is written before the field, after it, and after the value.
pub(super) const OPERATORS: [(&str, [&str; 3]); 13] = [
    ("is", ["", " == ", ""]),
    ("is not", ["", " != ", ""]),
    (ONE_OF, ["", " in [", "]"]),
    ("is at least", ["", " >= ", ""]),
    ("is at most", ["", " <= ", ""]),
    ("is more than", ["", " > ", ""]),
    ("is less than", ["", " < ", ""]),
    ("contains", ["", ".contains(", ")"]),
    ("starts with", ["", ".startsWith(", ")"]),
    ("ends with", ["", ".endsWith(", ")"]),
    (INCLUDES, ["", " in ", ""]),
    ("is set", ["has(", ")", ""]),
    ("is not set", ["!has(", ")", ""]),
];

const ONE_OF: &str = "is one of";

/// The operator for list fields. Its value is written before the field.
const INCLUDES: &str = "includes";

/// The object that contains the compared field: the customer's traits or the event's properties.
pub(super) struct FieldScope {
    prefix: &'static str,
    /// The name of the list that suggests field names.
    pub(super) list: &'static str,
}

impl FieldScope {
    /// Builds the expression. A value that looks like a number is written as one, unless it is in double quotes, the
    /// field has only been received as a string, or the value is a tag or the name of a list.
    pub(super) fn write(&self, name: &str, operator: &str, value: &str, names: &NameSuggestions) -> String {
        let (_, [before, between, after]) =
            OPERATORS.into_iter().find(|(label, _)| *label == operator).unwrap_or(OPERATORS[0]);
        let is_text = between.starts_with('.')
            || operator == INCLUDES && self.has_only_texts(name)
            || !between.contains(['<', '>']) && names.is_string(self.list, name);
        let literal = |value: &str| match value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
            Some(inner) => quoted(inner),
            _ if is_bare(value) && !is_text => value.to_owned(),
            _ => quoted(value),
        };
        let value = match operator {
            _ if !before.is_empty() => String::new(),
            INCLUDES => return format!("{}{between}{}", literal(value), self.field(name)),
            ONE_OF => {
                value.split(',').map(str::trim).filter(|it| !it.is_empty()).map(literal).collect::<Vec<_>>().join(", ")
            }
            _ => literal(value),
        };
        format!("{before}{}{between}{value}{after}", self.field(name))
    }

    /// The name, operator and value from which [`Self::write`] makes exactly this expression.
    pub(super) fn parse(&self, expression: &str) -> Option<Vec<String>> {
        OPERATORS.into_iter().find_map(|(operator, [before, between, after])| {
            let (field, value) = if operator == INCLUDES {
                let (value, rest) = expression.split_at(expression.rfind(&[between, self.prefix].concat())?);
                (rest.strip_prefix(between)?, value)
            } else {
                expression.strip_prefix(before)?.strip_suffix(after)?.split_once(between)?
            };
            let typed = |literal: &str| match unquoted(literal) {
                Some(text)
                    if is_bare(&text)
                        || text.starts_with('"')
                        || text.trim() != text
                        || text.is_empty() && operator == ONE_OF =>
                {
                    format!("\"{text}\"")
                }
                text => text.unwrap_or_else(|| literal.to_owned()),
            };
            let value = if operator == ONE_OF {
                value.split(", ").map(typed).collect::<Vec<_>>().join(", ")
            } else {
                typed(value)
            };
            let name = self.name_in(field)?;
            (self.write(&name, operator, &value, &NameSuggestions::default()) == expression)
                .then(|| vec![name, operator.to_owned(), value])
        })
    }

    /// Describes the mistake in a comparison that is valid CEL, but is unfinished or cannot match the values received
    /// so far.
    pub(super) fn mistake(&self, expression: &str, names: &NameSuggestions) -> Option<String> {
        let [name, operator, value] = <[String; 3]>::try_from(self.parse(expression)?).ok()?;
        let types = names.types(self.list, &name);
        if name.is_empty() || operator.ends_with(" set") {
            return None;
        }
        if value.is_empty() {
            return Some("Enter a value.".to_owned());
        }
        let fits = |value: &str| {
            types.contains(match serde_json::from_str(value) {
                _ if operator == INCLUDES => "array",
                Ok(Value::Number(_)) => "number",
                Ok(Value::Bool(_)) => "boolean",
                _ => "string",
            })
        };
        let all_fit = if operator == ONE_OF { value.split(", ").all(fits) } else { fits(&value) };
        let advice = match *types.first().filter(|_| !all_fit)? {
            "array" => "a list. Choose “includes”",
            "boolean" => "true or false. Choose “is”, and enter one of these",
            "number" => "a number. Compare it with one, such as 1000 or 9.5",
            "string" if operator == INCLUDES => "text. Choose “contains”",
            "string"
                if OPERATORS.iter().any(|(label, [_, sign, _])| *label == operator && sign.contains(['<', '>'])) =>
            {
                "text, in which 7 comes after 300. Send or import it as a number"
            }
            "string" => "text. Put the value in double quotes to compare it as text",
            _ => "an object. Add a dot and the name of one of its fields",
        };
        Some(format!("`{name}` arrives as {advice}."))
    }

    /// A warning about digits that match only some of the values, because these arrive both as numbers and as strings.
    pub(super) fn ambiguity(&self, expression: &str, names: &NameSuggestions) -> Option<String> {
        let [name, operator, value] = <[String; 3]>::try_from(self.parse(expression)?).ok()?;
        if operator == INCLUDES && is_bare(&value) {
            return Some(format!("If the items of `{name}` are text, put the value in double quotes."));
        }
        let is_mixed = names.types(self.list, &name).is_superset(&["number", "string"].into());
        (is_mixed && value.split(", ").any(is_bare)).then(|| {
            format!("`{name}` arrives both as a number and as text. To match text, put the value in double quotes.")
        })
    }

    /// Whether the field is a list whose items Baton stores as strings.
    fn has_only_texts(&self, name: &str) -> bool {
        self.prefix == TRAITS.prefix && [TAGS_TRAIT, LISTS_TRAIT].contains(&name)
    }

    /// Returns the expression that reads a field. An empty name gives invalid CEL, so that an unfinished condition
    /// cannot be published.
    pub(super) fn field(&self, name: &str) -> String {
        let is_identifier = |part: &str| {
            !part.starts_with(|sign: char| sign.is_ascii_digit())
                && part.chars().all(|sign| sign.is_ascii_alphanumeric() || sign == '_')
        };
        if name.split('.').all(is_identifier) {
            format!("{}.{name}", self.prefix)
        } else {
            format!("{}[{}]", self.prefix, quoted(name))
        }
    }

    pub(super) fn name_in(&self, field: &str) -> Option<String> {
        let rest = field.strip_prefix(self.prefix)?;
        let name = rest
            .strip_prefix('.')
            .map(str::to_owned)
            .or_else(|| unquoted(rest.strip_prefix('[')?.strip_suffix(']')?))?;
        (self.field(&name) == field).then_some(name)
    }
}

/// Whether CEL reads `text` as a number or a boolean.
fn is_bare(text: &str) -> bool {
    matches!(serde_json::from_str(text), Ok(Value::Number(_) | Value::Bool(_)))
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\\', r"\\").replace('\'', r"\'"))
}

fn unquoted(literal: &str) -> Option<String> {
    Some(literal.strip_prefix('\'')?.strip_suffix('\'')?.replace(r"\'", "'").replace(r"\\", r"\"))
}
