//! Runs the step at which an enrolment has arrived. Each step type has its own file.
//!
//! A step's *base* is the instant from which its deadlines count.

pub(crate) mod approval;
mod branch;
pub(crate) mod call;
mod context;
pub(crate) mod delay;
pub(crate) mod digest;
pub(crate) mod emit;
pub(crate) mod message;
mod preferences;
pub(crate) mod recommend;
mod split;
pub(crate) mod throttle;
pub(crate) mod time_window;
mod update_profile;
pub(crate) mod wait_for;

use baton_journey::journey::Journey;
use baton_journey::step::{JourneyStep, OnStepError, StepKind, StepRetry};
use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::time::saturating_add;
use baton_model::value::Value;
use baton_rules::Expression;
use jiff::{SignedDuration, Timestamp};

use crate::phases::exits::{EnrolmentExit, complete, exit};
use crate::phases::transitions::{Transition, depart};
use crate::phases::{entries, places};
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{StepPosition, WaitState};

/// Precedes the error message in the label of the edge by which an enrolment leaves a failed step.
pub(crate) const ERROR_EDGE_PREFIX: &str = "error: ";

/// The result of running a step.
#[derive(Debug, Clone)]
pub(crate) enum StepOutcome {
    /// The enrolment leaves the step.
    Advance(Transition),
    /// The enrolment waits, with the step's deadline if it has one.
    Wait(WaitState, Option<Timestamp>),
    /// The enrolment ends once its pending messages have ended.
    Complete(EnrolmentExit),
    /// The enrolment ends at once, and its pending messages are cancelled.
    Exit(EnrolmentExit),
    /// The step failed for this reason, and its `on_error` applies.
    Error(String),
}

/// One enrolment's current visit to a step.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StepVisit<'s> {
    /// The enrolment.
    pub id: EnrolmentId,
    /// Its journey.
    pub journey: &'s Journey,
    /// The step.
    pub step: &'s JourneyStep,
    /// The enrolment's progress at the step.
    pub position: &'s StepPosition,
}

/// Runs an enrolment's current step.
pub(crate) fn run(turn: &mut Turn<'_>, id: EnrolmentId) {
    let Some(enrolment) = turn.enrolment(id) else {
        return;
    };
    let position = enrolment.position.clone();
    let Some(journey) = turn.journey_of(enrolment) else {
        return mark_faulted(turn, id, "the enrolment's version is no longer available");
    };
    let Some((_, step)) = journey.find(&position.step) else {
        return mark_faulted(turn, id, "the step does not exist in the enrolment's version");
    };
    if enrolment.event.historical
        && !step.kind.runs_late()
        && journey.follows_late_events(turn.environment.settings.format)
    {
        return exit(turn, id, EnrolmentExit::from_code(ReasonCode::TooOld, entries::TOO_OLD));
    }
    if places::must_wait_to_send(turn, enrolment) {
        return wait(turn, id, WaitState::Queued, None);
    }
    let step_visit = StepVisit { id, journey: &journey, step, position: &position };
    let failures = turn.budget.failures();
    let outcome = match &step.kind {
        StepKind::Message(message) => message::enter(turn, step_visit, message),
        StepKind::Delay(delay) => delay::enter(turn, step_visit, delay),
        StepKind::TimeWindow(window) => time_window::enter(turn, step_visit, window),
        StepKind::WaitFor(wait) => wait_for::enter(turn, step_visit, wait),
        StepKind::Branch(branch) => branch::enter(turn, step_visit, branch),
        StepKind::Split(split) => split::enter(turn, step_visit, split),
        StepKind::UpdateProfile(update) => update_profile::enter(turn, step_visit, update),
        StepKind::Consent(step) => preferences::consent(turn, step_visit, step),
        StepKind::Subscription(step) => preferences::subscription(turn, step_visit, step),
        StepKind::List(change) => preferences::list(turn, step_visit, change),
        StepKind::Emit(emit) => emit::enter(turn, step_visit, emit),
        StepKind::Digest(digest) => digest::enter(turn, step_visit, digest),
        StepKind::Throttle(throttle) => throttle::enter(turn, step_visit, throttle),
        StepKind::Approval(approval) => approval::enter(turn, step_visit, approval),
        StepKind::Recommend(recommend) => recommend::enter(turn, step_visit, recommend),
        StepKind::Call(call) => call::enter(turn, step_visit, call),
        StepKind::Goto(target) => StepOutcome::Advance(Transition::to(*target, "goto", position.base)),
        StepKind::Exit(end) => StepOutcome::Complete(EnrolmentExit::natural(end.reason.as_str(), end.goal)),
    };
    let has_failed = turn.budget.failures() > failures;
    apply_outcome(
        turn,
        step_visit,
        if has_failed { StepOutcome::Exit(EnrolmentExit::too_expensive()) } else { outcome },
    );
}

/// Applies a step's outcome to its enrolment.
pub(crate) fn apply_outcome(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, outcome: StepOutcome) {
    if !matches!(outcome, StepOutcome::Wait(..)) {
        approval::release_pause(turn, step_visit.id, step_visit.journey);
    }
    match outcome {
        StepOutcome::Advance(transition) => depart(turn, step_visit.id, step_visit.journey, transition),
        StepOutcome::Complete(ending) => complete(turn, step_visit.id, ending),
        StepOutcome::Exit(ending) => exit(turn, step_visit.id, ending),
        StepOutcome::Wait(waiting, next) => wait(turn, step_visit.id, waiting, next),
        StepOutcome::Error(why) => {
            let outcome = on_error(turn, step_visit, &why);
            match outcome {
                StepOutcome::Advance(transition) => depart(turn, step_visit.id, step_visit.journey, transition),
                StepOutcome::Wait(waiting, next) => wait(turn, step_visit.id, waiting, next),
                _ => exit(turn, step_visit.id, EnrolmentExit::from_code(ReasonCode::StepError, why)),
            }
        }
    }
}

/// Sets an enrolment's wait, and notes the deadline `next` in its decision record.
pub(crate) fn wait(turn: &mut Turn<'_>, id: EnrolmentId, waiting: WaitState, next: Option<Timestamp>) {
    if let Some(enrolment) = turn.enrolment_mut(id) {
        enrolment.position.waiting = waiting;
    }
    turn.record_deadline(id, next);
}

/// Makes an enrolment whose step failed runnable again.
pub(crate) fn retry_step(turn: &mut Turn<'_>, id: EnrolmentId) {
    if let Some(enrolment) = turn.enrolment_mut(id) {
        enrolment.position.tries = enrolment.position.tries.saturating_add(1);
        enrolment.position.waiting = WaitState::Arriving;
    }
}

/// Returns the transition after a deadline. The next step counts from that deadline, so that lateness does not
/// accumulate, but never from before this step's base.
pub(crate) fn elapsed(step_visit: StepVisit<'_>, edge: &str, deadline: Timestamp) -> Transition {
    Transition::to(step_visit.step.next, edge, deadline.max(step_visit.position.base))
}

/// Whether a deadline has passed on arrival: it is not after `base`, or is before the current time `due`. At exactly
/// `due`, an event may still come first.
pub(crate) fn is_past(deadline: Timestamp, base: Timestamp, due: Timestamp) -> bool {
    deadline <= base || deadline < due
}

/// Evaluates an expression. Returns `None` unless it gives a string or a number.
fn evaluate_to_string(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, expression: &Expression) -> Option<String> {
    match turn.value(expression, EvaluationView::for_enrolment(step_visit.journey, step_visit.id))? {
        Value::String(text) => Some(text),
        number @ (Value::Int(_) | Value::Double(_)) => Some(number.to_string()),
        _ => None,
    }
}

fn on_error(turn: &Turn<'_>, step_visit: StepVisit<'_>, why: &str) -> StepOutcome {
    let step = step_visit.step;
    let position = step_visit.position;
    match &step.on_error {
        OnStepError::Continue => {
            StepOutcome::Advance(Transition::to(step.next, format!("{ERROR_EDGE_PREFIX}{why}"), position.base))
        }
        OnStepError::Goto(target) => {
            StepOutcome::Advance(Transition::to(*target, format!("{ERROR_EDGE_PREFIX}{why}"), position.base))
        }
        OnStepError::Retry(retry) if position.tries < retry.max => {
            let deadline = saturating_add(turn.at, backoff(retry, position.tries));
            StepOutcome::Wait(WaitState::Retry { deadline }, Some(deadline))
        }
        OnStepError::Retry(_) | OnStepError::Exit => StepOutcome::Error(why.to_owned()),
    }
}

/// `backoff × factor^tries`, at most `max_backoff`.
fn backoff(retry: &StepRetry, tries: u32) -> SignedDuration {
    let exponent = i32::try_from(tries).unwrap_or(i32::MAX);
    let seconds = retry.backoff.nominal_seconds() * retry.factor.powi(exponent);
    let seconds = seconds.min(retry.max_backoff.nominal_seconds()).max(0.0);
    SignedDuration::try_from_secs_f64(seconds).unwrap_or(SignedDuration::MAX)
}

/// Marks an enrolment whose step cannot be run. A publish or an operator retries it.
pub(crate) fn mark_faulted(turn: &mut Turn<'_>, id: EnrolmentId, why: &str) {
    let dead_letter = why.to_owned();
    wait(turn, id, WaitState::Faulted { dead_letter }, None);
    let Some(enrolment) = turn.enrolment(id) else {
        return;
    };
    let enrolled = enrolment.enrolled();
    let step = enrolment.position.step.clone();
    let detail = format!("{} at {step}: {why}", enrolled.journey);
    turn.record_limit_reached(Reason::new(ReasonCode::Internal, detail));
}
