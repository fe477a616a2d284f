//! A compiled classifier, which assigns labels to the text in events.

use baton_learning::classifier::LabellingConfig;
use baton_model::conversation::is_automatic;
use baton_model::email_reply::{is_reply_subject, strip_quotations};
use baton_model::event::{Event, MESSAGE_RECEIVED};
use baton_model::printable::one_line;
use baton_model::text_id::EventName;

use crate::property_path::PropertyPath;

/// The most labels of a classifier.
pub const LABELS_MAX: usize = 200;

/// One compiled classifier.
#[derive(Debug, Clone)]
pub struct ClassifierDefinition {
    /// The events that it labels.
    pub events: Vec<EventName>,
    /// The event properties that contain the text.
    pub text: Vec<PropertyPath>,
    /// Its labels.
    pub labelling: LabellingConfig,
    /// Whether a fit (a trained model) that beats its baseline is published without approval.
    pub is_automatic: bool,
}

impl ClassifierDefinition {
    /// Returns the text that the customer wrote in an event, without automatic content, quotations or the subject of
    /// the email that they replied to.
    pub fn text_of(&self, event: &Event) -> String {
        let properties = &event.properties;
        if event.name.as_str() == MESSAGE_RECEIVED && is_automatic(properties) {
            return String::new();
        }
        let quoted_subject = properties.text("subject").filter(|subject| is_reply_subject(subject));
        let texts =
            self.text.iter().flat_map(|path| path.strings(properties)).filter(|text| Some(&**text) != quoted_subject);
        texts.map(|text| strip_quotations(&text)).filter(|text| !text.is_empty()).collect::<Vec<_>>().join("\n")
    }
}

/// A label has a name that a file of examples could not contain.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid label `{}`: expected 1 to 64 bytes without spaces, `,`, `;` or `|`", one_line(name, 80))]
pub struct InvalidLabel {
    name: String,
}

/// Validates the name of a label. It must not contain the characters that separate labels in a file of examples.
pub fn check_label(name: &str) -> Result<(), InvalidLabel> {
    if (1..=64).contains(&name.len())
        && !name.contains(|one: char| one.is_whitespace() || one.is_control() || ",;|".contains(one))
    {
        return Ok(());
    }
    Err(InvalidLabel { name: name.to_owned() })
}
