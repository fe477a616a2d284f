//! `exit`: a reason, or `{reason: .., as: goal}`.

use std::fmt;

use schemars::{Schema, SchemaGenerator, json_schema};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserialize, Deserializer, Error, MapAccess, Visitor};

use crate::document::WORD_BYTES_MAX;
use crate::document::journey::ExitMeaning;

/// Ends the enrolment.
#[derive(Debug, Clone, schemars::JsonSchema)]
#[schemars(rename = "ExitStep", schema_with = "forms")]
pub struct ExitDocument {
    /// The exit reason.
    pub reason: String,
    /// How the exit is counted.
    pub meaning: Option<ExitMeaning>,
}

/// The long form of the step.
#[derive(serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
struct Fields {
    /// The exit reason shown in timelines and statistics.
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    reason: String,
    /// Counts the exit as a conversion.
    #[serde(rename = "as", default)]
    meaning: Option<ExitMeaning>,
}

/// Returns the JSON Schema of the short and the long form.
fn forms(generator: &mut SchemaGenerator) -> Schema {
    let short = json_schema!({"type": "string", "description": "The exit reason, such as `completed`."});
    json_schema!({"anyOf": [short, generator.subschema_for::<Fields>()]})
}

impl<'de> Deserialize<'de> for ExitDocument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ExitVisitor)
    }
}

/// Deserialises the short or the long form.
struct ExitVisitor;

impl<'de> Visitor<'de> for ExitVisitor {
    type Value = ExitDocument;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a reason such as `completed`")
    }

    fn visit_str<E: Error>(self, reason: &str) -> Result<ExitDocument, E> {
        Ok(ExitDocument { reason: reason.to_owned(), meaning: None })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<ExitDocument, A::Error> {
        let fields = Fields::deserialize(MapAccessDeserializer::new(map))?;
        Ok(ExitDocument { reason: fields.reason, meaning: fields.meaning })
    }
}
