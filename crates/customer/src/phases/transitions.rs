//! Moves an enrolment from one step to the next, or to its end. While the enrolment is paused, the transition is stored
//! for later.

use std::sync::Arc;

use baton_journey::journey::Journey;
use baton_journey::step::StepTarget;
use baton_model::decision::{CheckRecord, DecisionOutcome};
use baton_model::ids::{EnrolmentId, Visit};
use baton_model::plural::counted;
use baton_model::reason::ReasonCode;
use baton_model::text_id::StepId;
use jiff::Timestamp;

use super::exits::{EnrolmentExit, complete, exit};
use crate::turn::Turn;
use crate::{StepDeparture, StepPosition, WaitState};

/// The most steps that one enrolment takes in one decision. One more ends it with the reason `step_budget`. A loop that
/// never waits can reach this limit; publishing allows such a loop only if the journey sets `max_visits`.
pub(crate) const STEPS_MAX: u32 = 256;

/// Carries out a transition, or stores it if the enrolment is paused.
pub(crate) fn depart(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey, transition: Transition) {
    let to = match transition.target {
        StepTarget::Step(index) => journey.step(index).map(|step| step.id.clone()),
        StepTarget::End => None,
    };
    let departure = StepDeparture { to, edge: transition.edge, base: transition.base };
    let Some(enrolment) = turn.enrolment(id) else {
        return;
    };
    if !turn.is_paused(enrolment) {
        leave_step(turn, id, journey, departure, transition.checks);
    } else if enrolment.paused_departure.is_none()
        && let Some(enrolment) = turn.enrolment_mut(id)
    {
        enrolment.paused_departure = Some(departure);
    }
}

/// A move to the next step, or to the end.
#[derive(Debug, Clone)]
pub(crate) struct Transition {
    /// The next step, or the end of the journey.
    pub target: StepTarget,
    /// The label of the edge taken, for the decision record.
    pub edge: String,
    /// The instant from which the next step's deadlines count.
    pub base: Timestamp,
    /// The checks that explain the transition.
    pub checks: Vec<CheckRecord>,
}

impl Transition {
    /// Creates a transition to `target` along the edge labelled `edge`.
    pub fn to(target: StepTarget, edge: impl Into<String>, base: Timestamp) -> Self {
        Self { target, edge: edge.into(), base, checks: Vec::new() }
    }

    /// Adds a check that explains the transition.
    pub fn with_check(mut self, check: CheckRecord) -> Self {
        self.checks.push(check);
        self
    }
}

/// Carries out the stored transitions of enrolments that are no longer paused, earliest first.
pub(crate) fn resume_paused(turn: &mut Turn<'_>) {
    let live = turn.state.enrolments.live.values();
    let mut resumable: Vec<(Timestamp, EnrolmentId)> = live
        .filter(|enrolment| !turn.is_paused(enrolment))
        .filter_map(|enrolment| enrolment.paused_departure.as_ref().map(|departure| (departure.base, enrolment.id)))
        .collect();
    resumable.sort_unstable();
    for (_, id) in resumable {
        let departure = turn.enrolment_mut(id).and_then(|enrolment| enrolment.paused_departure.take());
        let journey = turn.enrolment(id).and_then(|enrolment| turn.journey_of(enrolment));
        if let (Some(departure), Some(journey)) = (departure, journey) {
            leave_step(turn, id, &journey, departure, Vec::new());
        }
    }
}

/// Records the departure, then enters the next step or completes the journey.
fn leave_step(
    turn: &mut Turn<'_>,
    id: EnrolmentId,
    journey: &Journey,
    departure: StepDeparture,
    checks: Vec<CheckRecord>,
) {
    let Some(enrolment) = turn.enrolment(id) else {
        return;
    };
    let verdict = DecisionOutcome::StepLeft {
        enrolled: enrolment.enrolled(),
        step: enrolment.position.step.clone(),
        visit: enrolment.position.visit,
        to: departure.to.clone(),
        by: departure.edge,
    };
    turn.record(verdict, checks, None);
    match departure.to {
        Some(step) => arrive(turn, id, journey, step, departure.base),
        // There is no next step, so the enrolment ends normally. `false`: this exit does not count as a goal.
        None => complete(turn, id, EnrolmentExit::natural("completed", false)),
    }
}

/// Moves the enrolment to a step, or ends it if that would exceed `STEPS_MAX` or `max_visits`.
pub(crate) fn arrive(turn: &mut Turn<'_>, id: EnrolmentId, journey: &Journey, step: StepId, base: Timestamp) {
    let taken = turn.steps_taken.entry(id).or_default();
    *taken += 1;
    if *taken > STEPS_MAX {
        exit(
            turn,
            id,
            EnrolmentExit::from_code(ReasonCode::StepBudget, format!("more than {STEPS_MAX} steps in one decision")),
        );
        return;
    }
    let at = turn.at;
    let Some(enrolment) = Arc::make_mut(&mut turn.state.enrolments).live.get_mut(&id) else {
        return;
    };
    let visits = enrolment.visits.entry(step.clone()).or_default();
    *visits = Visit(visits.0.saturating_add(1));
    let visit = *visits;
    if journey.limits.max_visits.is_some_and(|max| visit.0 > max) {
        let detail = format!("step {step} was visited more than {}", counted(visit.0 - 1, "time"));
        exit(turn, id, EnrolmentExit::from_code(ReasonCode::MaxVisits, detail));
        return;
    }
    enrolment.position = StepPosition { step, visit, entered_at: at, base, tries: 0, waiting: WaitState::Arriving };
}
