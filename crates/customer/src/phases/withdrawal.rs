//! Withdraws entries into a broadcast that is cancelled, postponed or given a narrower audience, provided that they
//! have had no effect yet.

use baton_journey::definitions::Definitions;
use baton_journey::journey::Journey;
use baton_journey::step::{JourneyStep, StepKind};
use baton_model::ids::EnrolmentId;
use baton_model::reason::ReasonCode;
use baton_model::text_id::{CorrelationKey, JourneyId};

use std::sync::Arc;

use super::entries;
use crate::Enrolment;
use crate::turn::Turn;

/// Removes the entry counts of withdrawn entries, so that the broadcast can still reach these customers. Returns their
/// enrolments, which must exit. The next entry gets a higher run number, and therefore new message ids.
pub(crate) fn withdraw_entries(turn: &mut Turn<'_>) -> Vec<EnrolmentId> {
    let mut withdrawn = Vec::new();
    for enrolment in Arc::clone(&turn.state.enrolments).live.values() {
        let is_cancelled = turn.current.deletions.ends(&enrolment.journey, enrolment.version)
            && cancelling_version(turn, &enrolment.journey).is_some();
        if (is_cancelled || is_overruled(turn, enrolment)) && !has_had_effect(turn, enrolment) {
            let enrolments = Arc::make_mut(&mut turn.state.enrolments);
            enrolments.runs.remove(&enrolment.journey, enrolment.key.as_ref().map(CorrelationKey::as_str));
            enrolments.runs_floor = enrolments.runs_floor.max(enrolment.run);
            withdrawn.push(enrolment.id);
        }
    }
    withdrawn
}

/// Whether an edit has postponed the broadcast, or has left the customer out of its audience.
fn is_overruled(turn: &mut Turn<'_>, enrolment: &Enrolment) -> bool {
    let current = Arc::clone(&turn.current);
    let start = |journey: &Journey| journey.entry.broadcast().map(|broadcast| broadcast.start);
    let Some(new) = current.journeys.get(&enrolment.journey).filter(|new| start(new).is_some()) else { return false };
    let Some(old) = turn.journey_of(enrolment).filter(|old| start(old).is_some()) else { return false };
    let is_ahead =
        current.broadcast_period(new, &turn.zone_for(new), turn.at).is_some_and(|(first, _)| turn.at < first);
    let has_new_segment =
        new.entry.schedule.iter().any(|schedule| !schedule.candidates.reads.segments.is_disjoint(&turn.new_segments));
    let is_left_out = (old.digest != new.digest || has_new_segment)
        && entries::event_independent_refusal(turn, new) == Some(ReasonCode::EntryWhere);
    is_left_out || (is_ahead && start(&old) != start(new))
}

/// The version that last ended a journey's enrolments, if it cancelled a broadcast.
pub(super) fn cancelling_version<'t>(turn: &Turn<'t>, journey: &JourneyId) -> Option<&'t Arc<Definitions>> {
    let version = turn.current.deletions.exit_before.get(journey)?;
    turn.environment.library.version(*version).filter(|set| set.is_cancelled(journey))
}

/// Whether the enrolment may have sent a message, emitted an event or changed the profile. All messages of the journey
/// count, because a merged customer may have received one under another id.
fn has_had_effect(turn: &Turn<'_>, enrolment: &Enrolment) -> bool {
    let ledger = &turn.state.ledger;
    let was_done = |step: &JourneyStep| {
        matches!(step.kind, StepKind::Emit(_) | StepKind::UpdateProfile(_)) && enrolment.visits.contains_key(&step.id)
    };
    ledger.sends().iter().any(|send| send.kind.journey == enrolment.journey && ledger.may_have_been_sent(&send))
        || turn.journey_of(enrolment).is_none_or(|journey| journey.steps.iter().any(was_done))
}
