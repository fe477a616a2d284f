//! The `recommend` step. The enrolment waits for an external model to choose a candidate, and stores that choice or the
//! fallback in its context.

use baton_journey::step::recommend::RecommendStep;
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::Timestamp;

use super::{StepOutcome, StepVisit, approval, context, elapsed};
use crate::commands::approve::ApprovalResponse;
use crate::phases::transitions::Transition;
use crate::turn::Turn;
use crate::turn::record::check;
use crate::{ModelChoice, WaitState};

/// The field that lists the candidates for the model, beside the step's `show` values.
const CANDIDATES: &str = "candidates";

/// The field that shows the model's choice to a reviewer. `CONFIDENCE` has its confidence, from 0 to 1.
const CHOICE: &str = "choice";
const CONFIDENCE: &str = "confidence";

/// Starts waiting for the model's choice.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, recommend: &RecommendStep) -> StepOutcome {
    let candidates = recommend.candidates.iter().map(|candidate| Value::from(candidate.as_str())).collect();
    let first = Fields::from_iter([(CANDIDATES.to_owned(), Value::List(candidates))]);
    let shown = match approval::values_to_show(turn, step_visit, &recommend.show, first) {
        Ok(shown) => shown,
        Err(why) => return StepOutcome::Error(why),
    };
    let deadline = recommend.timeout.after(step_visit.position.base, &turn.zone_for(step_visit.journey));
    if super::is_past(deadline, step_visit.position.base, turn.due) {
        return timed_out(turn, step_visit, recommend, deadline);
    }
    StepOutcome::Wait(
        WaitState::Approval { who: recommend.model.clone(), shown, deadline: Some(deadline) },
        Some(deadline),
    )
}

/// Stores the fallback and advances, because no response arrived in time.
pub(crate) fn timed_out(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    recommend: &RecommendStep,
    deadline: Timestamp,
) -> StepOutcome {
    store_choice(turn, step_visit, recommend, &recommend.fallback);
    StepOutcome::Advance(elapsed(step_visit, "timeout", deadline))
}

/// Handles the model's choice, or a person's review of it. An unknown candidate or a low confidence gives the fallback.
pub(crate) fn on_response(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    recommend: &RecommendStep,
    response: &ApprovalResponse,
) -> StepOutcome {
    let WaitState::Approval { who, shown, deadline } = &step_visit.position.waiting else {
        return StepOutcome::Error("the step is not waiting for a response".to_owned());
    };
    if recommend.requires_approval.as_ref() == Some(who) {
        return on_review(turn, step_visit, recommend, response, shown);
    }
    let choice = response.choice.as_ref().filter(|_| response.approved);
    let is_known = |choice: &&ModelChoice| recommend.candidates.contains(&choice.value);
    let valid_choice = choice.filter(is_known).filter(|choice| choice.confidence >= recommend.confidence_min);
    if let (Some(choice), Some(who)) = (valid_choice, &recommend.requires_approval) {
        let confidence = f64::from(choice.confidence) / 1_000.0;
        let chosen = [(CHOICE, Value::from(choice.value.as_str())), (CONFIDENCE, Value::from(confidence))];
        let shown = shown.to_fields().into_iter().chain(chosen.map(|(name, value)| (name.to_owned(), value)));
        let who = who.clone();
        let shown = shown.collect();
        return StepOutcome::Wait(WaitState::Approval { who, shown, deadline: *deadline }, *deadline);
    }
    let detail = choice.map_or_else(
        || "no recommendation".to_owned(),
        |choice| format!("{}, confidence {} ‰", choice.value, choice.confidence),
    );
    store_choice(turn, step_visit, recommend, valid_choice.map_or(&recommend.fallback, |choice| &choice.value));
    let edge = if valid_choice.is_some() { "recommended" } else { "fallback" };
    StepOutcome::Advance(Transition::to(step_visit.step.next, edge, turn.at).with_check(check(
        "recommend",
        valid_choice.is_some(),
        detail,
    )))
}

/// Stores the model's choice if the reviewer approves it, and the fallback otherwise.
fn on_review(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    recommend: &RecommendStep,
    response: &ApprovalResponse,
    shown: &EncodedFields,
) -> StepOutcome {
    if response.choice.is_some() {
        // The model has repeated its response, so keep waiting for the reviewer.
        let waiting = step_visit.position.waiting.clone();
        let deadline = if let WaitState::Approval { deadline, .. } = &waiting { *deadline } else { None };
        return StepOutcome::Wait(waiting, deadline);
    }
    let choice = shown.text(CHOICE).unwrap_or(&recommend.fallback).to_owned();
    store_choice(turn, step_visit, recommend, if response.approved { &choice } else { &recommend.fallback });
    let edge = if response.approved { "approved" } else { "rejected" };
    let approval_check =
        check("approval", response.approved, format!("{choice}, by {}: {}", response.by, response.reason));
    StepOutcome::Advance(Transition::to(step_visit.step.next, edge, turn.at).with_check(approval_check))
}

fn store_choice(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, recommend: &RecommendStep, value: &str) {
    context::store(turn, step_visit.id, Fields::from_iter([(recommend.output.clone(), Value::from(value))]));
}
