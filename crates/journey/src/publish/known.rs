//! How an error says that something is not there: with the name that was probably meant.

use crate::document::DocumentKind;
use crate::nearest::{nearest, one_of};

/// How an error says that something is not in one of a few.
pub(crate) fn unknown<'a>(what: &str, id: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let known: Vec<_> = known.into_iter().collect();
    match nearest(id, &known) {
        Some(meant) => format!("unknown {what} `{id}`: did you mean `{meant}`?"),
        None if known.is_empty() => format!("unknown {what} `{id}`: no {what} is declared"),
        None => format!("unknown {what} `{id}`: expected {}", one_of(&known)),
    }
}

/// `unknown <kind> <id>`, and what to write: the nearest known id, or the document that is missing.
pub(crate) fn absent<'a>(kind: DocumentKind, id: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let what = kind.name().to_lowercase();
    let known: Vec<_> = known.into_iter().collect();
    match nearest(id, &known) {
        Some(meant) => {
            format!("unknown {what} `{id}`: did you mean `{meant}`? If not, publish a document that defines it")
        }
        None => format!("unknown {what} `{id}`: publish a document that defines it, or use an existing {what}"),
    }
}
