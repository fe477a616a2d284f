//! Validates and compiles the `time_window` step of a journey.

use baton_model::weekdays::Weekdays;

use crate::document::step::time_window::{CLOSED_MAX, TimeWindowDocument};
use crate::publish::compile_context::CompileContext;
use crate::publish::journey::timezone;
use crate::step::time_window::TimeWindowStep;
use crate::text::path::DocumentPath;

pub(crate) fn compile(
    document: &TimeWindowDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> TimeWindowStep {
    let days = document.days.unwrap_or(Weekdays::EVERY);
    if days.is_empty() {
        cx.error(&path.field("days"), "the list is empty: add at least one day, or remove `days` to allow every day");
    }
    if document.from == document.to {
        cx.error(
            &path.field("to"),
            "`to` must differ from `from`: use a later time, or an earlier one for a window that ends on the next day",
        );
    }
    cx.check_at_most(&path.field("closed"), document.closed.len(), "dates", CLOSED_MAX);
    let timezone = timezone(document.timezone.as_deref(), &path.field("timezone"), cx);
    let mut closed: Vec<_> = document.closed.iter().map(|date| date.0).collect();
    closed.sort();
    closed.dedup();
    TimeWindowStep { days, from: document.from.0, to: document.to.0, timezone, closed }
}
