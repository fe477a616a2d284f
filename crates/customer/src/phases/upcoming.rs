//! Finds the messages that the customer's waits and schedules are about to request, for the policy check `look_ahead`.

use std::sync::Arc;

use baton_governance::{SendIntent, UpcomingMessage};
use baton_journey::journey::Journey;
use baton_journey::step::delay::{DelayDeadline, DelayStep};
use baton_journey::step::{StepKind, StepTarget};
use baton_model::ids::{DefinitionsVersion, EnrolmentId, Visit};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::entries::event_independent_refusal;
use crate::turn::Turn;
use crate::{Enrolment, WaitState};

/// How many splits and random delays may lie before a message. The limit also ends a loop of such steps.
const STEPS_BETWEEN_MAX: usize = 3;

/// Stands for the enrolment of a schedule that the customer has not entered yet.
const NOT_ENTERED: EnrolmentId = EnrolmentId(0);

/// A run through a journey whose next messages are looked for.
struct JourneyRun<'j> {
    journey: &'j Journey,
    version: DefinitionsVersion,
    enrolment: EnrolmentId,
}

/// Returns the messages that are due as far ahead as any policy looks.
pub(super) fn messages(turn: &mut Turn<'_>) -> Vec<UpcomingMessage> {
    let mut found = Vec::new();
    let horizons = turn.current.policies.values().filter_map(|policy| policy.look_ahead_horizon(turn.at));
    let Some(horizon) = horizons.max() else { return found };
    let enrolments = Arc::clone(&turn.state.enrolments);
    for enrolment in enrolments.live.values().filter(|enrolment| !turn.is_paused(enrolment)) {
        if let Some(journey) = turn.journey_of(enrolment)
            && let Some((next, due)) = end_of_wait(enrolment, &journey).filter(|(_, due)| *due <= horizon)
        {
            let run = JourneyRun { journey: &journey, version: enrolment.version, enrolment: enrolment.id };
            run.add_messages(next, due, STEPS_BETWEEN_MAX, &mut found);
        }
    }
    let current = Arc::clone(&turn.current);
    for (id, due) in enrolments.scheduled_entries.iter().filter(|(_, due)| **due <= horizon) {
        if let Some(journey) = current.journeys.get(id)
            && event_independent_refusal(turn, journey).is_none()
        {
            let run = JourneyRun { journey, version: current.version, enrolment: NOT_ENTERED };
            run.add_messages(StepTarget::Step(Journey::FIRST_STEP), *due, STEPS_BETWEEN_MAX, &mut found);
        }
    }
    found
}

/// Returns where and when an enrolment goes on if only time passes.
fn end_of_wait(enrolment: &Enrolment, journey: &Journey) -> Option<(StepTarget, Timestamp)> {
    let (_, step) = journey.find(&enrolment.position.step)?;
    match (&enrolment.position.waiting, &step.kind) {
        (WaitState::Until { deadline }, _) => Some((step.next, *deadline)),
        (WaitState::Conditions { deadline, grace_until, .. }, StepKind::WaitFor(wait)) => {
            Some((wait.on_timeout, grace_until.or(*deadline)?))
        }
        _ => None,
    }
}

impl JourneyRun<'_> {
    /// Adds the message of the step that is reached at `due`. Every variant of a split counts, and a random delay
    /// counts with its shortest time. The customer's own variant and time are known when they get there.
    fn add_messages(&self, target: StepTarget, due: Timestamp, steps_left: usize, found: &mut Vec<UpcomingMessage>) {
        let StepTarget::Step(index) = target else { return };
        let Some(step) = self.journey.step(index) else { return };
        match &step.kind {
            StepKind::Message(_) => {
                let intent = SendIntent {
                    enrolment: self.enrolment,
                    journey: self.journey.id.clone(),
                    version: self.version,
                    step: step.id.clone(),
                    visit: Visit(0),
                };
                if found.iter().all(|known| known.intent != intent) {
                    found.push(UpcomingMessage { intent, due });
                }
            }
            StepKind::Split(split) if steps_left > 0 => {
                for variant in &split.variants {
                    self.add_messages(variant.then, due, steps_left - 1, found);
                }
            }
            StepKind::Delay(DelayStep { deadline: DelayDeadline::Random { min, .. }, .. }) if steps_left > 0 => {
                self.add_messages(step.next, min.after(due, &TimeZone::UTC), steps_left - 1, found);
            }
            _ => {}
        }
    }
}
