//! A delay: one absolute deadline, computed when the step is entered, and again when the customer's clock or the date that it follows from
//! changes.

use baton_journey::due_date::DueDate;
use baton_journey::step::delay::{Deadline, Delay, Past};
use baton_model::value::Value;
use jiff::Timestamp;

use super::{Outcome, Visiting, elapsed, is_past};
use crate::Waiting;
use crate::calendar::local_time::next_local_time;
use crate::calendar::random::between;
use crate::phases::depart::Transition;
use crate::phases::exits::Ending;
use crate::phases::pass::touched::Touched;
use crate::turn::Turn;
use crate::turn::evaluate::View;

/// The longest text that is shown because it is no date; it stands in a record.
const SHOWN_BYTES_MAX: usize = 60;

/// Waits for the deadline, or goes on if it has passed.
pub(super) fn enter(turn: &mut Turn<'_>, visiting: Visiting<'_>, delay: &Delay) -> Outcome {
    match deadline(turn, visiting, delay, visiting.position.base) {
        Some(deadline) if is_past(deadline, visiting.position.base, turn.due) => past(visiting, delay, deadline),
        Some(deadline) => Outcome::Wait(Waiting::Until { deadline }, Some(deadline)),
        None => no_date(turn, visiting, delay),
    }
}

/// Waits for another deadline if what it follows from has changed. A date that was moved is as if the customer came to the step just now:
/// it may have passed, and may be gone.
pub(crate) fn follow(turn: &mut Turn<'_>, visiting: Visiting<'_>, delay: &Delay, touched: &Touched) -> Option<Outcome> {
    let (concerned, from) = match &delay.deadline {
        Deadline::LocalTime { .. } => (touched.concerns_clocks(), visiting.position.base),
        Deadline::At(date) => (concerns(touched, date), turn.due),
        Deadline::For(_) | Deadline::SinceEntry(_) | Deadline::Random { .. } => return None,
    };
    if !concerned {
        return None;
    }
    let deadline = deadline(turn, visiting, delay, from);
    if deadline.is_some_and(|deadline| visiting.position.waiting == Waiting::Until { deadline }) {
        return None;
    }
    Some(match deadline {
        Some(deadline) if is_past(deadline, visiting.position.base, turn.due) => {
            past(visiting, delay, deadline.max(from))
        }
        Some(deadline) => Outcome::Wait(Waiting::Until { deadline }, Some(deadline)),
        None => no_date(turn, visiting, delay),
    })
}

/// Whether a date that somebody waits for may be another one. One that counts from `now` was computed once.
fn concerns(touched: &Touched, date: &DueDate) -> bool {
    let reads = date.reads();
    let changed = |reads| touched.concerns(reads) || (touched.context && reads.context);
    !reads.is_some_and(|reads| reads.now) && (touched.concerns_clocks() || reads.is_some_and(changed))
}

/// What the step does when its deadline has passed already; the next one counts from `base`.
fn past(visiting: Visiting<'_>, delay: &Delay, base: Timestamp) -> Outcome {
    match delay.past {
        Past::Continue => Outcome::Go(elapsed(visiting, "past", base)),
        Past::Goto(target) => Outcome::Go(Transition { target, ..elapsed(visiting, "past", base) }),
        Past::Exit => Outcome::Complete(Ending::natural("past", false)),
    }
}

/// Says what stands where a date is meant.
fn no_date(turn: &mut Turn<'_>, visiting: Visiting<'_>, delay: &Delay) -> Outcome {
    let value = match &delay.deadline {
        Deadline::At(date) => turn.bound_value(&date.date, View::of(visiting.journey, visiting.id)),
        _ => None,
    };
    let found = match value {
        Some(Value::String(text)) if text.len() <= SHOWN_BYTES_MAX => format!("it is `{text}`"),
        Some(value) => format!("it is {}", value.kind()),
        None => "it has no value".to_owned(),
    };
    Outcome::Error(format!("`until.at` is not a date: {found}"))
}

/// The deadline; of a date that comes every year, and of a time that comes every day, the first not before `from`.
fn deadline(turn: &mut Turn<'_>, visiting: Visiting<'_>, delay: &Delay, from: Timestamp) -> Option<Timestamp> {
    let base = visiting.position.base;
    let zone = turn.zone_for(visiting.journey);
    match &delay.deadline {
        Deadline::For(span) => Some(span.after(base, &zone)),
        Deadline::SinceEntry(span) => Some(span.after(turn.enrolment(visiting.id)?.entered_at, &zone)),
        Deadline::LocalTime { time, days } => Some(next_local_time(from, *time, *days, &zone)),
        Deadline::Random { min, max } => {
            let earliest = min.after(base, &zone);
            let latest = max.after(base, &zone);
            Some(between(earliest, latest, visiting.id, &visiting.step.id, visiting.position.visit))
        }
        Deadline::At(date) => {
            let value = turn.bound_value(&date.date, View::of(visiting.journey, visiting.id))?;
            date.instant(&value, from, &zone)
        }
    }
}
