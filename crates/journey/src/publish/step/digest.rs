//! Validates and compiles the `digest` step of a journey.

use baton_model::format::DataFormat;
use baton_model::weekdays::Weekdays;
use baton_rules::RuleSite;

use crate::document::step::digest::{DigestDocument, DigestWindowDocument, ITEMS_MAX, SUMS_MAX};
use crate::publish::compile_context::CompileContext;
use crate::publish::journey::check_positive;
use crate::references::ReferenceTarget;
use crate::step::digest::{DigestStep, DigestWindow};
use crate::text::path::DocumentPath;

pub(crate) fn compile(
    document: &DigestDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<DigestStep> {
    let DigestDocument { key, window, max_items, sum, order } = document;
    let max_items = max_items.unwrap_or(ITEMS_MAX);
    if !(1..=ITEMS_MAX).contains(&max_items) {
        cx.error(&path.field("max_items"), format!("invalid number of items `{max_items}`: expected 1 to {ITEMS_MAX}"));
    }
    cx.reporter.require_format(DataFormat::EXACT_LISTS, path, &["sum"]);
    cx.check_at_most(&path.field("sum"), sum.len(), "properties", SUMS_MAX);
    for (index, name) in sum.iter().enumerate() {
        let path = path.field("sum").item(index);
        cx.check_word(&path, name);
        cx.reporter.add_reference(&path, ReferenceTarget::Property(name.clone()));
        if name.contains('.') {
            cx.error(&path, format!("`{name}` is a path: write the name of a top-level property, such as `total`"));
        }
    }
    let key = cx.optional_expression(key.as_deref(), RuleSite::STEP, &path.field("key"));
    let window = compile_window(window, &path.field("window"), cx)?;
    Some(DigestStep { key: key.ok()?, window, max_items, sums: sum.clone(), order: *order })
}

fn compile_window(
    document: &DigestWindowDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<DigestWindow> {
    let DigestWindowDocument { fixed, sliding, longest, local_time, days } = document;
    let windows = [("fixed", fixed), ("sliding", sliding), ("longest", longest)];
    for (field, span) in windows {
        check_positive(*span, &path.field(field), cx);
    }
    if longest.is_some() && sliding.is_none() {
        cx.error(&path.field("longest"), "`longest` can only be used with `sliding`: remove it");
    }
    if days.is_some() && local_time.is_none() {
        cx.error(&path.field("days"), "`days` can only be used with `local_time`: remove it");
    }
    let days = days.unwrap_or(Weekdays::EVERY);
    if days.is_empty() {
        cx.error(&path.field("days"), "the list is empty: add at least one day, or remove `days` to allow every day");
    }
    match (fixed, sliding, local_time) {
        (Some(span), None, None) => Some(DigestWindow::Fixed(*span)),
        (None, Some(silence), None) => Some(DigestWindow::Sliding { silence: *silence, longest: *longest }),
        (None, None, Some(time)) => Some(DigestWindow::LocalTime { time: time.0, days }),
        _ => {
            cx.error(path, "a digest window needs exactly one of `fixed`, `sliding` or `local_time`");
            None
        }
    }
}
