//! `digest`.

use baton_model::weekdays::Weekdays;
use baton_rules::RulePlace;

use crate::document::step::digest::{DigestDocument, ITEMS_MAX, WindowDocument};
use crate::publish::compile_context::CompileContext;
use crate::publish::journey::check_positive;
use crate::step::digest::{Digest, Window};
use crate::text::path::Path;

/// A digest without a fault.
pub(crate) fn compile(document: &DigestDocument, path: &Path, cx: &mut CompileContext<'_>) -> Option<Digest> {
    let DigestDocument { key, window, max_items, order } = document;
    let max_items = max_items.unwrap_or(ITEMS_MAX);
    if !(1..=ITEMS_MAX).contains(&max_items) {
        cx.fault(&path.field("max_items"), format!("invalid number of items `{max_items}`: expected 1 to {ITEMS_MAX}"));
    }
    let key = cx.expression_if(key.as_deref(), RulePlace::STEP, &path.field("key"));
    let window = compile_window(window, &path.field("window"), cx)?;
    Some(Digest { key: key.ok()?, window, max_items, order: *order })
}

fn compile_window(document: &WindowDocument, path: &Path, cx: &mut CompileContext<'_>) -> Option<Window> {
    let WindowDocument { fixed, sliding, longest, local_time, days } = document;
    let windows = [("fixed", fixed), ("sliding", sliding), ("longest", longest)];
    for (field, span) in windows {
        check_positive(*span, &path.field(field), cx);
    }
    if longest.is_some() && sliding.is_none() {
        cx.fault(&path.field("longest"), "`longest` can only be used with `sliding`: remove it");
    }
    if days.is_some() && local_time.is_none() {
        cx.fault(&path.field("days"), "`days` can only be used with `local_time`: remove it");
    }
    let days = days.unwrap_or(Weekdays::EVERY);
    if days.is_empty() {
        cx.fault(&path.field("days"), "the list is empty: add at least one day, or remove `days` to allow every day");
    }
    match (fixed, sliding, local_time) {
        (Some(span), None, None) => Some(Window::Fixed(*span)),
        (None, Some(silence), None) => Some(Window::Sliding { silence: *silence, longest: *longest }),
        (None, None, Some(time)) => Some(Window::LocalTime { time: time.0, days }),
        _ => {
            cx.fault(path, "a digest window needs exactly one of `fixed`, `sliding` or `local_time`");
            None
        }
    }
}
