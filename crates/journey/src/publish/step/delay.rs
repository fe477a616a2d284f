//! `delay`.

use baton_model::weekdays::Weekdays;
use baton_rules::RulePlace;

use crate::document::step::delay::{DelayDocument, FromDocument, PastDocument, RandomDocument, UntilDocument};
use crate::publish::compile_context::CompileContext;
use crate::publish::due_date::{self, DateDocument};
use crate::step::delay::{Deadline, Delay, Past};
use crate::text::path::Path;

/// A delay without a fault.
pub(crate) fn compile(document: &DelayDocument, path: &Path, cx: &mut CompileContext<'_>) -> Option<Delay> {
    let past = match document.past.clone().unwrap_or_default() {
        PastDocument::Continue => Past::Continue,
        PastDocument::Exit => Past::Exit,
        PastDocument::Goto(id) => Past::Goto(cx.target(&id, &path.field("past"))),
    };
    let deadline = match (document.length, &document.until, &document.random) {
        (Some(length), None, None) => match document.from {
            Some(FromDocument::Entry) => Deadline::SinceEntry(length),
            None => Deadline::For(length),
        },
        (None, Some(until), None) => until_deadline(until, &path.field("until"), cx)?,
        (None, None, Some(random)) => random_deadline(random, &path.field("random"), cx),
        _ => {
            cx.fault(path, "a delay needs exactly one of `for`, `until` or `random`");
            return None;
        }
    };
    if document.from.is_some() && document.length.is_none() {
        cx.fault(
            &path.field("from"),
            "`from` can only be used with `for`: set `for` to the time to wait after entry, or remove `from`",
        );
    }
    Some(Delay { deadline, past })
}

/// `until`.
fn until_deadline(until: &UntilDocument, path: &Path, cx: &mut CompileContext<'_>) -> Option<Deadline> {
    match (&until.at, until.local_time) {
        (Some(at), time) => {
            if until.days.is_some() {
                cx.fault(
                    &path.field("days"),
                    "`days` cannot be combined with `at`: use it with `local_time` alone, or remove it",
                );
            }
            let date = DateDocument { at, every: until.every, offset: until.offset, local_time: time };
            due_date::compile(&date, RulePlace::STEP, path, cx).map(Deadline::At)
        }
        (None, Some(time)) => {
            for (field, stands) in [("offset", until.offset.is_some()), ("every", until.every.is_some())] {
                if stands {
                    cx.fault(
                        &path.field(field),
                        format!("`{field}` can only be used with `at`: add `at` with a date, or remove `{field}`"),
                    );
                }
            }
            let days = until.days.unwrap_or(Weekdays::EVERY);
            if days.is_empty() {
                cx.fault(
                    &path.field("days"),
                    "the list is empty: add at least one day, or remove `days` to allow every day",
                );
            }
            Some(Deadline::LocalTime { time: time.0, days })
        }
        (None, None) => {
            cx.fault(path, "`until` needs `at`, `local_time`, or both");
            None
        }
    }
}

/// `random`.
fn random_deadline(random: &RandomDocument, path: &Path, cx: &mut CompileContext<'_>) -> Deadline {
    if random.max.nominal_seconds() < random.min.nominal_seconds() {
        cx.fault(
            &path.field("max"),
            format!(
                "`{}` is shorter than `min`: expected at least `{}`",
                random.max.short_form(),
                random.min.short_form()
            ),
        );
    }
    Deadline::Random { min: random.min, max: random.max }
}
