//! A compiled `emit` step.

use std::collections::BTreeMap;

use baton_model::text_id::EventName;

use crate::binding::ValueBinding;

/// Records an event for the same customer. It is processed after the step, within the same decision.
#[derive(Debug, Clone)]
pub struct EmitStep {
    /// The name of the event.
    pub event: EventName,
    /// The properties of the event.
    pub properties: BTreeMap<String, ValueBinding>,
}
