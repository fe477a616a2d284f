//! What a message is written from.

use std::sync::Arc;

use baton_model::history::StoredEvent;
use baton_model::value::EncodedFields;

/// What an enrolment carries, for its rules and templates. One that has ended carries nothing any more.
#[derive(Debug, Clone, PartialEq)]
pub struct Carried {
    /// The event that started it, or replaced its context since.
    pub event: Arc<StoredEvent>,
    /// What was captured on the way, over the event's properties; `None` if nothing was.
    pub context: Option<EncodedFields>,
}

impl Carried {
    /// What rules and templates call `context`.
    pub fn context(&self) -> &EncodedFields {
        self.context.as_ref().unwrap_or(&self.event.properties)
    }

    /// The bytes it takes, roughly.
    pub fn weight(&self) -> usize {
        let event = self.event.properties.weight() + self.event.context.weight();
        event + self.context.as_ref().map_or(0, EncodedFields::weight)
    }
}
