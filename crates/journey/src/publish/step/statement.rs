//! `consent` and `subscription`.

use std::fmt::Display;

use crate::document::DocumentKind;
use crate::document::step::statement::StatementDocument;
use crate::publish::compile_context::CompileContext;
use crate::step::statement::{ListChange, Statement};
use crate::text::path::Path;

/// A list and whether the customer comes on it.
pub(crate) fn compile_list(
    document: &StatementDocument<String>,
    path: &Path,
    cx: &mut CompileContext<'_>,
) -> Option<ListChange> {
    if document.source.is_some() {
        cx.fault(&path.field("source"), "a `list` step does not record a `source`: remove it");
    }
    let (add, field, list) = match (&document.add, &document.remove) {
        (Some(list), None) => (true, "add", list),
        (None, Some(list)) => (false, "remove", list),
        _ => {
            cx.fault(path, "expected exactly one of `add` or `remove`, with the name of a list");
            return None;
        }
    };
    cx.check_word(&path.field(field), list);
    Some(ListChange { list: list.clone(), add })
}

/// A statement without a fault, about a document that is one of the `known` ones.
pub(crate) fn compile<T: Clone + Display>(
    document: &StatementDocument<T>,
    kind: DocumentKind,
    known: &[&str],
    path: &Path,
    cx: &mut CompileContext<'_>,
) -> Option<Statement<T>> {
    let (yes, field, about) = match (&document.add, &document.remove) {
        (Some(about), None) => (true, "add", about),
        (None, Some(about)) => (false, "remove", about),
        _ => {
            cx.fault(
                path,
                format!("expected exactly one of `add` or `remove`, with the id of a {}", kind.name().to_lowercase()),
            );
            return None;
        }
    };
    let id = about.to_string();

    cx.reporter.document(&path.field(field), kind, &id, known.iter().copied());

    if let Some(source) = &document.source {
        cx.check_word(&path.field("source"), source);
    }
    let source = document.source.clone().unwrap_or_else(|| format!("journey {}", cx.journey.id));
    Some(Statement { about: about.clone(), yes, source })
}
