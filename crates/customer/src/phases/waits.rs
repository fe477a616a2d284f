//! Checks whether an input ends or changes the wait at an enrolment's current step.

use baton_journey::step::StepKind;
use baton_model::ids::EnrolmentId;

use crate::phases::pass::changed_facts::ChangedFacts;
use crate::steps::{
    self, StepOutcome, StepVisit, apply_outcome, approval, call, delay, digest, elapsed, recommend, throttle,
    time_window, wait_for,
};
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::{Enrolment, TimerKey, WaitState};

/// Applies an input to the enrolment's step, and ends the enrolment if a rule was too expensive to evaluate.
#[inline]
pub(crate) fn check_or_exit(turn: &mut Turn<'_>, id: EnrolmentId, stimulus: &Stimulus, changed_facts: &ChangedFacts) {
    let failures = turn.budget.failures();
    check(turn, id, stimulus, changed_facts);
    if turn.budget.failures() > failures {
        super::exits::exit(turn, id, super::exits::EnrolmentExit::too_expensive());
    }
}

/// Applies an input to the step. Skips a paused enrolment that has already chosen its next transition.
fn check(turn: &mut Turn<'_>, id: EnrolmentId, stimulus: &Stimulus, changed_facts: &ChangedFacts) {
    let Some(enrolment) = turn.enrolment(id).filter(|enrolment| enrolment.paused_departure.is_none()) else {
        return;
    };
    if !may_affect(turn, enrolment, stimulus, changed_facts) {
        return;
    }
    let position = enrolment.position.clone();
    let journey = turn.journey_of(enrolment);
    let Some(journey) = journey else {
        return steps::mark_faulted(turn, id, "the enrolment's version is no longer available");
    };
    let Some((_, step)) = journey.find(&position.step) else {
        return steps::mark_faulted(turn, id, "the step does not exist in the enrolment's version");
    };
    let step_visit = StepVisit { id, journey: &journey, step, position: &position };
    let is_due = stimulus.is_timer(TimerKey::Step(id));
    let zone_may_differ = changed_facts.affects_local_times();
    let outcome = match (&position.waiting, &step.kind) {
        // Another enrolment may have used the capacity that has become free.
        (WaitState::Until { .. }, StepKind::Throttle(throttle)) if is_due => {
            Some(throttle::enter(turn, step_visit, throttle))
        }
        (WaitState::Until { deadline }, _) if is_due => {
            Some(StepOutcome::Advance(elapsed(step_visit, "elapsed", *deadline)))
        }
        (WaitState::Until { .. }, StepKind::Delay(delay)) => delay::reschedule(turn, step_visit, delay, changed_facts),
        (WaitState::Until { .. }, StepKind::TimeWindow(window)) if zone_may_differ => {
            time_window::on_zone_change(turn, step_visit, window)
        }
        (WaitState::Until { .. }, StepKind::Digest(digest)) if zone_may_differ => {
            digest::on_zone_change(turn, step_visit, digest)
        }
        (WaitState::Approval { deadline: Some(deadline), .. }, StepKind::Approval(approval)) if is_due => {
            Some(approval::timed_out(step_visit, approval, *deadline))
        }
        (WaitState::Approval { deadline: Some(deadline), .. }, StepKind::Recommend(recommend)) if is_due => {
            Some(recommend::timed_out(turn, step_visit, recommend, *deadline))
        }
        (WaitState::Sends { deadline: Some(deadline) }, StepKind::Call(call)) if is_due => {
            Some(call::timed_out(turn, step_visit, call, *deadline))
        }
        (WaitState::Sends { deadline: Some(deadline) }, _) if is_due => {
            Some(StepOutcome::Advance(elapsed(step_visit, "timeout", *deadline)))
        }
        (WaitState::Retry { .. }, _) if is_due => {
            steps::retry_step(turn, id);
            None
        }
        (WaitState::Conditions { .. }, StepKind::WaitFor(wait)) => {
            wait_for::react(turn, step_visit, wait, stimulus, changed_facts)
        }
        _ => None,
    };
    if let Some(outcome) = outcome {
        apply_outcome(turn, step_visit, outcome);
    }
}

/// Whether the input can affect the wait. This saves looking up the journey for most enrolments.
fn may_affect(turn: &Turn<'_>, enrolment: &Enrolment, stimulus: &Stimulus, changed_facts: &ChangedFacts) -> bool {
    let is_due = || stimulus.is_timer(TimerKey::Step(enrolment.id));
    match &enrolment.position.waiting {
        WaitState::Arriving | WaitState::Queued | WaitState::Finishing { .. } | WaitState::Faulted { .. } => false,
        WaitState::Until { deadline } => {
            is_due()
                || (*deadline > turn.due
                    && changed_facts.affects_deadlines(turn.environment.library.date_reads(enrolment.version)))
        }
        WaitState::Sends { .. } | WaitState::Retry { .. } | WaitState::Approval { .. } => is_due(),
        WaitState::Conditions { .. } => true,
    }
}
