//! Error messages about unknown ids, which suggest the id that was probably meant.

use crate::document::DocumentKind;
use crate::suggestions::{closest_name, one_of};

/// Formats the error for an `id` that is not among the `known` ids.
pub(crate) fn unknown_id_message<'a>(what: &str, id: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let known: Vec<_> = known.into_iter().collect();
    match closest_name(id, &known) {
        Some(meant) => format!("unknown {what} `{id}`: did you mean `{meant}`?"),
        None if known.is_empty() => format!("unknown {what} `{id}`: no {what} is declared"),
        None => format!("unknown {what} `{id}`: expected {}", one_of(&known)),
    }
}

/// Formats the error for a missing document. It suggests the closest known id, or adding the document.
pub(crate) fn missing_document_message<'a>(
    kind: DocumentKind,
    id: &str,
    known: impl IntoIterator<Item = &'a str>,
) -> String {
    let what = kind.name().to_lowercase();
    let known: Vec<_> = known.into_iter().collect();
    match closest_name(id, &known) {
        Some(meant) => {
            format!("unknown {what} `{id}`: did you mean `{meant}`? If not, publish a document that defines it")
        }
        None => format!("unknown {what} `{id}`: publish a document that defines it, or use an existing {what}"),
    }
}
