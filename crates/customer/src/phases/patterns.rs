//! Whether an event is one that a wait, an exit or a goal looks for.

use baton_journey::journey::{EventPattern, Journey};
use baton_model::history::StoredEvent;
use baton_model::ids::EnrolmentId;
use baton_model::text_id::CorrelationKey;
use baton_model::value::Value;

use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;

/// Whether `event` matches `pattern` for an enrolment of `journey` with that key.
pub(crate) fn matches(
    turn: &mut Turn<'_>,
    pattern: &EventPattern,
    journey: &Journey,
    enrolment: EnrolmentId,
    key: Option<&CorrelationKey>,
    event: &StoredEvent,
) -> bool {
    matches_in(turn, pattern, journey, EvaluationView::for_enrolment(journey, enrolment).with_event(event), key, event)
}

/// Whether `event` matches `pattern`, with the filter evaluated in `view`. It needs no live enrolment.
#[inline]
pub(super) fn matches_in(
    turn: &mut Turn<'_>,
    pattern: &EventPattern,
    journey: &Journey,
    view: EvaluationView<'_>,
    key: Option<&CorrelationKey>,
    event: &StoredEvent,
) -> bool {
    if !turn.is_named_by(event, pattern) {
        return false;
    }
    if pattern.match_key && key_of(turn, journey, event).as_ref() != key {
        return false;
    }
    pattern.filter.as_ref().is_none_or(|filter| turn.evaluate(filter, view).value)
}

/// Evaluates the journey's `entry.key` for an event. Returns `None` unless it is a string or a number. Without
/// `entry.key`, the message id tells the items of a digest apart.
pub(crate) fn key_of(turn: &mut Turn<'_>, journey: &Journey, event: &StoredEvent) -> Option<CorrelationKey> {
    if turn.runs_for_each_event(journey) && journey.has_digest() {
        return CorrelationKey::new(event.message_id.as_str()).ok();
    }
    let expression = journey.entry.key.as_ref()?;
    let view = EvaluationView { journey: Some(journey), event: Some(event), ..EvaluationView::default() };
    as_key(turn.value(expression, view)?)
}

/// Converts a string or a number to a correlation key.
pub(super) fn as_key(value: Value) -> Option<CorrelationKey> {
    match value {
        Value::String(text) => CorrelationKey::new(&text).ok(),
        number @ (Value::Int(_) | Value::Double(_)) => CorrelationKey::new(&number.to_string()).ok(),
        _ => None,
    }
}
