//! A call: a send like a message, with the answer of a service instead of a customer's.

use std::collections::BTreeMap;
use std::fmt::Write;

use baton_governance::Intent;
use baton_journey::journey::Journey;
use baton_journey::step::StepKind;
use baton_journey::step::call::{Call, UrlPart};
use baton_model::ids::{EnrolmentId, SendId};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::Timestamp;

use super::{Outcome, Visiting, context, elapsed, follow};
use crate::phases::depart::Transition;
use crate::turn::Turn;
use crate::turn::evaluate::View;
use crate::{HttpCall, Waiting};

/// The field of an answer that has its status.
const STATUS: &str = "status";

/// Has a sender make the call.
pub(super) fn enter(turn: &mut Turn<'_>, visiting: Visiting<'_>, call: &Call) -> Outcome {
    let place = View::of(visiting.journey, visiting.id);
    for name in call.url.iter().filter_map(|part| if let UrlPart::Param(name) = part { Some(name) } else { None }) {
        if param(turn, call, name, place).is_none() {
            return Outcome::Error(format!("`{name}` has no value that can be used in a URL"));
        }
    }
    let Some(enrolment) = turn.enrolment(visiting.id) else {
        return Outcome::Error("the enrolment has ended".to_owned());
    };
    let intent = Intent {
        enrolment: enrolment.id,
        journey: enrolment.journey.clone(),
        version: enrolment.version,
        step: visiting.step.id.clone(),
        visit: visiting.position.visit,
    };
    turn.intents.push(intent);
    let deadline = call.timeout.after(turn.at, &turn.zone_for(visiting.journey));
    Outcome::Wait(Waiting::Sends { deadline: Some(deadline) }, Some(deadline))
}

/// What is asked, when a sender is about to ask.
pub(crate) fn request(turn: &mut Turn<'_>, call: &Call, journey: &Journey, enrolment: EnrolmentId) -> HttpCall {
    let view = View::of(journey, enrolment);
    let mut url = String::new();
    for part in &call.url {
        match part {
            UrlPart::Text(text) => url.push_str(text),
            UrlPart::Param(name) => {
                let Some(value) = param(turn, call, name, view) else {
                    // It was there when the step was come to. Without a URL nothing is asked.
                    url.clear();
                    break;
                };
                escape(&value, &mut url);
            }
        }
    }
    let body = call.body.iter().filter_map(|(name, binding)| Some((name.clone(), turn.bound_value(binding, view)?)));
    let method = call.method.to_owned();
    let headers: BTreeMap<String, String> = call.headers.clone();
    HttpCall { method, url, headers, body: body.collect() }
}

/// A value that stands in the URL. Nothing and dots would lead to another place than the one that is written.
fn param(turn: &mut Turn<'_>, call: &Call, name: &str, view: View<'_>) -> Option<String> {
    let value = turn.bound_value(call.params.get(name)?, view).map(plain)?;
    (!["", ".", ".."].contains(&value.as_str())).then_some(value)
}

fn plain(value: Value) -> String {
    if let Value::String(text) = value { text } else { value.to_string() }
}

/// Everything but letters, digits and `-._~` as RFC 3986 escapes it, so that a value stays one piece of the URL.
fn escape(text: &str, url: &mut String) {
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            url.push(char::from(byte));
        } else {
            // Writing to a text cannot fail.
            let _ = write!(url, "%{byte:02X}");
        }
    }
}

/// The service answered: keeps what it said, and lets the enrolment that waits for it go on.
pub(crate) fn answered(turn: &mut Turn<'_>, send: SendId, answer: &EncodedFields) {
    let Some(send) = turn.state.ledger.get(send) else { return };
    let waits = |visit| visit == send.visit;
    let enrolment = turn.enrolment(send.enrolment).filter(|enrolment| {
        let position = &enrolment.position;
        position.step == send.kind.step && waits(position.visit) && matches!(position.waiting, Waiting::Sends { .. })
    });
    let Some((position, journey)) = enrolment.and_then(|one| Some((one.position.clone(), turn.journey_of(one)?)))
    else {
        return;
    };
    let Some((_, step)) = journey.find(&position.step) else { return };
    let StepKind::Call(call) = &step.kind else { return };
    let visiting = Visiting { id: send.enrolment, journey: &journey, step, position: &position };
    if let Some(output) = &call.output {
        context::keep(turn, visiting.id, Fields::from_iter([(output.clone(), Value::Map(answer.to_fields()))]));
    }
    let status = answer.get(STATUS).and_then(|status| status.as_number()).unwrap_or_default();
    let target = if (200.0..300.0).contains(&status) { call.on_success } else { call.on_refusal };
    follow(turn, visiting, Outcome::Go(Transition::to(target, format!("answered {status}"), turn.at)));
}

/// Nobody answered in time: whatever is still on its way is given up.
pub(crate) fn timed_out(turn: &mut Turn<'_>, visiting: Visiting<'_>, call: &Call, deadline: Timestamp) -> Outcome {
    let reason = Reason::new(ReasonCode::Completed, "the call timed out");
    turn.cancel_visit(visiting.id, &visiting.step.id, visiting.position.visit, &reason);
    Outcome::Go(Transition { target: call.on_timeout, ..elapsed(visiting, "timeout", deadline) })
}

/// The call has ended without an answer.
pub(super) fn ended(turn: &Turn<'_>, call: &Call, reason: &Reason) -> Outcome {
    Outcome::Go(Transition::to(call.on_timeout, format!("not answered: {}", reason.code.as_str()), turn.at))
}
