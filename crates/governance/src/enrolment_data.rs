//! The data of an enrolment (one customer's run through a journey) that its messages are rendered from.

use std::sync::Arc;

use baton_model::history::StoredEvent;
use baton_model::value::EncodedFields;

/// The event and context that an enrolment's rules and templates read. They are discarded when the enrolment ends.
#[derive(Debug, Clone, PartialEq)]
pub struct EnrolmentData {
    /// The event that started the enrolment, or a later one that replaced its context.
    pub event: Arc<StoredEvent>,
    /// The event's properties, overlaid with the values that steps have captured. `None` if no step has captured any.
    pub context: Option<EncodedFields>,
}

impl EnrolmentData {
    /// Returns the value of `context` in rules and templates.
    pub fn context(&self) -> &EncodedFields {
        self.context.as_ref().unwrap_or(&self.event.properties)
    }

    /// Returns the approximate size in bytes.
    pub fn size_bytes(&self) -> usize {
        let event = self.event.properties.weight() + self.event.context.weight();
        event + self.context.as_ref().map_or(0, EncodedFields::weight)
    }
}
