//! A recommendation: the enrolment waits for a choice from outside, and keeps it, or the one that stands for it.

use baton_journey::step::recommend::Recommend;
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::Timestamp;

use super::{Outcome, Visiting, approval, context, elapsed};
use crate::commands::approve::Said;
use crate::phases::depart::Transition;
use crate::turn::Turn;
use crate::turn::record::check;
use crate::{Choice, Waiting};

/// What the model is shown besides what the step says.
const CANDIDATES: &str = "candidates";

/// What a person is shown as well who has to approve the choice: it, and how sure the model is, 0–1.
const CHOICE: &str = "choice";
const CONFIDENCE: &str = "confidence";

/// Asks.
pub(super) fn enter(turn: &mut Turn<'_>, visiting: Visiting<'_>, recommend: &Recommend) -> Outcome {
    let candidates = recommend.candidates.iter().map(|candidate| Value::from(candidate.as_str())).collect();
    let first = Fields::from_iter([(CANDIDATES.to_owned(), Value::List(candidates))]);
    let shown = match approval::shown(turn, visiting, &recommend.show, first) {
        Ok(shown) => shown,
        Err(why) => return Outcome::Error(why),
    };
    let deadline = recommend.timeout.after(visiting.position.base, &turn.zone_for(visiting.journey));
    if super::is_past(deadline, visiting.position.base, turn.due) {
        return timed_out(turn, visiting, recommend, deadline);
    }
    Outcome::Wait(Waiting::Approval { who: recommend.model.clone(), shown, deadline: Some(deadline) }, Some(deadline))
}

/// Nobody chose in time.
pub(crate) fn timed_out(
    turn: &mut Turn<'_>,
    visiting: Visiting<'_>,
    recommend: &Recommend,
    deadline: Timestamp,
) -> Outcome {
    keep(turn, visiting, recommend, &recommend.fallback);
    Outcome::Go(elapsed(visiting, "timeout", deadline))
}

/// A choice came, or a person said what they think of it. One that does not count leaves the fallback.
pub(crate) fn answered(turn: &mut Turn<'_>, visiting: Visiting<'_>, recommend: &Recommend, said: &Said) -> Outcome {
    let Waiting::Approval { who, shown, deadline } = &visiting.position.waiting else {
        return Outcome::Error("the step is not waiting for a response".to_owned());
    };
    if recommend.requires_approval.as_ref() == Some(who) {
        return reviewed(turn, visiting, recommend, said, shown);
    }
    let choice = said.choice.as_ref().filter(|_| said.approved);
    let is_known = |choice: &&Choice| recommend.candidates.contains(&choice.value);
    let counts = choice.filter(is_known).filter(|choice| choice.confidence >= recommend.confidence_min);
    if let (Some(choice), Some(who)) = (counts, &recommend.requires_approval) {
        let confidence = f64::from(choice.confidence) / 1_000.0;
        let chosen = [(CHOICE, Value::from(choice.value.as_str())), (CONFIDENCE, Value::from(confidence))];
        let shown = shown.to_fields().into_iter().chain(chosen.map(|(name, value)| (name.to_owned(), value)));
        let who = who.clone();
        let shown = shown.collect();
        return Outcome::Wait(Waiting::Approval { who, shown, deadline: *deadline }, *deadline);
    }
    let told = choice.map_or_else(
        || "no recommendation".to_owned(),
        |choice| format!("{}, confidence {} ‰", choice.value, choice.confidence),
    );
    keep(turn, visiting, recommend, counts.map_or(&recommend.fallback, |choice| &choice.value));
    let way = if counts.is_some() { "recommended" } else { "fallback" };
    Outcome::Go(Transition::to(visiting.step.next, way, turn.at).because(check("recommend", counts.is_some(), told)))
}

/// A person approves the choice, or does not.
fn reviewed(
    turn: &mut Turn<'_>,
    visiting: Visiting<'_>,
    recommend: &Recommend,
    said: &Said,
    shown: &EncodedFields,
) -> Outcome {
    if said.choice.is_some() {
        // The model says it again.
        let waiting = visiting.position.waiting.clone();
        let deadline = if let Waiting::Approval { deadline, .. } = &waiting { *deadline } else { None };
        return Outcome::Wait(waiting, deadline);
    }
    let choice = shown.text(CHOICE).unwrap_or(&recommend.fallback).to_owned();
    keep(turn, visiting, recommend, if said.approved { &choice } else { &recommend.fallback });
    let way = if said.approved { "approved" } else { "rejected" };
    let seen = check("approval", said.approved, format!("{choice}, by {}: {}", said.by, said.reason));
    Outcome::Go(Transition::to(visiting.step.next, way, turn.at).because(seen))
}

fn keep(turn: &mut Turn<'_>, visiting: Visiting<'_>, recommend: &Recommend, value: &str) {
    context::keep(turn, visiting.id, Fields::from_iter([(recommend.output.clone(), Value::from(value))]));
}
