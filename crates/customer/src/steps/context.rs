//! Updates an enrolment's context: the properties of its entry event, plus the values that steps have stored.

use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::value::{EncodedFields, Fields};

use crate::turn::Turn;

/// The most bytes of an enrolment's context. An update that would exceed this is dropped.
const WEIGHT_MAX: usize = 32 * 1024;

/// Stores values in the context, replacing those with the same names. If they do not fit, writes a decision record
/// and returns `false`.
pub(super) fn store(turn: &mut Turn<'_>, id: EnrolmentId, values: Fields) -> bool {
    let names: Vec<_> = values.keys().cloned().collect();
    let fits = try_store(turn, id, values);
    if !fits && let Some(enrolment) = turn.enrolment(id) {
        let journey = &enrolment.journey;
        let step = &enrolment.position.step;
        let detail = format!("{journey} at {step}: not enough space to store `{}`", names.join("`, `"));
        turn.record_limit_reached(Reason::new(ReasonCode::ContextTooLarge, detail));
    }
    fits
}

/// Stores values if they fit, and returns whether they did. The exit rules are then evaluated again.
pub(super) fn try_store(turn: &mut Turn<'_>, id: EnrolmentId, values: Fields) -> bool {
    let room = turn.state.remaining_bytes();
    let due = turn.due;
    let Some(enrolment) = turn.enrolment_mut(id) else {
        return false;
    };
    let room = room + enrolment.context.as_ref().map_or(0, EncodedFields::weight);
    let mut context = enrolment.context().to_fields();
    context.extend(values);
    let context = EncodedFields::from(context);
    let fits = context.weight() <= WEIGHT_MAX.min(room);
    if fits {
        enrolment.context = Some(context);
        enrolment.exit_flip = Some(due);
        turn.changed_facts.context = true;
    }
    fits
}
