//! Predicts whether a customer would get a journey's message if they reached its step now. Nothing is stored.

use std::sync::Arc;

use baton_governance::SendIntent;
use baton_journey::journey::{EntryTrigger, Journey};
use baton_journey::step::{JourneyStep, StepKind};
use baton_model::decision::{DecisionOutcome, SendStatusChange};
use baton_model::ids::{EnrolmentId, Run, Visit};
use baton_model::reason::ReasonCode;
use baton_model::send::{OutboundMessage, SendAttributes};
use jiff::Timestamp;

use super::Customer;
use crate::commands::permit;
use crate::phases::{entries, scheduled_entries};
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{DecisionEnvironment, DeliveryPermit};

/// The predicted outcome of a message, ordered from best to worst. Each string is a reason code, as in decision
/// records.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum PredictedOutcome {
    /// It would go out.
    Sent,
    /// It would wait.
    Deferred(String),
    /// It would not go out.
    NotSent(String),
    /// The customer would not enter the journey.
    NotEntered(String),
}

impl Customer {
    /// Whether a journey of the newest documents would admit the customer, by the rules that do not depend on an event.
    /// If joining a segment starts it, a member counts only while their enrolment is live or still to begin.
    pub fn is_eligible(&mut self, journey: &Journey, environment: &DecisionEnvironment<'_>) -> bool {
        let mut turn = self.dry_run_turn(environment);
        let is_over = matches!(journey.entry.on, EntryTrigger::Segment { entered: true, .. })
            && !turn.state.live_journeys.contains(&journey.id)
            && !turn.state.enrolments.scheduled_entries.contains_key(&journey.id);
        !is_over && entries::event_independent_refusal(&mut turn, journey).is_none()
    }

    /// When a scheduled journey is next due for the customer, unless that is outside its validity.
    pub fn next_entry(&mut self, journey: &Journey, environment: &DecisionEnvironment<'_>) -> Option<Timestamp> {
        let mut turn = self.dry_run_turn(environment);
        scheduled_entries::upcoming(&mut turn, journey)
            .filter(|at| journey.valid.contains(*at, &turn.zone_for(journey)))
    }

    /// Returns the permit (the data for rendering and delivery) for each channel that reaches the customer, in the
    /// order in which they would be tried.
    pub(super) fn preview_permits(
        &mut self,
        journey: &Journey,
        step: &JourneyStep,
        environment: &DecisionEnvironment<'_>,
    ) -> Vec<DeliveryPermit> {
        let mut turn = self.dry_run_turn(environment);
        let intents = [intent(&turn, journey, step)];
        let channels = turn.govern(|ledger, policy_context, _| {
            baton_governance::reachable_channels(&intents[0], ledger, policy_context)
        });
        turn.govern(|ledger, policy_context, budget| {
            baton_governance::decide(&intents, ledger, policy_context, budget)
        });
        let Some(send) = turn.state.ledger.pending().find(|send| send.enrolment == intents[0].enrolment).cloned()
        else {
            return Vec::new();
        };
        let permit_for_channel = |channel| {
            let kind = Arc::new(SendAttributes { channel, ..SendAttributes::clone(&send.kind) });
            Arc::make_mut(&mut turn.state.ledger).put(OutboundMessage { kind, ..send.clone() });
            permit::preview_permit(&mut turn, send.id)
        };
        channels.into_iter().filter_map(permit_for_channel).collect()
    }

    /// Predicts the outcome of a message step under the newest documents. With several channels, returns the best
    /// outcome. All events must be in memory.
    pub(super) fn predict_outcome(
        &mut self,
        journey: &Journey,
        step: &JourneyStep,
        environment: &DecisionEnvironment<'_>,
    ) -> PredictedOutcome {
        let mut turn = self.dry_run_turn(environment);

        if let Some(code) = entries::event_independent_refusal(&mut turn, journey) {
            return PredictedOutcome::NotEntered(code.as_str().to_owned());
        }

        let intents = [intent(&turn, journey, step)];
        let enrolment = intents[0].enrolment;
        let decided = turn.govern(|ledger, policy_context, budget| {
            baton_governance::decide(&intents, ledger, policy_context, budget)
        });
        let own = decided.decisions.iter().filter(|decided| decided.enrolment == enrolment);
        let best = own.filter_map(|decided| outcome_from_verdict(&decided.verdict)).min();
        let best = best.unwrap_or_else(|| PredictedOutcome::NotSent(ReasonCode::Unreachable.as_str().to_owned()));
        let guard = if let StepKind::Message(message) = &step.kind { message.guard.as_ref() } else { None };
        let guard = guard.filter(|guard| !guard.reads().event && !guard.reads().context && !guard.reads().vars);
        let view = EvaluationView { journey: Some(journey), ..EvaluationView::default() };
        if !matches!(best, PredictedOutcome::NotSent(_)) && guard.is_some_and(|guard| !turn.evaluate(guard, view).value)
        {
            return PredictedOutcome::NotSent(ReasonCode::Guard.as_str().to_owned());
        }
        best
    }
}

pub(super) fn outcome_from_verdict(verdict: &DecisionOutcome) -> Option<PredictedOutcome> {
    match verdict {
        DecisionOutcome::Send { fate: SendStatusChange::Released, .. } => Some(PredictedOutcome::Sent),
        DecisionOutcome::Send { fate: SendStatusChange::Deferred(reason) | SendStatusChange::Held(reason), .. } => {
            Some(PredictedOutcome::Deferred(reason.name().to_owned()))
        }
        DecisionOutcome::Send {
            fate:
                SendStatusChange::Dropped(reason)
                | SendStatusChange::Cancelled(reason)
                | SendStatusChange::Failed(reason)
                | SendStatusChange::RenderError(reason),
            ..
        }
        | DecisionOutcome::NoSend { reason, .. } => Some(PredictedOutcome::NotSent(reason.name().to_owned())),
        DecisionOutcome::Send { fate: SendStatusChange::Expired, .. } => {
            Some(PredictedOutcome::NotSent(ReasonCode::MaxDefer.as_str().to_owned()))
        }
        DecisionOutcome::Send { fate: SendStatusChange::GuardFalse, .. } => {
            Some(PredictedOutcome::NotSent(ReasonCode::Guard.as_str().to_owned()))
        }
        _ => None,
    }
}

fn intent(turn: &Turn<'_>, journey: &Journey, step: &JourneyStep) -> SendIntent {
    // No real enrolment has this run number, so the id cannot collide.
    let enrolment = EnrolmentId::derive(turn.id, &journey.id, None, Run(u32::MAX));
    SendIntent {
        enrolment,
        journey: journey.id.clone(),
        version: turn.current.version,
        step: step.id.clone(),
        visit: Visit(1),
    }
}
