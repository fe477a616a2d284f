//! What an enrolment carries: what came with its event, and what was kept on the way.

use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::value::{EncodedFields, Fields};

use crate::turn::Turn;

/// The most bytes of an enrolment's context; what would make it larger is not kept.
const WEIGHT_MAX: usize = 32 * 1024;

/// Keeps values in an enrolment's context, in the place of those of the same names. That there was no room is recorded.
pub(super) fn keep(turn: &mut Turn<'_>, id: EnrolmentId, values: Fields) {
    let names: Vec<_> = values.keys().cloned().collect();
    if !merge(turn, id, values)
        && let Some(enrolment) = turn.enrolment(id)
    {
        let journey = &enrolment.journey;
        let step = &enrolment.position.step;
        let detail = format!("{journey} at {step}: not enough space to store `{}`", names.join("`, `"));
        turn.record_bound(Reason::new(ReasonCode::ContextTooLarge, detail));
    }
}

/// The same without a record. Says whether there was room. The enrolment's ways out are looked at again.
pub(super) fn merge(turn: &mut Turn<'_>, id: EnrolmentId, values: Fields) -> bool {
    let room = turn.state.room();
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
        turn.touched.context = true;
    }
    fits
}
