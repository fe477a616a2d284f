//! `goto`: a step id, or `{to: id}`.

use std::fmt;

use baton_model::text_id::StepId;
use schemars::{Schema, SchemaGenerator, json_schema};
use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{Deserialize, Deserializer, Error, MapAccess, Visitor};

/// Continues at another step. A loop must contain a step that always waits, unless the journey sets
/// `limits.max_visits`.
#[derive(Debug, Clone, schemars::JsonSchema)]
#[schemars(rename = "GotoStep", schema_with = "forms")]
pub struct GotoDocument {
    /// The step to continue at.
    pub to: StepId,
}

/// The long form of the step.
#[derive(serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
struct Fields {
    /// The step to continue at.
    to: StepId,
}

/// Returns the JSON Schema of the short and the long form.
fn forms(generator: &mut SchemaGenerator) -> Schema {
    let short = json_schema!({"type": "string", "description": "The id of the step to continue at."});
    json_schema!({"anyOf": [short, generator.subschema_for::<Fields>()]})
}

impl<'de> Deserialize<'de> for GotoDocument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(GotoVisitor)
    }
}

/// Deserialises the short or the long form.
struct GotoVisitor;

impl<'de> Visitor<'de> for GotoVisitor {
    type Value = GotoDocument;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the id of a step")
    }

    fn visit_str<E: Error>(self, id: &str) -> Result<GotoDocument, E> {
        StepId::deserialize(StrDeserializer::new(id)).map(|to| GotoDocument { to })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<GotoDocument, A::Error> {
        let fields = Fields::deserialize(MapAccessDeserializer::new(map))?;
        Ok(GotoDocument { to: fields.to })
    }
}
