//! Validates and compiles the `delay` step of a journey.

use baton_model::weekdays::Weekdays;
use baton_rules::RuleSite;

use crate::document::step::delay::{
    DelayDocument, DelayFromDocument, DelayUntilDocument, OnPastDocument, RandomDelayDocument,
};
use crate::publish::compile_context::CompileContext;
use crate::publish::due_date::{self, DateDocument};
use crate::step::delay::{DelayDeadline, DelayStep, OnPastDeadline};
use crate::text::path::DocumentPath;

pub(crate) fn compile(document: &DelayDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<DelayStep> {
    let past = match document.past.clone().unwrap_or_default() {
        OnPastDocument::Continue => OnPastDeadline::Continue,
        OnPastDocument::Exit => OnPastDeadline::Exit,
        OnPastDocument::Goto(id) => OnPastDeadline::Goto(cx.target(&id, &path.field("past"))),
    };
    let deadline = match (document.length, &document.until, &document.random) {
        (Some(length), None, None) => match document.from {
            Some(DelayFromDocument::Entry) => DelayDeadline::SinceEntry(length),
            None => DelayDeadline::For(length),
        },
        (None, Some(until), None) => until_deadline(until, &path.field("until"), cx)?,
        (None, None, Some(random)) => random_deadline(random, &path.field("random"), cx),
        _ => {
            cx.error(path, "a delay needs exactly one of `for`, `until` or `random`");
            return None;
        }
    };
    if document.from.is_some() && document.length.is_none() {
        cx.error(
            &path.field("from"),
            "`from` can only be used with `for`: set `for` to the time to wait after entry, or remove `from`",
        );
    }
    Some(DelayStep { deadline, past })
}

/// Compiles the `until` field.
fn until_deadline(
    until: &DelayUntilDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<DelayDeadline> {
    match (&until.at, until.local_time) {
        (Some(at), time) => {
            if until.days.is_some() {
                cx.error(
                    &path.field("days"),
                    "`days` cannot be combined with `at`: use it with `local_time` alone, or remove it",
                );
            }
            let date = DateDocument { at, every: until.every, offset: until.offset, local_time: time };
            due_date::compile(&date, RuleSite::STEP, path, cx).map(DelayDeadline::At)
        }
        (None, Some(time)) => {
            for (field, is_set) in [("offset", until.offset.is_some()), ("every", until.every.is_some())] {
                if is_set {
                    cx.error(
                        &path.field(field),
                        format!("`{field}` can only be used with `at`: add `at` with a date, or remove `{field}`"),
                    );
                }
            }
            let days = until.days.unwrap_or(Weekdays::EVERY);
            if days.is_empty() {
                cx.error(
                    &path.field("days"),
                    "the list is empty: add at least one day, or remove `days` to allow every day",
                );
            }
            Some(DelayDeadline::LocalTime { time: time.0, days })
        }
        (None, None) => {
            cx.error(path, "`until` needs `at`, `local_time`, or both");
            None
        }
    }
}

/// Compiles the `random` field.
fn random_deadline(random: &RandomDelayDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> DelayDeadline {
    if random.max.nominal_seconds() < random.min.nominal_seconds() {
        cx.error(
            &path.field("max"),
            format!(
                "`{}` is shorter than `min`: expected at least `{}`",
                random.max.short_form(),
                random.min.short_form()
            ),
        );
    }
    DelayDeadline::Random { min: random.min, max: random.max }
}
