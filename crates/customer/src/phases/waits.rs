//! What an enrolment waits on, when an input comes.

use baton_journey::step::StepKind;
use baton_model::ids::EnrolmentId;

use crate::phases::pass::touched::Touched;
use crate::steps::{
    self, Outcome, Visiting, approval, call, delay, digest, elapsed, follow, recommend, throttle, time_window, wait_for,
};
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::{Enrolment, TimerKey, Waiting};

/// Lets an enrolment react on its step, and ends it if a rule has no value.
#[inline]
pub(crate) fn check_or_exit(turn: &mut Turn<'_>, id: EnrolmentId, stimulus: &Stimulus, touched: &Touched) {
    let failures = turn.budget.failures();
    check(turn, id, stimulus, touched);
    if turn.budget.failures() > failures {
        super::exits::exit(turn, id, super::exits::Ending::without_value());
    }
}

/// One whose way on is held by a pause has reacted already.
fn check(turn: &mut Turn<'_>, id: EnrolmentId, stimulus: &Stimulus, touched: &Touched) {
    let Some(enrolment) = turn.enrolment(id).filter(|enrolment| enrolment.held.is_none()) else {
        return;
    };
    if !concerns(turn, enrolment, stimulus, touched) {
        return;
    }
    let position = enrolment.position.clone();
    let journey = turn.journey_of(enrolment);
    let Some(journey) = journey else {
        return steps::park(turn, id, "the enrolment's version is no longer available");
    };
    let Some((_, step)) = journey.find(&position.step) else {
        return steps::park(turn, id, "the step does not exist in the enrolment's version");
    };
    let visiting = Visiting { id, journey: &journey, step, position: &position };
    let due = stimulus.is_timer(TimerKey::Step(id));
    let clocks = touched.concerns_clocks();
    let outcome = match (&position.waiting, &step.kind) {
        // Another one may have taken the place that is free now.
        (Waiting::Until { .. }, StepKind::Throttle(throttle)) if due => Some(throttle::enter(turn, visiting, throttle)),
        (Waiting::Until { deadline }, _) if due => Some(Outcome::Go(elapsed(visiting, "elapsed", *deadline))),
        (Waiting::Until { .. }, StepKind::Delay(delay)) => delay::follow(turn, visiting, delay, touched),
        (Waiting::Until { .. }, StepKind::TimeWindow(window)) if clocks => {
            time_window::follow_zone(turn, visiting, window)
        }
        (Waiting::Until { .. }, StepKind::Digest(digest)) if clocks => digest::follow_zone(turn, visiting, digest),
        (Waiting::Approval { deadline: Some(deadline), .. }, StepKind::Approval(approval)) if due => {
            Some(approval::timed_out(visiting, approval, *deadline))
        }
        (Waiting::Approval { deadline: Some(deadline), .. }, StepKind::Recommend(recommend)) if due => {
            Some(recommend::timed_out(turn, visiting, recommend, *deadline))
        }
        (Waiting::Sends { deadline: Some(deadline) }, StepKind::Call(call)) if due => {
            Some(call::timed_out(turn, visiting, call, *deadline))
        }
        (Waiting::Sends { deadline: Some(deadline) }, _) if due => {
            Some(Outcome::Go(elapsed(visiting, "timeout", *deadline)))
        }
        (Waiting::Retry { .. }, _) if due => {
            steps::try_again(turn, id);
            None
        }
        (Waiting::Conditions { .. }, StepKind::WaitFor(wait)) => {
            wait_for::react(turn, visiting, wait, stimulus, touched)
        }
        _ => None,
    };
    if let Some(outcome) = outcome {
        follow(turn, visiting, outcome);
    }
}

/// Whether an input can be of any interest to what is waited on; spares most enrolments the look at their documents.
fn concerns(turn: &Turn<'_>, enrolment: &Enrolment, stimulus: &Stimulus, touched: &Touched) -> bool {
    let is_due = || stimulus.is_timer(TimerKey::Step(enrolment.id));
    match &enrolment.position.waiting {
        Waiting::Arriving | Waiting::Finishing { .. } | Waiting::Faulted { .. } => false,
        Waiting::Until { deadline } => {
            is_due()
                || (*deadline > turn.due
                    && touched.concerns_deadlines(turn.environment.library.dates(enrolment.version)))
        }
        Waiting::Sends { .. } | Waiting::Retry { .. } | Waiting::Approval { .. } => is_due(),
        Waiting::Conditions { .. } => true,
    }
}
