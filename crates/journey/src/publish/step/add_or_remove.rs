//! Validates and compiles `consent`, `subscription` and `list` steps.

use std::fmt::Display;

use baton_rules::RuleSite;

use crate::document::DocumentKind;
use crate::document::step::add_or_remove::AddOrRemoveDocument;
use crate::publish::compile_context::CompileContext;
use crate::step::add_or_remove::{ListStep, PreferenceStep};
use crate::text::path::DocumentPath;

/// Compiles a `list` step.
pub(crate) fn compile_list(
    document: &AddOrRemoveDocument<String>,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<ListStep> {
    if document.source.is_some() {
        cx.error(&path.field("source"), "a `list` step does not record a `source`: remove it");
    }
    let (add, field, list) = match (&document.add, &document.remove) {
        (Some(list), None) => (true, "add", list),
        (None, Some(list)) => (false, "remove", list),
        _ => {
            cx.error(path, "expected exactly one of `add` or `remove`, with the name of a list");
            return None;
        }
    };
    cx.check_word(&path.field(field), list);
    let key = cx.optional_expression(document.key.as_deref(), RuleSite::STEP, &path.field("key")).ok()?;
    Some(ListStep { list: list.clone(), key, add })
}

/// Compiles a `consent` or `subscription` step, whose purpose or topic must be among the `known` ids.
pub(crate) fn compile<T: Clone + Display>(
    document: &AddOrRemoveDocument<T>,
    kind: DocumentKind,
    known: &[&str],
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<PreferenceStep<T>> {
    let (yes, field, about) = match (&document.add, &document.remove) {
        (Some(about), None) => (true, "add", about),
        (None, Some(about)) => (false, "remove", about),
        _ => {
            cx.error(
                path,
                format!("expected exactly one of `add` or `remove`, with the id of a {}", kind.name().to_lowercase()),
            );
            return None;
        }
    };
    if document.key.is_some() {
        cx.error(&path.field("key"), "only a `list` step can have a `key`: remove it");
    }
    let id = about.to_string();

    cx.reporter.check_document_reference(&path.field(field), kind, &id, known.iter().copied());

    if let Some(source) = &document.source {
        cx.check_word(&path.field("source"), source);
    }
    let source = document.source.clone().unwrap_or_else(|| format!("journey {}", cx.journey.id));
    Some(PreferenceStep { subject: about.clone(), is_granted: yes, source })
}
