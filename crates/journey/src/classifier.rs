//! A classifier: which texts it reads, and which labels it can give.

use baton_learning::classifier::Labelling;
use baton_model::text_id::EventName;

use crate::property_path::PropertyPath;

/// The most labels of a classifier.
pub const LABELS_MAX: usize = 200;

/// One compiled classifier.
#[derive(Debug, Clone)]
pub struct Classifier {
    /// The events that it labels.
    pub events: Vec<EventName>,
    /// Where they have their text.
    pub text: Vec<PropertyPath>,
    /// Its labels.
    pub labelling: Labelling,
    /// Whether good fits are published without a proposal.
    pub is_automatic: bool,
}

/// Checks the name of a label. A file of examples separates labels by the characters that it excludes.
pub fn check_label(name: &str) -> Result<(), String> {
    if (1..=64).contains(&name.len())
        && !name.contains(|one: char| one.is_whitespace() || one.is_control() || ",;|".contains(one))
    {
        return Ok(());
    }
    let name = baton_model::printable::one_line(name, 80);
    Err(format!("invalid label `{name}`: expected 1 to 64 bytes without spaces, `,`, `;` or `|`"))
}
