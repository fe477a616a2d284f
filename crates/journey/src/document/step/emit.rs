//! The document syntax of the `emit` step of a journey.

use std::collections::BTreeMap;

use baton_model::text_id::EventName;

use crate::document::binding::BindingDocument;

/// The most properties of an event that a step makes.
pub(crate) const PROPERTIES_MAX: usize = 64;

/// Records an event for the same customer. Journeys and segments react to it as they do to any other event.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "EmitStep")]
pub struct EmitDocument {
    /// The name of the event.
    pub event: EventName,
    /// The properties of the event, by name.
    #[serde(default)]
    #[schemars(extend("maxProperties" = PROPERTIES_MAX))]
    pub properties: BTreeMap<String, BindingDocument>,
}
