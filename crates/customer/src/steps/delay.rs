//! The `delay` step. Its deadline is computed on arrival, and again when the customer's time zone or the date that it
//! depends on changes.

use baton_journey::due_date::DueDate;
use baton_journey::step::delay::{DelayDeadline, DelayStep, OnPastDeadline};
use baton_model::value::Value;
use jiff::Timestamp;

use super::{StepOutcome, StepVisit, elapsed, is_past};
use crate::WaitState;
use crate::calendar::local_time::next_local_time;
use crate::calendar::random::between;
use crate::phases::exits::EnrolmentExit;
use crate::phases::pass::changed_facts::ChangedFacts;
use crate::phases::transitions::Transition;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;

/// The longest invalid date that is quoted in an error, which is stored in a decision record.
const SHOWN_BYTES_MAX: usize = 60;

/// Waits for the deadline, unless it has already passed.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, delay: &DelayStep) -> StepOutcome {
    match deadline(turn, step_visit, delay, step_visit.position.base) {
        Some(deadline) if is_past(deadline, step_visit.position.base, turn.due) => {
            on_past_deadline(step_visit, delay, deadline)
        }
        Some(deadline) => StepOutcome::Wait(WaitState::Until { deadline }, Some(deadline)),
        None => invalid_date_error(turn, step_visit, delay),
    }
}

/// Recomputes the deadline if its inputs have changed. Returns `None` if it is the same. A changed date is treated as
/// on arrival: it may be in the past, or missing.
pub(crate) fn reschedule(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    delay: &DelayStep,
    changed_facts: &ChangedFacts,
) -> Option<StepOutcome> {
    let (is_affected, from) = match &delay.deadline {
        DelayDeadline::LocalTime { .. } => (changed_facts.affects_local_times(), step_visit.position.base),
        DelayDeadline::At(date) => (may_have_moved(changed_facts, date), turn.due),
        DelayDeadline::For(_) | DelayDeadline::SinceEntry(_) | DelayDeadline::Random { .. } => return None,
    };
    if !is_affected {
        return None;
    }
    let deadline = deadline(turn, step_visit, delay, from);
    if deadline.is_some_and(|deadline| step_visit.position.waiting == WaitState::Until { deadline }) {
        return None;
    }
    Some(match deadline {
        Some(deadline) if is_past(deadline, step_visit.position.base, turn.due) => {
            on_past_deadline(step_visit, delay, deadline.max(from))
        }
        Some(deadline) => StepOutcome::Wait(WaitState::Until { deadline }, Some(deadline)),
        None => invalid_date_error(turn, step_visit, delay),
    })
}

/// Whether the awaited date may have changed. A date that is relative to `now` is computed only once.
fn may_have_moved(changed_facts: &ChangedFacts, date: &DueDate) -> bool {
    let reads = date.reads();
    let changed = |reads| changed_facts.affects(reads) || (changed_facts.context && reads.context);
    !reads.is_some_and(|reads| reads.now) && (changed_facts.affects_local_times() || reads.is_some_and(changed))
}

/// Returns the outcome for a deadline that has already passed. The next step counts from `base`.
fn on_past_deadline(step_visit: StepVisit<'_>, delay: &DelayStep, base: Timestamp) -> StepOutcome {
    match delay.past {
        OnPastDeadline::Continue => StepOutcome::Advance(elapsed(step_visit, "past", base)),
        OnPastDeadline::Goto(target) => {
            StepOutcome::Advance(Transition { target, ..elapsed(step_visit, "past", base) })
        }
        OnPastDeadline::Exit => StepOutcome::Complete(EnrolmentExit::natural("past", false)),
    }
}

/// Returns an error that describes the value found instead of a date.
fn invalid_date_error(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, delay: &DelayStep) -> StepOutcome {
    let value = match &delay.deadline {
        DelayDeadline::At(date) => {
            turn.binding_value(&date.date, EvaluationView::for_enrolment(step_visit.journey, step_visit.id))
        }
        _ => None,
    };
    let found = match value {
        Some(Value::String(text)) if text.len() <= SHOWN_BYTES_MAX => format!("it is `{text}`"),
        Some(value) => format!("it is {}", value.kind()),
        None => "it has no value".to_owned(),
    };
    StepOutcome::Error(format!("`until.at` is not a date: {found}"))
}

/// Computes the deadline, or `None` if the date is invalid. For a yearly date or a daily time, it is the first
/// occurrence at or after `from`.
fn deadline(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, delay: &DelayStep, from: Timestamp) -> Option<Timestamp> {
    let base = step_visit.position.base;
    let zone = turn.zone_for(step_visit.journey);
    match &delay.deadline {
        DelayDeadline::For(span) => Some(span.after(base, &zone)),
        DelayDeadline::SinceEntry(span) => Some(span.after(turn.enrolment(step_visit.id)?.entered_at, &zone)),
        DelayDeadline::LocalTime { time, days } => Some(next_local_time(from, *time, *days, &zone)),
        DelayDeadline::Random { min, max } => {
            let earliest = min.after(base, &zone);
            let latest = max.after(base, &zone);
            Some(between(earliest, latest, step_visit.id, &step_visit.step.id, step_visit.position.visit))
        }
        DelayDeadline::At(date) => {
            let value = turn.date_value(date, EvaluationView::for_enrolment(step_visit.journey, step_visit.id))?;
            date.instant(&value, from, &zone)
        }
    }
}
