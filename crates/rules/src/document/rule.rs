//! Deserialises one node of a rule: a string is an expression, and a map has exactly one key that selects the
//! condition.

use std::fmt;

use schemars::{Schema, json_schema};
use serde::de::{Deserialize, Deserializer, Error, MapAccess, Visitor};

use super::RuleDocument;

/// The valid keys, as error messages list them.
const WORDS: &str = "all, any, not, expr, did, aggregate, segment, subscribed, consent, reachable, ticket, message, \
                     in_journey, sequence, random, score";

impl<'de> Deserialize<'de> for RuleDocument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(RuleVisitor)
    }
}

/// Adds the bare expression to the derived schema, which only has the forms with a key.
pub(super) fn allow_expression(schema: &mut Schema) {
    let description = "A CEL expression over `customer`, `event`, `context` and `now`, such as \
                       `customer.traits.plan == 'pro'`. It is false if it needs a field that is missing.";
    if let Some(forms) = schema.get_mut("oneOf")
        && let Some(forms) = forms.as_array_mut()
    {
        forms.insert(0, json_schema!({"type": ["string", "boolean"], "description": description}).into());
    }
}

/// Deserialises a string, a boolean, or a map with one key.
struct RuleVisitor;

impl<'de> Visitor<'de> for RuleVisitor {
    type Value = RuleDocument;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a rule (an expression, or an object with one of the keys {WORDS})")
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<RuleDocument, E> {
        Ok(RuleDocument::Expr(value.to_string()))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<RuleDocument, E> {
        Ok(RuleDocument::Expr(text.to_owned()))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<RuleDocument, A::Error> {
        let Some(key) = map.next_key::<String>()? else {
            return Err(A::Error::custom(format!("empty rule: expected one of {WORDS}")));
        };
        let rule = deserialize_node(&key, &mut map)?;
        match map.next_key::<String>()? {
            None => Ok(rule),
            Some(second) => Err(A::Error::custom(format!(
                "a rule cannot have both `{key}` and `{second}`: combine them with `all: [{{{key}: ..}}, \
                 {{{second}: ..}}]` or with `any`"
            ))),
        }
    }
}

/// Reads the value of `key` from `map`, as the condition that the key selects.
fn deserialize_node<'de, A: MapAccess<'de>>(key: &str, map: &mut A) -> Result<RuleDocument, A::Error> {
    match key {
        "all" => map.next_value().map(RuleDocument::All),
        "any" => map.next_value().map(RuleDocument::Any),
        "not" => map.next_value().map(RuleDocument::Not),
        "expr" => map.next_value().map(RuleDocument::Expr),
        "did" => map.next_value().map(RuleDocument::Did),
        "aggregate" => map.next_value().map(RuleDocument::Aggregate),
        "segment" => map.next_value().map(RuleDocument::Segment),
        "subscribed" => map.next_value().map(RuleDocument::Subscribed),
        "consent" => map.next_value().map(RuleDocument::Consent),
        "reachable" => map.next_value().map(RuleDocument::Reachable),
        "ticket" => map.next_value().map(RuleDocument::Ticket),
        "message" => map.next_value().map(RuleDocument::Message),
        "in_journey" => map.next_value().map(RuleDocument::InJourney),
        "sequence" => map.next_value().map(RuleDocument::Sequence),
        "random" => map.next_value().map(RuleDocument::Random),
        "score" => map.next_value().map(RuleDocument::Score),
        _ => Err(A::Error::custom(format!("unknown rule `{key}`: expected one of {WORDS}"))),
    }
}
