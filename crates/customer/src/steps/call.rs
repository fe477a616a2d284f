//! The `call` step: an HTTP request to a service. It is delivered like a message, and the enrolment branches on the
//! response.

use std::collections::BTreeMap;

use baton_governance::SendIntent;
use baton_journey::journey::Journey;
use baton_journey::step::StepKind;
use baton_journey::step::call::{CallStep, UrlPart};
use baton_model::ids::{EnrolmentId, SendId};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::Timestamp;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{StepOutcome, StepVisit, apply_outcome, context, elapsed};
use crate::phases::transitions::Transition;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{HttpCall, WaitState};

/// The field of a response that has its HTTP status.
const STATUS: &str = "status";

/// The field of a response that has its body, unless that was too large.
const BODY: &str = "body";

/// All but the unreserved characters of RFC 3986. Escaping them keeps a parameter within one component of the URL.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Queues the call, and waits for the response or the timeout.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, call: &CallStep) -> StepOutcome {
    let view = EvaluationView::for_enrolment(step_visit.journey, step_visit.id);
    for name in call.url.iter().filter_map(|part| if let UrlPart::Param(name) = part { Some(name) } else { None }) {
        if param(turn, call, name, view).is_none() {
            return StepOutcome::Error(format!("`{name}` has no value that can be used in a URL"));
        }
    }
    let Some(enrolment) = turn.enrolment(step_visit.id) else {
        return StepOutcome::Error("the enrolment has ended".to_owned());
    };
    let intent = SendIntent {
        enrolment: enrolment.id,
        journey: enrolment.journey.clone(),
        version: enrolment.version,
        step: step_visit.step.id.clone(),
        visit: step_visit.position.visit,
    };
    turn.intents.push(intent);
    let deadline = call.timeout.after(turn.at, &turn.zone_for(step_visit.journey));
    StepOutcome::Wait(WaitState::Sends { deadline: Some(deadline) }, Some(deadline))
}

/// Builds the HTTP request, just before an attempt.
pub(crate) fn request(turn: &mut Turn<'_>, call: &CallStep, journey: &Journey, enrolment: EnrolmentId) -> HttpCall {
    let view = EvaluationView::for_enrolment(journey, enrolment);
    let mut url = String::new();
    for part in &call.url {
        match part {
            UrlPart::Text(text) => url.push_str(text),
            UrlPart::Param(name) => {
                let Some(value) = param(turn, call, name, view) else {
                    // The parameter has lost its value since the step began. An empty URL prevents the request.
                    url.clear();
                    break;
                };
                url.extend(utf8_percent_encode(&value, ESCAPED));
            }
        }
    }
    let body = call.body.iter().filter_map(|(name, binding)| Some((name.clone(), turn.binding_value(binding, view)?)));
    let method = call.method.to_owned();
    let headers: BTreeMap<String, String> = call.headers.clone();
    HttpCall { method, url, headers, body: body.collect() }
}

/// Evaluates a URL parameter. Returns `None` for `null`, an empty value, `.` or `..`, which would change the path.
fn param(turn: &mut Turn<'_>, call: &CallStep, name: &str, view: EvaluationView<'_>) -> Option<String> {
    let value = turn.binding_value(call.params.get(name)?, view);
    let value = into_string(value.filter(|value| *value != Value::Null)?);
    (!["", ".", ".."].contains(&value.as_str())).then_some(value)
}

fn into_string(value: Value) -> String {
    if let Value::String(text) = value { text } else { value.to_string() }
}

/// Stores the response in the context if the step has an `output`, and advances the enrolment that waits for it.
pub(crate) fn on_response(turn: &mut Turn<'_>, send: SendId, response: &EncodedFields) {
    let Some(send) = turn.state.ledger.get(send) else { return };
    let is_same_visit = |visit| visit == send.visit;
    let enrolment = turn.enrolment(send.enrolment).filter(|enrolment| {
        let position = &enrolment.position;
        position.step == send.kind.step
            && is_same_visit(position.visit)
            && matches!(position.waiting, WaitState::Sends { .. })
    });
    let Some((position, journey)) = enrolment.and_then(|live| Some((live.position.clone(), turn.journey_of(live)?)))
    else {
        return;
    };
    let Some((_, step)) = journey.find(&position.step) else { return };
    let StepKind::Call(call) = &step.kind else { return };
    let step_visit = StepVisit { id: send.enrolment, journey: &journey, step, position: &position };
    let status = response.get(STATUS).and_then(|status| status.as_number()).unwrap_or_default();
    let is_success = (200.0..300.0).contains(&status);
    let is_stored = call.output.as_ref().is_none_or(|output| {
        let values = Fields::from_iter([(output.clone(), Value::Map(response.to_fields()))]);
        context::store(turn, step_visit.id, values) && response.contains(BODY)
    });
    let outcome = if is_success && !is_stored {
        let why = "the response is too large for `output`: a body can have 16 KiB, and the context 32 KiB";
        StepOutcome::Error(why.to_owned())
    } else {
        let target = if is_success { call.on_success } else { call.on_refusal };
        StepOutcome::Advance(Transition::to(target, format!("answered {status}"), turn.at))
    };
    apply_outcome(turn, step_visit, outcome);
}

/// Cancels the pending call, and takes the timeout edge.
pub(crate) fn timed_out(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    call: &CallStep,
    deadline: Timestamp,
) -> StepOutcome {
    let reason = Reason::new(ReasonCode::Completed, "the call timed out");
    turn.cancel_visit(step_visit.id, &step_visit.step.id, step_visit.position.visit, &reason);
    StepOutcome::Advance(Transition { target: call.on_timeout, ..elapsed(step_visit, "timeout", deadline) })
}

/// Takes the timeout edge for a call that has ended without a response.
pub(super) fn on_failure(turn: &Turn<'_>, call: &CallStep, reason: &Reason) -> StepOutcome {
    StepOutcome::Advance(Transition::to(call.on_timeout, format!("not answered: {}", reason.code.as_str()), turn.at))
}
